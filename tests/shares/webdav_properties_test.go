package shares

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	windowsTime = `<Win32LastModifiedTime xmlns="urn:schemas-microsoft-com:">Sun, 09 Sep 2001 01:46:40 GMT</Win32LastModifiedTime>`
	askForLabel = `<propfind xmlns="DAV:"><prop><label xmlns="urn:test"/></prop></propfind>`
)

func label(text string) string { return `<label xmlns="urn:test">` + text + `</label>` }

func (s *share) patch(t *testing.T, status int, name, properties string) string {
	t.Helper()
	body := `<propertyupdate xmlns="DAV:"><set><prop>` + properties + `</prop></set></propertyupdate>`
	text, _ := s.request(t, status, "PROPPATCH "+name, body)
	return text
}

func (s *share) properties(t *testing.T, name string) string {
	t.Helper()
	text, _ := s.request(t, 207, "PROPFIND "+name, "", "Depth: 1")
	return text
}

func (s *share) mtime(t *testing.T, name string) int64 {
	t.Helper()
	stat, err := os.Stat(s.path(name))
	must(t, err)
	return stat.ModTime().Unix()
}

func (s *share) testTimes(t *testing.T) {
	for range 2 { // a new file, then a replacement
		_, put := s.request(t, 201, "PUT photo", "old", "X-OC-Mtime: 1234567890")
		equal(t, put.Get("X-OC-Mtime"), "accepted")
		equal(t, s.mtime(t, "photo"), 1234567890)
		_, head := s.request(t, 200, "HEAD photo", "")
		equal(t, head.Get("ETag"), put.Get("ETag"))
	}
	s.request(t, 400, "PUT photo", "new", "X-OC-Mtime: yesterday")
	equal(t, read(t, s.path("photo")), "old")
	has(t, s.patch(t, 207, "photo", strings.Replace(windowsTime, "Sep", "", 1)), "409 Conflict")
	has(t, s.patch(t, 207, "photo", windowsTime+label("holiday")), "200 OK")
	equal(t, s.mtime(t, "photo"), 1e9)

	source := large(t)
	must(t, os.Chtimes(source, time.Time{}, time.Unix(1e9, 0)))
	remote := strings.Replace(s.davRemote(t, "http"), ",", ",vendor=owncloud,", 1) + "dated"
	upload := func() (inode string) {
		run(t, "rclone", rcloneArgs("copy", source, remote)...)
		return run(t, "stat", "-c", "%i", s.path("dated/large"))
	}
	first := upload()
	equal(t, upload(), first)
	equal(t, s.mtime(t, "dated/large"), 1e9)
}

func (s *share) testProperties(t *testing.T) {
	s.request(t, 201, "MKCOL labels", "")
	s.request(t, 201, "PUT labels/file", "old")
	s.patch(t, 207, "labels", label("folder"))
	s.patch(t, 207, "labels/file", label("a &lt; b"))
	has(t, s.patch(t, 207, "labels/file", label("refused")+"<getetag>1</getetag>"), "424 Failed Dependency")
	s.patch(t, 507, "labels/file", label(strings.Repeat("x", 33<<10)))
	s.request(t, 201, "PUT labels/file", "new")
	must(t, os.Chmod(s.path("labels/file"), 0o444))
	s.request(t, 201, "COPY labels", "", "Destination: /labels-copy")
	must(t, os.Rename(s.path("labels-copy"), s.path("labels-moved")))
	listing := s.serve(t, "webdav", s.dir).properties(t, "labels-moved")
	has(t, listing, label("folder"))
	has(t, listing, label("a &lt; b"))

	must(t, os.WriteFile(s.path("labels/foreign"), nil, 0o600))
	must(t, os.Chmod(s.path("labels/foreign"), 0o666))
	s.patch(t, 403, "labels/foreign", label("half")+windowsTime)
	equal(t, strings.Contains(s.properties(t, "labels/foreign"), "half"), false)
	must(t, syscall.Setxattr(s.path("labels/foreign"), "user.dfs.webdav", []byte("<broken"), 0))
	equal(t, strings.Contains(s.properties(t, "labels"), "broken"), false)
	s.patch(t, 409, "labels/foreign", label("lost"))
}
