package away

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// user is a uid, and also a gid.
type user uint32

// shell runs a script as the user, below the root of a mount. It returns both outputs.
func (u user) shell(m *harness.Mount, script string, args ...string) (string, error) {
	cmd := exec.Command("sh", append([]string{"-ec", `cd "$0"; ` + script, m.Dir}, args...)...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(u), Gid: uint32(u)}}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (u user) letter() string { return fmt.Sprintf("letters/%d.txt", u) }

func (u user) do(t *testing.T, m *harness.Mount, script string, args ...string) string {
	t.Helper()
	out, err := u.shell(m, script, args...)
	if err != nil {
		t.Fatalf("user %d: %s: %v\n%s", u, script, err, out)
	}
	return out
}

// TestRescuedFilesArePrivate rescues files that everybody could read in their places.
func TestRescuedFilesArePrivate(t *testing.T) {
	tier.Long(t)
	const alice, bob user = 1001, 1002
	s := startSite(t, "letters")
	for dir := s.Dir; dir != os.TempDir(); dir = filepath.Dir(dir) {
		must(t, os.Chmod(dir, 0o755))
	}
	s.writeSynced(s.laptop, "letters/first", "takes the folder's lock")

	restore := s.cutLink()
	for _, u := range []user{alice, bob} {
		u.do(t, s.laptop, `umask 0; echo "from $(id -u)" >"$1"`, u.letter())
	}
	s.awaitSession(lockstate.Absent)
	expect.Names(t, s.desktop.Path("letters"), "first")
	s.checkFenced()
	restore()

	for owner, other := range map[user]user{alice: bob, bob: alice} {
		var copies []string
		harness.Eventually(t, patience, "the rescue of "+owner.letter(), func() bool {
			copies = s.rescued(fmt.Sprint(owner), owner.letter())
			return len(copies) > 0
		})
		file, err := filepath.Rel(s.desktop.Dir, copies[0])
		must(t, err)
		folder := filepath.Join(away.RescueFolder, fmt.Sprint(owner))
		for _, m := range []*harness.Mount{s.laptop, s.desktop} {
			expect.Contains(t, owner.do(t, m, `cat "$1"`, file), fmt.Sprint("from ", owner))
			for _, script := range []string{`cat "$1"`, `rm -f "$1"`, `ls "$2"`, `mv "$2" "$2.mine"`} {
				out, _ := other.shell(m, script, file, folder)
				expect.Contains(t, out, "Permission denied")
			}
		}
		owner.do(t, s.desktop, `mv "$1" letters/`, file)
	}
}
