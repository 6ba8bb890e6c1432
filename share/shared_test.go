package share

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"dfs/internal/auth/account"
	"dfs/posixclient"
	"dfs/tests/support/accounttest"
)

func (h *household) wantMode(t *testing.T, name string, mode os.FileMode, isShared bool) {
	t.Helper()
	info, err := h.Homes.Lstat(name)
	must(t, err)
	if stat, _ := posixclient.StatOf(info); info.Mode()&^os.ModeDir != mode || (stat.GID == account.SharedGID) != isShared {
		t.Errorf("%s has the mode %v and the group %d", name, info.Mode(), stat.GID)
	}
}

// listed reads one entry at a time, so that some pages have only hidden entries.
func listed(t *testing.T, u *User, name string) string {
	t.Helper()
	dir, err := u.Files.Open(name, os.O_RDONLY, 0)
	must(t, err)
	defer func() { must(t, dir.Close()) }()
	var names []string
	for {
		page, err := u.ReadDir(dir, 1)
		if err == io.EOF {
			slices.Sort(names)
			return strings.Join(names, " ")
		}
		must(t, err)
		names = append(names, page[0].Name())
	}
}

func (h *household) testTheRootHidesForeignHomes(t *testing.T) {
	ben := h.logIn(t, "ben")
	must(t, ben.Files.Symlink("/", "/ben/top"))
	_, err := h.Admin.CreateSnapshot(t.Context(), "early")
	must(t, err)
	for _, root := range []string{"/", ".", "/ben/..", "/ben/top", "/.dfs/snapshots/early"} {
		if got := listed(t, ben, root); got != "ben shared" {
			t.Errorf("%s has %q", root, got)
		}
	}
	if got := listed(t, ben, "/.dfs"); got != "by-time snapshots" {
		t.Errorf("the virtual tree has %q", got)
	}
}

func (h *household) testWhatArrivesIsShared(t *testing.T) {
	anna, ben := h.logIn(t, "anna"), h.logIn(t, "ben")
	accounttest.Write(t, anna.Files, "/anna/private/diary")
	arrive := func(name string) {
		accounttest.Write(t, anna.Files, "/anna/"+name+"/sub/photo")
		must(t, anna.Files.Symlink("/anna/private", "/anna/"+name+"/folder"))
		must(t, anna.Files.Symlink("/anna/private/diary", "/anna/"+name+"/file"))
		must(t, anna.Move(t.Context(), "/anna/"+name, "/shared/"+name, 0))
		h.wantMode(t, "/shared/"+name+"/sub", os.ModeSetgid|0o770, true)
		h.wantMode(t, "/shared/"+name+"/sub/photo", 0o660, true)
		accounttest.Write(t, ben.Files, "/shared/"+name+"/sub/photo", "/shared/"+name+"/sub/new")
	}
	arrive("copied")
	must(t, h.Admin.RemoveQuota(t.Context(), "/home/anna"))
	arrive("renamed")
	h.wantMode(t, "/anna/private", 0o700, false)
	h.wantMode(t, "/anna/private/diary", 0o600, false)

	accounttest.Write(t, anna.Files, "/anna/linked")
	must(t, anna.Link("/anna/linked", "/shared/linked"))
	must(t, anna.Files.Chmod("/shared/linked", 0o600))
	must(t, anna.Files.Chown("/shared/linked", -1, int(anna.uid)))
	h.wantMode(t, "/shared/linked", 0o660, true)

	must(t, ben.Move(t.Context(), "/shared/copied", "/ben/taken", 0)) // it has files of both, and crosses a quota
	h.WantNames(t, "/ben/taken/sub", "new photo")
	h.WantNames(t, "/shared", "linked renamed")

	// What has left the shared folder follows POSIX again, and is shared anew on its return.
	must(t, anna.Move(t.Context(), "/shared/renamed", "/anna/back", 0))
	must(t, anna.Files.Chmod("/anna/back/sub/photo", 0o600))
	must(t, anna.Files.WriteFile("/anna/back/note", nil, 0o600))
	h.wantMode(t, "/anna/back/sub/photo", 0o600, true)
	h.wantMode(t, "/anna/back/note", 0o600, true)
	must(t, anna.Move(t.Context(), "/anna/back/note", "/shared/note", 0))
	h.wantMode(t, "/shared/note", 0o660, true)
	must(t, anna.Files.Unlink("/shared/note"))
}

func (h *household) testAHomeCannotMove(t *testing.T) {
	ben := h.logIn(t, "ben")
	accounttest.Write(t, ben.Files, "/ben/stays", "/shared/stays")
	for from, to := range map[string]string{"/ben": "/shared/ben", "/shared": "/ben/shared"} {
		if err := ben.Move(t.Context(), from, to, 0); !errors.Is(err, os.ErrPermission) {
			t.Errorf("moving %s: %v", from, err)
		}
		_, kept := h.Homes.Stat(from + "/stays")
		if _, made := h.Homes.Stat(to); kept != nil || made == nil {
			t.Errorf("moving %s has lost a file (%v), or made a copy", from, kept)
		}
	}
}

// cp -a shared/. ben/ gives the home the group and the mode of the shared folder.
func (h *household) testAHomeBecomesPrivateAgain(t *testing.T) {
	ben := h.logIn(t, "ben")
	must(t, ben.Files.Chown("/ben", -1, account.SharedGID))
	must(t, ben.Files.Chmod("/ben", os.ModeSetgid|0o770))
	must(t, ben.Files.Chmod("/ben", 0o700))
	h.wantMode(t, "/ben", 0o700, true)
	must(t, ben.Files.Chown("/ben", -1, int(ben.uid)))
	h.wantMode(t, "/ben", 0o700, false)
}
