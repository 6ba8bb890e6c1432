package release

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/internal/client/accountrpc"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// linkSiteDir is where the archive was made. It cannot move, because its job has an absolute path.
const linkSiteDir = "/tmp/dfs-test-site-0.9"

var linkArchive = filepath.Join("testdata", harness.Release09.Version, "links.tar.xz")

// The files of the archive. The backups leave out the film, and keep its subtitles.
const (
	film, subtitles         = "/films/film", "/films/subtitles"
	photoBeforeMove, photo  = "/anna/photo", "/anna/album/photo"
	guardedFile, endedFile  = "/anna/contract", "/anna/draft"
	deletedByApp, linksFile = "/anna/note", "links.json"
	filmBytes, otherBytes   = 100_000, 1000
)

func linkedContents(path string) []byte {
	if path == film {
		return pattern(path, filmBytes)
	}
	return pattern(path, otherBytes)
}

// linkLines run in order on the archive.
var linkLines = []string{
	"link ls", "link ls --json", "link end", "link end no-id", "link end --all", "link off", "link on",
	"backup ls --json repository", "backup ls --chain repository", "backup extract --json repository /films/subtitles out",
	"backup job add nightly repository --leave-out /films --leave-out /home",
	"backup job add nightly repository --leave-out /films --leave-out /home --yes",
	"backup job add nightly repository --leave-out /films --leave-nothing-out",
	"backup job add nightly repository --leave-nothing-out", "backup --json --leave-out /films by-hand",
	"snapshot restore --keep-added early /films", "pool set --fast-commits=false", "pool resume --accept-old-store",
	"serve sftp --listen 127.0.0.1:0", "serve sftp --listen 127.0.0.1:0 /",
}

// TestOpensReleasedLinks opens a lone box of release 0.9. It also covers the exit codes and JSON fields of the commands
// that came with that release.
func TestOpensReleasedLinks(t *testing.T) {
	machine.Need(t, machine.FUSE)
	machine.Need(t, machine.Mounts)
	t.Parallel()
	harness.InOwnTmp(t, func(t *testing.T) {
		address := storedAddresses(t, linkSite)[0]
		in := newInbox(t, withPort(address, "17472"))
		if recording(linkArchive) {
			recordApart(t, func(t *testing.T) { recordLinkSite(t, address, in) })
		}
		checkBinary(t, "link-commands.txt", func(t *testing.T, binary string) []string {
			in.bodies.Clear()
			return linkSiteFacts(t, binary, in)
		})
	}, "-record="+*record)
}

func recordLinkSite(t *testing.T, address string, in *inbox) {
	s := newSiteIn(t, linkSiteDir, longLivedRelease(t, harness.Release09, lifetimeFiles[harness.Release09.Version]...))
	s.foundLoneBox(address, s.path(filepath.Dir(archivedStandby)))
	s.runAll("pool set --fast-commits", "autocheck --off", "mkdir /films", "user add anna --password-stdin",
		"notify add "+in.url+hookPath)
	s.waitStandby()
	for _, path := range []string{film, subtitles} {
		s.runWithInput("write "+path, string(linkedContents(path)))
	}
	s.fillLinks(s.addShare())
	s.runAll("pool status --wait-idle", "backup init repository",
		"backup job add nightly repository --leave-out /films --yes --at "+notSoon(), "backup job run nightly")
	must(t, os.WriteFile(s.path("repository/ballast"), make([]byte, 2<<20), 0o600)) // its random bytes would not compress
	s.waitStandby()
	s.stopAll()
	pack(t, linkArchive, s.dir, "--exclude=data/ballast", ".")
}

// fillLinks makes three links, and keeps their addresses. It also moves a file, deletes one as an app does, and begins
// an upload.
func (s *site) fillLinks(sh *share) {
	s.t.Helper()
	for _, path := range []string{photoBeforeMove, guardedFile, endedFile, deletedByApp} {
		sh.request("PUT", path, linkedContents(path), http.StatusCreated)
	}
	s.run("snapshot create early")
	sh.request("PUT", photoBeforeMove, linkedContents(photo), http.StatusCreated)
	addresses := map[string]string{}
	forms := map[string]url.Values{photoBeforeMove: nil, guardedFile: {"password": {password}}, endedFile: nil}
	for path, form := range forms {
		var made struct {
			Href string
			Link struct{ ID string }
		}
		must(s.t, json.Unmarshal(sh.request("POST", path+"?link", []byte(form.Encode()), http.StatusOK), &made))
		addresses[path] = made.Href
		if path == endedFile {
			s.run("link end " + made.Link.ID)
		}
	}
	must(s.t, os.WriteFile(s.path(linksFile), expect.Value(json.Marshal(addresses)), 0o644))
	sh.request("MKCOL", filepath.Dir(photo), nil, http.StatusCreated)
	sh.request("MOVE", photoBeforeMove+"?track", nil, http.StatusCreated, "Destination", photo)
	sh.request("DELETE", deletedByApp, nil, http.StatusNoContent)
	sh.request("POST", fmt.Sprintf("%s?begin=%s&size=%d", uploadPath, firstUploadID, uploadBytes), nil, http.StatusOK)
}

