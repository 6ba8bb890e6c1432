package davd

import (
	"archive/zip"
	"bytes"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"
	"unicode/utf8"

	"dfs/share"
	"dfs/tests/support/accounttest"
)

func TestPortableNames(t *testing.T) {
	for name, want := range map[string]string{
		"Zoë 100% 写真.jpg": "Zoë 100% 写真.jpg", "\ufffd": "\ufffd", `..\..\x`: "..%5C..%5Cx", "a\nb\x1b": "a%0Ab%1B",
		"l\xf6st": "l%F6st", "x\u202egpj.exe": "x%E2%80%AEgpj.exe", "\u009b": "%C2%9B", `\%5C%`: "%5C%255C%25",
		`<>:"|?*`: "%3C%3E%3A%22%7C%3F%2A", " a b ": "%20a b%20", "etc..": "etc.%2E", ".profile": ".profile", "a;1": "a%3B1", "a;b": "a;b",
		"aux.tar.gz": "_aux.tar.gz", "Com¹ .txt": "_Com¹ .txt", "NUL": "_NUL", "conin$": "_conin$", "console": "console",
		"HOLIDA~1.JPG": "HOLIDA%7E1.JPG", "IMG_2026~2.jpg": "IMG_2026~2.jpg", "~$letter.doc": "~$letter.doc", "\uffff": "%EF%BF%BF",
	} {
		if got := portableName(name); got != want {
			t.Errorf("%q becomes %q", name, got)
		}
	}
}

func unzip(t *testing.T, archive []byte) map[string]string {
	t.Helper()
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	must(t, err)
	contents := map[string]string{}
	for _, f := range r.File {
		opened, err := f.Open()
		must(t, err)
		content, err := io.ReadAll(opened)
		must(t, err)
		if _, exists := contents[f.Name]; exists {
			t.Errorf("the zip has %q twice", f.Name)
		}
		contents[f.Name] = string(content)
	}
	return contents
}

func (h *household) testZipContent(t *testing.T) {
	const dir = "/ben/C:\"é\n"
	ben := h.visit(t, "ben")
	accounttest.Write(t, ben.Files, dir+`/..\up`, dir+"/..%5Cup", dir+"/100%", dir+"/sub/a")
	accounttest.Write(t, h.Homes, dir+"/closed/secret", dir+"/foreign")
	must(t, ben.Files.Symlink("/ben", dir+"/link"))
	reply := ben.send(http.StatusOK, "GET "+hrefBelow("", dir, true)+"?zip", "")
	const top = `C%3A%22é%0A`
	if _, fields, err := mime.ParseMediaType(reply.Header().Get("Content-Disposition")); fields["filename"] != top+".zip" {
		t.Errorf("the name is %q: %v", fields, err)
	}
	got := unzip(t, reply.Body.Bytes())
	for _, name := range []string{"closed", "foreign", "link"} {
		if !strings.Contains(got[omissionsName], "\n"+top+"/"+name+"\n") {
			t.Errorf("the omissions lack %s: %q", name, got[omissionsName])
		}
	}
	delete(got, omissionsName)
	want := map[string]string{top + "/": "", top + "/closed/": "", top + "/sub/": "", top + "/sub/a": dir + "/sub/a",
		top + "/100%": dir + "/100%", top + "/. (2).%5Cup": dir + `/..\up`, top + "/..%5Cup": dir + "/..%5Cup"}
	if !maps.Equal(got, want) {
		t.Errorf("the zip has %q", got)
	}
	for name, content := range unzip(t, ben.send(http.StatusOK, "GET /?zip", "").Body.Bytes()) {
		if strings.Contains(name+content, "home/anna") {
			t.Errorf("the zip of the root has %q", name)
		}
	}
	ben.send(http.StatusForbidden, "GET /anna/?zip", "")
	ben.send(http.StatusConflict, "GET "+hrefBelow("", dir+"/sub/a", false)+"?zip", "")
}

