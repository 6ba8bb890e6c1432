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
	"strings"
	"testing"

	"dfs/internal/cli/serve"
	"dfs/internal/testing/accounttest"
)

func TestPortableNames(t *testing.T) {
	for name, want := range map[string]string{
		"Zoë 100% 写真.jpg": "Zoë 100% 写真.jpg", "\ufffd": "\ufffd", `..\..\x`: "..%5C..%5Cx", "a\nb\x1b": "a%0Ab%1B",
		"l\xf6st": "l%F6st", "x\u202egpj.exe": "x%E2%80%AEgpj.exe", "\u009b": "%C2%9B", `\%5C%`: "%5C%255C%25",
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
	reply := ben.send(http.StatusOK, "GET "+h.share.href(dir, true)+"?zip", "")
	const top = `C%3A"é%0A`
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
		top + "/100%": dir + "/100%", top + "/..%5Cup%": dir + `/..\up`, top + "/..%5Cup": dir + "/..%5Cup"}
	if !maps.Equal(got, want) {
		t.Errorf("the zip has %q", got)
	}
	for name, content := range unzip(t, ben.send(http.StatusOK, "GET /?zip", "").Body.Bytes()) {
		if strings.Contains(name+content, "home/anna") {
			t.Errorf("the zip of the root has %q", name)
		}
	}
	ben.send(http.StatusForbidden, "GET /anna/?zip", "")
	ben.send(http.StatusConflict, "GET "+h.share.href(dir+"/sub/a", false)+"?zip", "")
}

func (h *household) testZipsAreLimited(t *testing.T) {
	anna, ben := h.visit(t, "anna"), h.visit(t, "ben")
	must(t, ben.Walks.Acquire(t.Context(), serve.WalksMax))
	for _, line := range []string{"HEAD /ben/?zip", "GET /ben/?zip", "GET /ben/?deleted", "GET /ben/file?versions"} {
		ben.send(http.StatusTooManyRequests, line, "")
	}
	anna.send(http.StatusOK, "HEAD /anna/?zip", "")
	ben.Walks.Release(serve.WalksMax)
	for range serve.WalksMax + 1 { // a failure frees its place too
		ben.send(http.StatusNotFound, "GET /ben/missing/?zip", "")
	}

	accounttest.Write(t, ben.Files, "/ben/two/names")
	stat, err := ben.Files.Stat("/ben/two")
	must(t, err)
	q := &request{user: ben.User, Files: ben.Files, path: "/ben/two", http: httptest.NewRequestWithContext(t.Context(), "GET", "/", nil)}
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
		w.request = q
		w.visit = func(string, string, os.FileInfo) error { return nil }
		if err := w.walk(q.path, "two", stat); err != c.want {
			t.Errorf("after %d names with %d bytes: %v", c.before.names, c.before.nameBytes, err)
		}
	}
}