func linkSiteFacts(t *testing.T, binary string, in *inbox) []string {
	s := newSiteIn(t, linkSiteDir, binary)
	s.env = []string{"XDG_STATE_HOME=" + t.TempDir()} // a backup remembers its directory, which is the same in each run
	unpack(t, linkArchive, s.dir)
	for _, disk := range loneDisks {
		s.moveToOwnFileSystem(disk, roomyDiskBytes)
	}
	s.checkFilmIsLeftOut() // first, because the node starts an overdue job at once
	s.startLoneBox()
	checkLongLived(t, s)
	s.postponeExpiry()
	_, certificate := s.shareKeys()
	sh := s.startShare()
	sh.certificate = certificate
	s.checkLinks(sh)
	checkPageRecords(sh)
	s.run("notify test")
	in.last(t, hookPath)

	s.waitStandby()
	standby := query[report.Pool](s, "pool status").Standby
	if found := s.glob("disk-*/standby-*"); !standby.FastCommits || !slices.Equal(found, []string{archivedStandby}) {
		t.Errorf("the standby is %+v, in %q", standby, found)
	}
	s.run("backup job run nightly")
	if jobs := query[[]admin.BackupJob](s, "backup job ls"); !slices.Equal(jobs[0].LeaveOut, []string{"/films"}) {
		t.Errorf("the jobs are %+v", jobs)
	}
	s.checkFilmIsLeftOut()
	s.checkShardsAreWhole(len(loneDisks))
	return slices.Concat(s.newFieldFacts(), s.lineFacts(linkLines, strings.NewReplacer()))
}

// checkFilmIsLeftOut reads the newest backup.
func (s *site) checkFilmIsLeftOut() {
	s.t.Helper()
	s.run("backup verify repository")
	s.checkExtract("repository", subtitles, linkedContents(subtitles))
	out, err := s.try("backup extract repository " + film + " " + filepath.Join(s.t.TempDir(), "film"))
	expect.Match(s.t, "has left this file out", fmt.Sprint(out, err))
}

// checkLinks opens the three links as a visitor, who has no login.
func (s *site) checkLinks(sh *share) {
	s.t.Helper()
	var addresses map[string]string
	must(s.t, json.Unmarshal(s.read(linksFile), &addresses))
	visitor := *sh
	visitor.cookie = "no=login"
	visitor.checkContents(addresses[photoBeforeMove], linkedContents(photo))
	visitor.request("GET", addresses[endedFile], nil, http.StatusNotFound)
	visitor.request("GET", addresses[guardedFile], nil, http.StatusUnauthorized)
	sh.checkContents(addresses[guardedFile], linkedContents(guardedFile)) // the link has anna's password

	var working []string
	for _, link := range query[accountrpc.LinkList](s, "link ls").Links {
		if link.Expires.Year() < 2200 {
			s.t.Errorf("the archive stops working on %v, when a link expires", link.Expires)
		}
		if link.Ended == "" {
			working = append(working, link.Path)
		}
	}
	if slices.Sort(working); !slices.Equal(working, []string{"/home" + photo, "/home" + guardedFile}) {
		s.t.Errorf("the working links lead to %q", working)
	}
}

// checkPageRecords checks the moved file's former place, the app's entry in the trash, and the upload's description.
func checkPageRecords(sh *share) {
	t := sh.t
	t.Helper()
	versions := reply[struct{ Versions []struct{ Href string } }](sh, "GET", photo+"?versions").Versions
	if len(versions) == 0 {
		t.Fatal("the moved file has no earlier version")
	}
	sh.checkContents(expect.Value(url.PathUnescape(versions[len(versions)-1].Href)), linkedContents(photoBeforeMove))

	for _, entry := range sh.trash() {
		if entry.Name == filepath.Base(deletedByApp) {
			sh.request("POST", entry.Top+"?restore="+entry.ID, nil, http.StatusOK)
		}
	}
	sh.checkContents(deletedByApp, linkedContents(deletedByApp))

	type upload struct {
		ID, Href string
		Size     int
	}
	uploads := reply[struct{ Uploads []upload }](sh, "GET", "/anna/?usage").Uploads
	if !slices.Equal(uploads, []upload{{firstUploadID, uploadPath, uploadBytes}}) {
		t.Errorf("the unfinished uploads are %+v", uploads)
	}
}

// newFieldFacts describes the fields for left-out folders and fast commits. The others depend on the archive's age.
func (s *site) newFieldFacts() (facts []string) {
	s.t.Helper()
	for _, line := range []string{"status --json", "pool status --json", "backup job ls --json"} {
		out, _ := s.try(line) // the exit code depends on that age too
		facts = append(facts, fieldFacts(s.t, "dfs "+line, out)...)
	}
	return slices.DeleteFunc(facts, func(fact string) bool {
		return !strings.Contains(fact, "left_out") && !strings.Contains(fact, "leave_out") && !strings.Contains(fact, "fast_commits")
	})
}