func (h *household) testZipUnpacksEverywhere(t *testing.T) {
	const dir = "/ben/not included.TXT"
	ben, long := h.visit(t, "ben"), strings.Repeat("?", 84)+"üü"
	// Each group has the names of some files, and the names that they must get, unless those depend on their order.
	groups := [][2]string{
		{"Scan 12:30.pdf", "Scan 12%3A30.pdf"}, {"Why?.txt", "Why%3F.txt"}, {"aux.txt/_aux.txt", "_aux (2).txt/_aux.txt"},
		{"IMG.JPG/img.jpg/img (2).jpg", ""}, {"Büro/Bu\u0308ro", ""}, {"Straße/STRASSE", ""}, {"a\u200db/ab", ""}, {".rc/.RC", ""},
		{long + "a.pdf/" + long + "b.pdf", ""},
	}
	sources := map[string]bool{}
	for _, group := range groups {
		for name := range strings.SplitSeq(group[0], "/") {
			accounttest.Write(t, ben.Files, dir+"/"+name)
			sources[dir+"/"+name] = true
		}
	}
	must(t, ben.Files.Symlink("/ben", dir+"/link"))
	got := unzip(t, ben.send(http.StatusOK, "GET "+hrefBelow("", dir, true)+"?zip", "").Body.Bytes())
	const top = "not included (2).TXT/"
	for _, group := range groups {
		for name := range strings.SplitSeq(group[1], "/") {
			if _, ok := got[top+name]; !ok {
				t.Errorf("the zip lacks %q", top+name)
			}
		}
	}
	fold := strings.NewReplacer("ß", "ss", "u\u0308", "ü", "\u200d", "")
	unpacked := map[string]bool{}
	for name, source := range got {
		folded := fold.Replace(strings.ToLower(strings.TrimSuffix(name, "/")))
		if unpacked[folded] || len(path.Base(name)) > 255 || !utf8.ValidString(name) {
			t.Errorf("%q cannot be unpacked", name)
		}
		if strings.Contains(source, ".pdf") && path.Ext(name) != ".pdf" {
			t.Errorf("%q has lost its extension", name)
		}
		unpacked[folded] = true
		delete(sources, source)
	}
	if len(sources) > 0 {
		t.Errorf("the zip lacks the contents of %v", sources)
	}
}

func (h *household) testZipsAreLimited(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	must(t, ben.Walks.Acquire(t.Context(), share.WalksMax))
	for _, line := range []string{"HEAD /ben/?zip", "GET /ben/?zip", "GET /ben/?deleted", "GET /ben/file?versions"} {
		ben.send(http.StatusTooManyRequests, line, "")
	}
	anna.send(http.StatusOK, "HEAD /anna/?zip", "")
	ben.Walks.Release(share.WalksMax)
	for range share.WalksMax + 1 { // a failure frees its place too
		ben.send(http.StatusNotFound, "GET /ben/missing/?zip", "")
	}

	accounttest.Write(t, ben.Files, "/ben/two/names")
	stat, err := ben.Files.Stat("/ben/two")
	must(t, err)
	x := &exchange{user: ben.User, Files: ben.Files, path: "/ben/two",
		http: httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)}
	const nameBytes = len("two") + len("two/names")
	for _, c := range []struct {
		before zipWalk
		want   error
	}{
		{zipWalk{names: zipNamesMax - 2, nameBytes: zipNameBytesMax - nameBytes}, nil},
		{zipWalk{names: zipNamesMax - 1}, errZipTooLarge},
		{zipWalk{nameBytes: zipNameBytesMax - nameBytes + 1}, errZipTooLarge},
	} {
		w := c.before
		w.exchange = x
		w.visit = func(string, string, os.FileInfo) error { return nil }
		if err := w.walk(x.path, "two", stat); err != c.want {
			t.Errorf("after %d names with %d bytes: %v", c.before.names, c.before.nameBytes, err)
		}
	}
}
