package systemd

import (
	"os"
	"os/exec"
	"os/user"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	features "dfs/tests/support/machine"
)

func TestAccessCountsACLsWithoutCoreutils(t *testing.T) {
	features.Need(t, features.Root, features.Program("setfacl"))
	setfacl := expect.Value(exec.LookPath("setfacl"))
	dir := expect.Value(os.MkdirTemp("/var/tmp", "dfs-access-")) // the parents of t.TempDir are closed
	t.Cleanup(func() { expect.NoError(t, os.RemoveAll(dir)) })
	expect.NoError(t, os.Symlink("/bin/false", dir+"/test")) // what uutils replies for a mode of 0700
	t.Setenv("PATH", dir)
	if passes(unix.X_OK, dir) {
		t.Error("a closed directory passes")
	}
	account := "65534"
	if _, err := user.Lookup(User); err == nil {
		account = User
	}
	expect.NoError(t, exec.Command(setfacl, "-m", "u:"+account+":x", dir).Run())
	if !passes(unix.X_OK, dir) || passes(unix.W_OK, dir) {
		t.Error("the ACL does not decide")
	}
}
