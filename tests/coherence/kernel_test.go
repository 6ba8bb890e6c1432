package coherence

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// testSignals has a program with an interval timer use a shared directory: no system call fails with EINTR.
// A blocking lock request is interrupted by a signal, and a process that waits for one can be killed.
func testSignals(t *testing.T, dirs []string) {
	self, err := os.Executable()
	must(t, err)
	helper := exec.Command(self)
	helper.Env = append(os.Environ(), timerVariable+"="+dirs[0])
	stop := make(chan struct{})
	done := make(chan struct{})
	go func() { // keeps taking the locks away
		defer close(done)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			_ = os.WriteFile(filepath.Join(dirs[1], "busy"), []byte(fmt.Sprint(i)), 0o666)
			_ = os.Remove(filepath.Join(dirs[1], "busy"))
		}
	}()
	out, err := helper.CombinedOutput()
	close(stop)
	<-done
	if err != nil || !strings.Contains(string(out), "DONE") {
		t.Errorf("under an interval timer: %v\n%s", err, out)
	}

	path := filepath.Join(dirs[0], "lock")
	must(t, os.WriteFile(path, nil, 0o666))
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	// flock(1) waits in flock(2) until its timer's signal interrupts that, or for ever: the lock is held.
	err = exec.Command("flock", "-w", "1", filepath.Join(dirs[1], "lock"), "true").Run()
	if exit := new(exec.ExitError); !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("a wait of a second for a lock that is held: %v", err)
	}
	waiter := exec.Command("flock", filepath.Join(dirs[1], "lock"), "true")
	must(t, waiter.Start())
	time.Sleep(300 * time.Millisecond)
	must(t, waiter.Process.Kill())
	_ = waiter.Wait()
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_UN))
	must(t, exec.Command("flock", "-w", "60", filepath.Join(dirs[1], "lock"), "true").Run())
}

// timerVariable makes this test binary the other process of testSignals. Its value is the directory to work in.
const timerVariable = "DFS_COHERENCE_TIMER"

func workUnderTimer(dir string) error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGALRM)
	if _, err := unix.Setitimer(unix.ITIMER_REAL, unix.Itimerval{Interval: unix.Timeval{Usec: 500}, Value: unix.Timeval{Usec: 500}}); err != nil {
		return err
	}
	defer func() { _, _ = unix.Setitimer(unix.ITIMER_REAL, unix.Itimerval{}) }()
	for i := range 100 {
		path := filepath.Join(dir, fmt.Sprintf("t%d", i%10))
		fd, err := unix.Open(path, unix.O_CREAT|unix.O_RDWR, 0o666)
		if err != nil {
			return fmt.Errorf("open: %w", err)
		}
		if _, err := unix.Pwrite(fd, []byte("data"), 0); err != nil {
			return fmt.Errorf("write: %w", err)
		}
		var st unix.Stat_t
		if err := unix.Stat(filepath.Join(dir, "busy"), &st); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("stat: %w", err)
		}
		if err := unix.Close(fd); err != nil {
			return fmt.Errorf("close: %w", err)
		}
		if err := unix.Unlink(path); err != nil {
			return fmt.Errorf("unlink: %w", err)
		}
	}
	return nil
}
