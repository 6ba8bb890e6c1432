package release

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// The files in which the archive keeps what the release told anna's browser.
const cookieFile, trashFile = "cookie", "trash.json"

// deletedFiles are in the trash: the first two by themselves, and the others with their folder.
var deletedFiles = []string{"/anna/Grüße 100%.txt", "/shared/list", "/anna/album/one", "/anna/album/two"}

// replacedFile has an earlier version in the trash.
const replacedFile = "/anna/letter"

// The unfinished upload.
const (
	uploadPath               = "/anna/film"
	uploadBytes, storedBytes = 300_000, 100_001
	// The id with which the upload began, and the one with which a reloaded page takes it over.
	firstUploadID, secondUploadID = "0123456789abcdef0123456789abcdef", "fedcba9876543210fedcba9876543210"
)

func deletedContents(path string) []byte { return pattern(path, 1000) }

func escaped(path string) string { return (&url.URL{Path: path}).EscapedPath() }

// trashEntry is what the page shows of an entry. Times are seconds since 1970.
type trashEntry struct {
	Top, ID, Name, Folder  string
	Dir                    bool
	Size, Deleted, Expires int64
}

// reply sends a request of the page, and decodes the reply.
func reply[T any](sh *share, method, path string) (result T) {
	sh.t.Helper()
	must(sh.t, json.Unmarshal(sh.request(method, path, nil, http.StatusOK), &result))
	return result
}

