package fuse

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestOverrules: root takes away what is anybody's, a user what is nobody else's, and who is root in a user namespace what belongs to those there.
func TestOverrules(t *testing.T) {
	start := func(attr *syscall.SysProcAttr) thread {
		cmd := exec.Command("sleep", "1000")
		attr.Pdeathsig = syscall.SIGKILL
		cmd.SysProcAttr = attr
		must(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		return thread{uint32(cmd.Process.Pid), 1234}
	}
	own := []syscall.SysProcIDMap{{ContainerID: 0, HostID: 1234, Size: 2}}
	user := start(&syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1234, Gid: 1234}})
	contained := start(&syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER, UidMappings: own, GidMappings: own, GidMappingsEnableSetgroups: true, Credential: &syscall.Credential{},
	})
	for _, c := range []struct {
		who      string
		task     thread
		uid, gid uint32
		want     bool
	}{
		{"root", thread{pid: uint32(os.Getpid())}, 1234, 1234, true},
		{"a user", user, 0, 0, false},
		{"root of a namespace, of root's", contained, 0, 0, false},
		{"root of a namespace, of one there", contained, 1235, 1234, true},
		{"root of a namespace, of one there in another group", contained, 1235, 1236, false},
		{"a user with another's credentials", thread{user.pid, 234}, 0, 0, true},
		{"unknown", thread{}, 0, 0, true},
	} {
		if got := c.task.Capable(unix.CAP_FOWNER, c.uid, c.gid); got != c.want {
			t.Errorf("%s: %v", c.who, got)
		}
	}
}
