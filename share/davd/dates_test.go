package davd

import (
	"archive/zip"
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/accounttest"
)

func (h *household) testCopiesKeepDates(t *testing.T) {
	anna, then := h.visit(t, "anna"), time.Date(2019, 7, 1, 12, 0, 0, 5, time.UTC)
	accounttest.Write(t, anna.Files, "/anna/2019/day/photo", "/shared/dated/replaced")
	must(t, anna.Files.Symlink("day", "/anna/2019/link"))
	tree := []string{"", "/day", "/day/photo", "/link"}
	for _, name := range tree {
		must(t, anna.Files.Lchtimes("/anna/2019"+name, then, then))
	}
	wantDates := func(line, to string, status int, names []string, headers ...string) {
		t.Helper()
		anna.send(status, line, "", append(headers, "Destination: "+to)...)
		for _, name := range names {
			info, err := anna.Files.Lstat(to + name)
			must(t, err)
			if !info.ModTime().Equal(then) {
				t.Errorf("after %s, %s has the date %v", line, to+name, info.ModTime())
			}
		}
	}
	wantDates("COPY /anna/2019", "/shared/dated/tree", http.StatusCreated, tree)
	wantDates("COPY /anna/2019", "/shared/dated/empty", http.StatusCreated, tree[:1], "Depth: 0")
	wantDates("COPY /anna/2019/day/photo", "/shared/dated/photo", http.StatusCreated, tree[:1])
	wantDates("COPY /anna/2019/day/photo", "/shared/dated/replaced", http.StatusNoContent, tree[:1])
	wantDates("MOVE /anna/2019", "/shared/dated/moved", http.StatusCreated, tree) // across the border of a quota
	then = time.Unix(1e9, 0)
	wantDates("COPY /shared/dated/photo", "/shared/dated/set", http.StatusCreated, tree[:1], mtimeHeader+": 1000000000")
	must(t, h.Homes.RemoveAll("/shared/dated"))
}

// dosTime decodes the date that Windows shows.
func dosTime(f *zip.File) string {
	date, clock := f.ModifiedDate, f.ModifiedTime //nolint:staticcheck // Modified prefers the Unix time
	return fmt.Sprintf("%d-%02d-%02d %02d:%02d:%02d", 1980+date>>9, date>>5&15, date&31, clock>>11, clock>>5&63, clock&31*2)
}

func (h *household) testDatesOutsideAFormatsRange(t *testing.T) {
	const name = "/anna/ages/file"
	anna := h.visit(t, "anna")
	accounttest.Write(t, anna.Files, name)
	must(t, anna.Files.Symlink("file", "/anna/ages/omitted"))
	const first, last = "1980-01-01 00:00:00", "2107-12-31 23:59:58"
	usual := time.Date(2019, 7, 1, 12, 30, 10, 0, time.Local)
	for _, c := range []struct {
		mtime     time.Time
		dos, http string
		unix      int64
	}{
		{usual, "2019-07-01 12:30:10", usual.UTC().Format(http.TimeFormat), usual.Unix()},
		{time.Unix(5, 0), first, "Thu, 01 Jan 1970 00:00:05 GMT", 5},
		{time.Unix(-11644473600, 0), first, "Mon, 01 Jan 1601 00:00:00 GMT", 0},
		{time.Unix(-1e11, 0), first, "Mon, 01 Jan 0001 00:00:01 GMT", 0},
		{time.Unix(1.5e12, 0), last, "Fri, 31 Dec 9999 23:59:59 GMT", 1<<32 - 1}, // milliseconds, taken for seconds
	} {
		must(t, anna.Files.Chtimes(name, c.mtime, c.mtime))
		content := anna.send(http.StatusOK, "GET /anna/ages/?zip", "").Body.Bytes()
		archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
		must(t, err)
		file, omissions := archive.File[1], archive.File[2]
		if dosTime(file) != c.dos || file.Modified.Unix() != c.unix {
			t.Errorf("a zip turns %v into %s and %v", c.mtime, dosTime(file), file.Modified)
		}
		if time.Since(omissions.Modified) > time.Hour {
			t.Errorf("%s has the date %s", omissions.Name, dosTime(omissions))
		}
		if got := anna.send(http.StatusOK, "GET "+name, "").Header().Get("Last-Modified"); got != c.http {
			t.Errorf("a GET turns %v into %s", c.mtime, got)
		}
		if got := anna.send(http.StatusMultiStatus, "PROPFIND "+name, "", "Depth: 0").Body.String(); !strings.Contains(got, c.http) {
			t.Errorf("a PROPFIND turns %v into %s", c.mtime, got)
		}
		anna.send(http.StatusCreated, "PUT "+name, "", "If-Unmodified-Since: "+c.http)
	}
}