// trash lists both of anna's trashes, sorted by name.
func (sh *share) trash() (entries []trashEntry) {
	sh.t.Helper()
	for _, top := range []string{"/anna/", "/shared/"} {
		for _, entry := range reply[struct{ Entries []trashEntry }](sh, "GET", top+"?trash").Entries {
			entry.Top = top
			entries = append(entries, entry)
		}
	}
	slices.SortFunc(entries, func(a, b trashEntry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}

func (sh *share) logInAsBrowser() {
	sh.t.Helper()
	form := url.Values{"name": {"anna"}, "password": {password}}
	response, err := sh.client().PostForm("https://"+sh.webdav+"/.dfs/login", form)
	must(sh.t, err)
	must(sh.t, response.Body.Close())
	cookies := response.Cookies()
	if len(cookies) != 1 {
		sh.t.Fatalf("the login ends with %s and %d cookies", response.Status, len(cookies))
	}
	sh.cookie = cookies[0].Name + "=" + cookies[0].Value
}

func (sh *share) checkContents(path string, want []byte) {
	sh.t.Helper()
	if got := sh.request("GET", escaped(path), nil, http.StatusOK); !bytes.Equal(got, want) {
		sh.t.Errorf("%s has %d bytes (%s), want %d bytes (%s)", path, len(got), digest(got), len(want), digest(want))
	}
}

// fillPage sends the requests with which anna's browser logs in, deletes, replaces, and begins an upload.
func (s *site) fillPage(address string) {
	s.t.Helper()
	s.found(address)
	s.run("user add anna --password-stdin")
	sh := s.addShare()
	sh.logInAsBrowser()
	sh.request("MKCOL", "/anna/album", nil, http.StatusCreated)
	for _, path := range append([]string{replacedFile}, deletedFiles...) {
		sh.request("PUT", escaped(path), deletedContents(path), http.StatusCreated)
	}
	for _, path := range []string{deletedFiles[0], deletedFiles[1], "/anna/album"} {
		sh.request("POST", escaped(path)+"?trash", nil, http.StatusOK)
	}
	sh.request("PUT", replacedFile+"?trash", []byte("newer"), http.StatusCreated)
	sh.request("POST", fmt.Sprintf("%s?begin=%s&size=%d", uploadPath, firstUploadID, uploadBytes), nil, http.StatusOK)
	sh.request("POST", uploadPath+"?part="+firstUploadID+"&at=0", pattern(uploadPath, storedBytes), http.StatusNoContent)

	listing, err := json.Marshal(sh.trash())
	must(s.t, err)
	must(s.t, os.WriteFile(s.path(trashFile), listing, 0o644))
	must(s.t, os.WriteFile(s.path(cookieFile), []byte(sh.cookie), 0o644))
	s.processes[1].Stop()
	s.processes[0].Stop()
}

// postponeExpiry touches the info files and the unfinished upload. They have aged with the archive, so the share would
// remove them soon after the login.
func (s *site) postponeExpiry() {
	s.t.Helper()
	dir, now := s.mount(siteNodes[0]), time.Now()
	for _, pattern := range []string{"home/*/.Trash-*/info/*", "home/*/.dfs-uploads-*/*"} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil || paths == nil {
			s.t.Fatalf("the archive has no %s: %v", pattern, err)
		}
		for _, path := range paths {
			must(s.t, os.Chtimes(path, now, now))
		}
	}
	s.run("umount " + dir)
}

// TestOpensReleasedPage has a browser go on with the login, the trash and the unfinished upload of release 0.5.
func TestOpensReleasedPage(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	address := storedAddresses(t, pageSite)[0]
	s := openSite(t, harness.Release05, "page", func(s *site) { s.fillPage(address) })
	_, certificate := s.shareKeys()
	s.startNodes(siteNodes[0])
	s.waitHealthy()
	checkLongLived(t, s)
	s.postponeExpiry()
	sh := s.startShare()
	sh.certificate = certificate
	sh.cookie = string(s.read(cookieFile))

	var released []trashEntry
	must(t, json.Unmarshal(s.read(trashFile), &released))
	checkTrashListing(t, sh.trash(), released)
	checkTrashRestores(t, sh, released)
	checkUploadContinues(t, sh)
	s.run("fsck")
}

func checkTrashListing(t *testing.T, entries, released []trashEntry) {
	t.Helper()
	if len(entries) != 4 || len(released) != 4 {
		t.Fatalf("the trash has %+v, want the four entries %+v", entries, released)
	}
	const zoneSecondsMax = 26 * 60 * 60 // an info file has the local time of the deletion, without its zone
	for i, got := range entries {
		want := released[i]
		if max(got.Deleted-want.Deleted, want.Deleted-got.Deleted) <= zoneSecondsMax {
			want.Deleted = got.Deleted
		}
		want.Expires = max(want.Expires, got.Expires) // it may stay for longer than the release has promised
		if got != want {
			t.Errorf("the trash has %+v, want %+v", got, want)
		}
	}
}

func checkTrashRestores(t *testing.T, sh *share, entries []trashEntry) {
	t.Helper()
	sh.checkContents(replacedFile, []byte("newer"))
	sh.request("DELETE", replacedFile+"?forever", nil, http.StatusNoContent)
	for _, entry := range entries {
		sh.request("POST", entry.Top+"?restore="+entry.ID, nil, http.StatusOK)
	}
	for _, path := range append([]string{replacedFile}, deletedFiles...) {
		sh.checkContents(path, deletedContents(path))
	}
	if left := sh.trash(); left != nil {
		t.Errorf("after the restores, the trash has %+v", left)
	}
}

// checkUploadContinues sends only the bytes that the release has not stored.
func checkUploadContinues(t *testing.T, sh *share) {
	t.Helper()
	film := pattern(uploadPath, uploadBytes)
	action := func(name string) string { return uploadPath + "?" + name + "=" + secondUploadID }
	begin := fmt.Sprintf("%s&size=%d&from=%s", action("begin"), uploadBytes, firstUploadID)
	if length := reply[int](sh, "POST", begin); length != storedBytes {
		t.Fatalf("the upload continues at byte %d, want %d", length, storedBytes)
	}
	sum := reply[string](sh, "GET", fmt.Sprintf("%s&at=0&size=%d", action("digest"), storedBytes))
	if want := fmt.Sprintf("%x", sha256.Sum256(film[:storedBytes])); sum != want {
		t.Errorf("the stored part has the digest %s, want %s", sum, want)
	}
	sh.request("POST", fmt.Sprintf("%s&at=%d", action("part"), storedBytes), film[storedBytes:], http.StatusNoContent)
	sh.request("POST", fmt.Sprintf("%s&size=%d", action("finish"), uploadBytes), nil, http.StatusCreated)
	sh.checkContents(uploadPath, film)
}
