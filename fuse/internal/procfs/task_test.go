package procfs

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
)

// TestCapable: root is capable over every owner, a user over none, and the root of a user namespace over the ids mapped there.
func TestCapable(t *testing.T) {
	machine.Need(t, machine.Root)
	start := func(attr *syscall.SysProcAttr) Task {
		cmd := exec.Command("sleep", "1000")
		attr.Pdeathsig = syscall.SIGKILL
		cmd.SysProcAttr = attr
		err := cmd.Start()
		if err != nil && attr.Cloneflags != 0 {
			machine.LeaveOut(t, "needs user namespaces: "+err.Error())
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		return Task{uint32(cmd.Process.Pid), 1234}
	}
	own := []syscall.SysProcIDMap{{ContainerID: 0, HostID: 1234, Size: 2}}
	user := start(&syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1234, Gid: 1234}})
	contained := start(&syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER, UidMappings: own, GidMappings: own, GidMappingsEnableSetgroups: true, Credential: &syscall.Credential{},
	})
	for _, c := range []struct {
		who      string
		task     Task
		uid, gid uint32
		want     bool
	}{
		{"root", Task{PID: uint32(os.Getpid())}, 1234, 1234, true},
		{"a user", user, 0, 0, false},
		{"root of a namespace, of root's", contained, 0, 0, false},
		{"root of a namespace, of one there", contained, 1235, 1234, true},
		{"root of a namespace, of one there in another group", contained, 1235, 1236, false},
		{"a user with another's credentials", Task{user.PID, 234}, 0, 0, true},
		{"unknown", Task{}, 0, 0, true},
	} {
		if got := c.task.Capable(unix.CAP_FOWNER, c.uid, c.gid); got != c.want {
			t.Errorf("%s: %v", c.who, got)
		}
	}
}

func TestKillPending(t *testing.T) {
	for status, want := range map[string]bool{
		"Name:\tx\nSigPnd:\t0000000000000100\nShdPnd:\t0000000000000000\n": true,
		"SigPnd:\t0000000000000000\nShdPnd:\t0000000000000100\n":           true,
		"SigPnd:\t0000000000002000\nShdPnd:\t0000000000000001\n":           false,
		"SigPnd:\t\nShdPnd:\tzz\n":                                         false,
		"SigQ:\t0/100\nSigBlk:\t0000000000000100\n":                        false,
		"": false,
	} {
		if got := killPending(status); got != want {
			t.Errorf("%q: %v, want %v", status, got, want)
		}
	}
	if BeingKilled(uint32(os.Getpid())) {
		t.Error("this very process is being killed, it seems")
	}
	child := exec.Command("true")
	if err := child.Run(); err != nil {
		t.Fatal(err)
	}
	if !BeingKilled(uint32(child.Process.Pid)) {
		t.Error("a process that is gone counts as alive")
	}
	if BeingKilled(0) {
		t.Error("a caller of another process namespace is taken for dead")
	}
}
