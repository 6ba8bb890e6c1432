package share

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/internal/client/fileconn"
	"dfs/posixclient"
	"dfs/tests/support/accounttest"
)

func (h *household) testStatusNamesWhatIsOpenOrHidden(t *testing.T) {
	wantWarnings := func(want string) {
		t.Helper()
		status, err := h.Admin.Status(t.Context())
		must(t, err)
		var got []string
		for _, w := range status.Warnings {
			if w.Kind == admin.WarnOpenHome || w.Kind == admin.WarnHiddenFolder {
				got = append(got, string(w.Kind)+" "+w.Subject)
			}
		}
		slices.Sort(got)
		if text := strings.Join(got, ", "); text != want {
			t.Errorf("status warns of %q, want %q", text, want)
		}
	}
	must(t, h.Homes.Mkdir("/by hand", 0o700))
	wantWarnings("")
	must(t, h.Homes.Chmod("/by hand", 0o755))
	must(t, h.Homes.Chmod("/anna", 0o755))
	wantWarnings("hidden_folder /home/by hand, open_home /home/anna")
	must(t, h.Homes.Rmdir("/by hand"))
	must(t, h.Homes.Chmod("/anna", 0o750)) // no other account has its group
	wantWarnings("")
	must(t, h.Homes.Chmod("/anna", 0o700))
}

// sftp's put -r . sends the mode of the local directory.
func (h *household) testAChmodOpensNoHome(t *testing.T) {
	h.Add(t, "carl")
	carl := h.logIn(t, "carl")
	must(t, carl.Files.Mkdir("/carl/public", 0o700))
	for _, dir := range []string{"/carl", "/carl/public"} {
		must(t, carl.Files.Chmod(dir, 0o755))
	}
	h.wantMode(t, "/carl", 0o700, false)
	h.wantMode(t, "/carl/public", 0o755, false)

	must(t, h.Homes.Chmod("/carl", 0o750)) // for a media server
	must(t, carl.Files.Chmod("/carl", 0o777))
	h.wantMode(t, "/carl", 0o750, false)
}

func wantDenied(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, syscall.EACCES) {
		t.Errorf("%s gives %v, want EACCES", what, err)
	}
}

func (h *household) testModesOpenNoOtherHome(t *testing.T) {
	h.Add(t, "olga")
	ben := h.logIn(t, "ben")
	files := []string{"/olga/sub/diary", "/media/film", "/notice"}
	accounttest.Write(t, h.Homes, files...)
	for _, name := range append([]string{"/", "/olga", "/olga/sub", "/media"}, files...) {
		must(t, h.Homes.Chmod(name, 0o777))
	}
	defer func() { must(t, h.Homes.Chmod("/", 0o755)) }()
	_, err := h.Admin.CreateSnapshot(t.Context(), "open")
	must(t, err)
	for _, root := range []string{"/", "/.dfs/snapshots/open/"} {
		if got := listed(t, ben, root); got != "ben shared" {
			t.Errorf("%s has %q", root, got)
		}
		for _, name := range files {
			_, err := ben.Files.ReadFile(root + name)
			wantDenied(t, "reading "+root+name, err)
		}
		_, err := ben.Files.ReadDir(root + "olga")
		wantDenied(t, "listing "+root+"olga", err)
	}
	wantDenied(t, "an upload", ben.Files.WriteFile("/olga/new", nil, 0o600))
	wantDenied(t, "an overwrite at the top", ben.Files.WriteFile("/notice", nil, 0o600))
	wantDenied(t, "a removal at the top", ben.Files.Unlink("/notice"))
	wantDenied(t, "a move from the top", ben.Files.Rename("/media", "/shared/media"))

	sub, err := h.Homes.Stat("/olga/sub")
	must(t, err)
	stat, _ := posixclient.StatOf(sub)
	byNumber := fileconn.Scan{Path: "/ben", Dir: fileconn.DirID{Ino: stat.Ino}, Matches: func(string) bool { return true }}
	wantDenied(t, "opening by inode number", ben.Scan(ben.Files, byNumber, func([]fileconn.Found) error { return nil }))
}

func (h *household) testAnOpenHomeHidesWhatWasMovedThere(t *testing.T) {
	h.Add(t, "paula")
	paula, ben := h.logIn(t, "paula"), h.logIn(t, "ben")
	must(t, h.Admin.RemoveQuota(t.Context(), "/home/paula")) // or the move would copy
	must(t, h.Homes.Chmod("/paula", 0o755))
	accounttest.Write(t, paula.Files, "/shared/tax/return")
	_, err := h.Admin.CreateSnapshot(t.Context(), "tax")
	must(t, err)
	const old = "/.dfs/snapshots/tax/shared/tax/return"
	_, err = ben.Files.ReadFile(old)
	must(t, err)
	must(t, paula.Files.Rename("/shared/tax", "/paula/tax"))
	_, err = ben.Files.ReadFile(old)
	wantDenied(t, "the snapshot of the folder's former place", err)
	_, err = paula.Files.ReadFile(old)
	must(t, err)
}
