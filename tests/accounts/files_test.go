package accounts

import (
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

const decomposedTwin = "Gru\u0308ße"

var oddNames = []string{`<img src=x onerror=alert(1)>.html`, `"; filename="x.exe`, "line\r\nSet-Cookie: a=b",
	`..\..\up`, "C:drive", "100% & #1?.svg", "\x1b[2Jescape", "gpj.\u202eexe", "Grüße",
	decomposedTwin, "latin\xfc", " spaces ", "version;1", strings.Repeat("ü", 127)}

func isPlainText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool {
		return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
	})
}

func (s *site) testFileNames(t *testing.T) {
	u := s.add(t, "odd")
	w := s.browser(t, u)
	for _, name := range oddNames {
		dir := "/odd/" + url.PathEscape(name)
		if name == decomposedTwin { // WebDAV takes it for the composed name, until both exist
			w.want(t, 405, "MKCOL "+dir, "")
			must(t, s.sftp(t, u).Mkdir("/odd/"+name))
		} else {
			w.want(t, 201, "MKCOL "+dir, "")
		}
		file := dir + "/" + url.PathEscape(name)
		w.want(t, 201, "PUT "+file, name)
		s.holds(t, "odd/"+name+"/"+name, name)
		equal(t, w.list(t, dir+"/").Entries[0][0], any(url.PathEscape(name)))
		header := w.want(t, 200, "GET "+file, "").Header
		has(t, header.Get("Content-Disposition"), "attachment")
		has(t, header.Get("Content-Security-Policy"), "sandbox")
		equal(t, header.Get("X-Content-Type-Options"), "nosniff")
		equal(t, w.want(t, 200, "GET "+dir+"/", "").body, pageAt(""))
		w.want(t, 412, "PUT "+file, "", "If-None-Match: *") // which the share logs

		header = w.want(t, 200, "GET "+dir+"/?zip", "").Header
		kind, parameters, err := mime.ParseMediaType(header.Get("Content-Disposition"))
		offered := parameters["filename"]
		isZip := strings.HasSuffix(offered, ".zip") && isPlainText(offered) && !strings.ContainsAny(offered, `\/:`)
		if err != nil || kind != "attachment" || len(parameters) != 1 || !isZip || header.Get("Set-Cookie") != "" {
			t.Errorf("the zip of %q has the header %q: %v", name, header, err)
		}
	}
	archive := w.want(t, 200, "GET /odd/?zip", "").body
	for name := range unzip(t, archive) {
		if !isPlainText(name) || !filepath.IsLocal(name) || strings.Contains(name, `\`) {
			t.Errorf("the zip has the name %q", name)
		}
	}
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/odd.zip", []byte(archive), 0o600))
	run(t, "env", "LC_ALL=C.UTF-8", "unzip", "-q", dir+"/odd.zip", "-d", dir)
	unpacked, err := filepath.Glob(dir + "/odd/*/*")
	must(t, err)
	var contents []string
	for _, file := range unpacked {
		contents = append(contents, read(t, file))
	}
	equal(t, fmt.Sprint(slices.Sorted(slices.Values(contents))), fmt.Sprint(slices.Sorted(slices.Values(oddNames))))
	if log := strings.ReplaceAll(read(t, s.share.Log), "\n", ""); !isPlainText(log) {
		t.Error("the share's log has a control character")
	}
	w.want(t, 400, "PUT /odd/"+strings.Repeat("x", 256), "")
	w.want(t, 400, "PUT /odd/a%00b", "")
}

// history is the reply to ?versions and ?deleted.
type history struct {
	Versions []struct {
		Name, Href string
		Modified   int64
		Dir        bool
	}
}

func parseHistory(t *testing.T, r reply) (h history) {
	t.Helper()
	must(t, json.Unmarshal([]byte(r.body), &h))
	return h
}

// earlier returns the contents of a file's versions.
func (w *web) earlier(t *testing.T, name string) string {
	t.Helper()
	var contents []string
	for _, v := range parseHistory(t, w.want(t, 200, "GET "+name+"?versions", "")).Versions {
		contents = append(contents, w.want(t, 200, "GET "+v.Href, "").body)
	}
	return strings.Join(contents, " ")
}

func (s *site) testHistory(t *testing.T) {
	u := s.add(t, "historian")
	w, files := s.browser(t, u), s.sftp(t, u)
	const letter, gone = "/historian/letter", "gone%20%231%FC"
	snapshots := 0
	snapshot := func() {
		snapshots++
		s.Do(t, "snapshot", "create", fmt.Sprint("history-", snapshots))
	}
	w.want(t, 201, "PUT "+letter, "one", "X-OC-Mtime: 1000")
	w.want(t, 201, "PUT /historian/"+gone, "early")
	w.want(t, 201, "PUT /historian/renamed", "text")
	s.write(t, u, "/historian/album/photo", "picture")
	equal(t, w.earlier(t, letter), "")
	snapshot()
	snapshot()
	must(t, files.put(letter, "two", os.O_TRUNC))
	w.want(t, 201, "PUT /historian/"+gone, "late")
	snapshot()
	w.want(t, 201, "PUT "+letter, "three")
	w.want(t, 204, "DELETE /historian/"+gone, "")
	w.want(t, 204, "DELETE /historian/album", "")
	must(t, files.Rename("/historian/renamed", "/historian/present"))
	snapshot()
	equal(t, w.earlier(t, letter), "two one")

	first := parseHistory(t, w.want(t, 200, "GET "+letter+"?versions", "")).Versions[1]
	equal(t, first.Modified, 1000)
	w.want(t, 412, "COPY "+first.Href, "", "Destination: "+letter, "Overwrite: F")
	w.want(t, 403, "PUT "+first.Href, "forged")
	w.want(t, 403, "DELETE "+first.Href, "")
	w.want(t, 403, "MOVE "+first.Href, "", "Destination: "+letter)
	s.browser(t, s.ben).want(t, 403, "GET "+first.Href, "")
	s.holds(t, letter, "three")
	w.want(t, 201, "COPY "+first.Href, "", "Destination: /historian/first", "Overwrite: F")
	restored, err := files.Stat("/historian/first")
	must(t, err)
	equal(t, restored.ModTime().Unix(), 1000)

	isDir := map[string]bool{}
	for _, v := range parseHistory(t, w.want(t, 200, "GET /historian/?deleted", "")).Versions {
		isDir[v.Name] = v.Dir
		w.want(t, 201, "COPY "+v.Href, "", "Destination: /historian/"+v.Name, "Overwrite: F")
	}
	if !maps.Equal(isDir, map[string]bool{"album": true, gone: false}) {
		t.Errorf("the deleted entries are %v", isDir)
	}
	s.holds(t, "historian/gone #1\xfc", "late")
	s.holds(t, "historian/album/photo", "picture")
	equal(t, len(parseHistory(t, w.want(t, 200, "GET /historian/?deleted", "")).Versions), 0)
}
