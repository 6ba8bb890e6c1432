package lineage

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

var must = expect.NoError

// startShell runs a script, whose processes may wait with `read <&3`. next returns each number that they print.
func startShell(t *testing.T, script string) (next func() uint32, release func()) {
	gate, opener, err := os.Pipe()
	must(t, err)
	cmd := exec.Command("bash", "-c", script)
	cmd.ExtraFiles = []*os.File{gate}
	output := bufio.NewReader(expect.Value(cmd.StdoutPipe()))
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, opener.Close())
		must(t, gate.Close())
		_ = cmd.Wait() // read fails at the pipe's end
	})
	next = func() (pid uint32) {
		expect.Value(fmt.Fscan(output, &pid))
		return pid
	}
	return next, func() { expect.Value(opener.WriteString("\n")) }
}

func TestAForkBelongsToItsProgramUntilItCallsExec(t *testing.T) {
	next, release := startShell(t, `echo $$; ( (echo $BASHPID; read <&3; exec sh -c 'echo $$; read x <&3'); : ); :`)
	var table Table
	shell, fork := table.Of(next(), 0), table.Of(next(), 0)
	if shell.Program != shell || shell.Name != "bash" || shell.Parent.PID != uint32(os.Getpid()) {
		t.Errorf("the shell is %+v", shell)
	}
	if fork.ID == shell.ID || fork.Program.ID != shell.ID {
		t.Errorf("the fork of a fork %+v belongs to %+v", fork, fork.Program)
	}
	release()
	if command := table.Of(next(), 0); command.ID != fork.ID || command.Program != command {
		t.Errorf("after its exec, %+v belongs to %+v", command, command.Program)
	}
}

func TestAForkIsNoPartOfItsParentsNextProgram(t *testing.T) {
	next, _ := startShell(t, `read <&3 & exec sh -c "echo $!; read x <&3"`)
	if p := new(Table).Of(next(), 0); p.Program != p || p.Parent.Name != "sh" {
		t.Errorf("%+v belongs to %+v", p, p.Program)
	}
}

func TestAThreadIsItsProcess(t *testing.T) {
	runtime.LockOSThread() // so that the goroutine gets another thread
	defer runtime.UnlockOSThread()
	var table Table
	other := make(chan *Process)
	go func() { other <- table.Of(uint32(unix.Gettid()), 0) }()
	for _, p := range []*Process{<-other, table.Of(uint32(unix.Gettid()), 0)} {
		if p.PID != uint32(os.Getpid()) || p.Program != p || p.HasEnded() {
			t.Errorf("a thread is %+v", p)
		}
	}
}

func TestHasOpenNeedsTheInodeAndTheName(t *testing.T) {
	f := expect.Value(os.Create(t.TempDir() + "/a) (lock"))
	ino := expect.Value(f.Stat()).Sys().(*syscall.Stat_t).Ino
	p := new(Table).Of(uint32(os.Getpid()), 0)
	if !p.HasOpen(ino, "a) (lock") || p.HasOpen(ino, "other") || p.HasOpen(ino+1, "a) (lock") {
		t.Error("an open file is mistaken")
	}
	must(t, f.Close())
	if p.HasOpen(ino, "a) (lock") {
		t.Error("a closed file counts as open")
	}
}

// inNamespace repeats the test in a process that the shell's words start, and reports whether this is that process.
func inNamespace(t *testing.T, words string) bool {
	const variable = "DFS_TEST_IN_NAMESPACE"
	if os.Getenv(variable) != "" {
		return true
	}
	machine.Need(t, machine.Containers, machine.Program("unshare"), machine.Program("setpriv"))
	self := expect.Value(os.Open("/proc/self/exe"))
	defer self.Close()
	cmd := exec.Command("sh", "-c", words+` /proc/self/fd/3 -test.v -test.run "^$0\$"`, t.Name())
	cmd.ExtraFiles = []*os.File{self}
	cmd.Env = append(os.Environ(), variable+"=1")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

func wantHidden(t *testing.T, thread uint32) {
	t.Helper()
	if p := new(Table).Of(thread, 7); p.ID != Hidden(7).ID || p.ID == Hidden(8).ID || p.HasEnded() {
		t.Errorf("thread %d is %+v", thread, p)
	}
}

func TestProcOfAnotherNamespaceIsNotBelieved(t *testing.T) {
	if inNamespace(t, "unshare --pid --fork") {
		wantHidden(t, 0)
		wantHidden(t, 1)
	}
}

func TestAnotherUsersProcessMayBeHidden(t *testing.T) {
	if inNamespace(t, `unshare --mount sh -c 'mount -t proc -o hidepid=2 proc /proc && exec setpriv --reuid=1000 --regid=1000 --clear-groups "$@"' sh`) {
		wantHidden(t, uint32(os.Getppid()))
	}
}

func TestAReusedPidIsAnotherProcess(t *testing.T) {
	if !inNamespace(t, "unshare --pid --fork --mount-proc") {
		return
	}
	var table Table
	seen := map[uint32]ID{}
	for range 10 { // a new thread of this process may take the pid
		must(t, os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte("999"), 0))
		cmd := exec.Command("sleep", "60")
		must(t, cmd.Start())
		p := table.Of(uint32(cmd.Process.Pid), 0)
		must(t, cmd.Process.Kill())
		_ = cmd.Wait() // it was killed
		if !p.HasEnded() {
			t.Errorf("%+v has not ended", p)
		}
		if earlier, isReused := seen[p.PID]; isReused {
			if earlier == p.ID {
				t.Errorf("two processes are %+v", p.ID)
			}
			return
		}
		seen[p.PID] = p.ID
		time.Sleep(2 * cacheFor)
	}
	t.Fatal("no pid was reused")
}
