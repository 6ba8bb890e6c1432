package davd

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"

	"dfs/tests/support/accounttest"
)

func escaped(name string) string { return (&url.URL{Path: name}).EscapedPath() }

// fromMac returns the path of a URL in the decomposed form.
func fromMac(name string) string { return escaped(norm.NFD.String(name)) }

func (v visitor) wantContent(target, want string) {
	v.Helper()
	if got := v.send(http.StatusOK, "GET "+target, "").Body.String(); got != want {
		v.Errorf("%s has %q, want %q", target, got, want)
	}
}

func (h *household) testUnicodeForms(t *testing.T) {
	ben := h.visit(t, "ben")
	const dir = "/ben/Bücher/e\u0301te\u0301" // one composed and one decomposed component
	const file = dir + "/Büro.txt"
	accounttest.Write(t, ben.Files, file)
	ben.wantContent(fromMac(file), file)
	ben.wantContent(escaped(norm.NFC.String(file)), file)
	ben.send(http.StatusPreconditionFailed, "PUT "+fromMac(file), "", "If-None-Match: *")
	ben.send(http.StatusMethodNotAllowed, "MKCOL "+fromMac(dir), "")

	token := ben.send(http.StatusOK, "LOCK "+fromMac(file), exclusive).Header().Get("Lock-Token")
	ben.send(http.StatusLocked, "PUT "+escaped(file), "")
	ben.send(http.StatusCreated, "PUT "+fromMac(file), "saved", "If: <"+fromMac(file)+"> ("+token+")")
	ben.send(http.StatusNoContent, "UNLOCK "+fromMac(file), "", "Lock-Token: "+token)
	ben.wantContent(escaped(file), "saved")
	listing := ben.send(http.StatusMultiStatus, "PROPFIND "+fromMac(dir), "", "Depth: 1").Body.String()
	if want := ">" + fromMac(dir) + escaped("/Büro.txt") + "<"; !strings.Contains(listing, want) {
		t.Errorf("the listing lacks %s: %s", want, listing)
	}

	ben.send(http.StatusCreated, "COPY "+fromMac(file), "", "Destination: "+fromMac(dir+"/ö"))
	h.WantNames(t, dir, "Büro.txt o\u0308")
	ben.send(http.StatusNoContent, "MOVE "+escaped(dir+"/ö"), "", "Destination: "+fromMac(file))
	ben.send(http.StatusForbidden, "COPY "+escaped(file), "", "Destination: "+fromMac(file))
	ben.send(http.StatusForbidden, "MOVE "+fromMac(file), "", "Destination: "+fromMac(file))
	ben.send(http.StatusForbidden, "MOVE "+escaped(file), "", "Destination: "+fromMac(dir))
	h.WantNames(t, dir, "Büro.txt")
	ben.send(http.StatusCreated, "MOVE "+escaped(file), "", "Destination: "+fromMac(file))
	h.WantNames(t, dir, "Bu\u0308ro.txt")

	accounttest.Write(t, ben.Files, file) // both forms exist now
	ben.wantContent(fromMac(file), "saved")
	ben.wantContent(escaped(file), file)
	ben.send(http.StatusNoContent, "DELETE "+fromMac(file), "")
	ben.send(http.StatusNotFound, "DELETE "+fromMac(file), "", "Origin: http://example.com") // a second tab of the page
	h.WantNames(t, dir, "Büro.txt")
	h.visit(t, "anna").send(http.StatusForbidden, "GET "+fromMac(file), "")

	mixed, long := dir+"/Bu\u0308ro für Zoë", dir+"/"+strings.Repeat("ü", 127)
	accounttest.Write(t, ben.Files, mixed, long)
	ben.wantContent(fromMac(mixed), mixed)
	for i := range 80 {
		must(t, ben.Files.Link(file, fmt.Sprintf("%s/%0255d", dir, i)))
	}
	ben.wantContent(fromMac(long), long)
	ben.send(http.StatusNotFound, "GET "+fromMac(mixed), "") // the folder is too large to be listed for a miss
}
