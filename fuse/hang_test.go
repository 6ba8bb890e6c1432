package fuse

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

const (
	// testHangTick makes the guard continue a process after 1.5 s, and abort after 3 s.
	testHangTick = 50 * time.Millisecond
	// hangPatience is short, because every sync(2) of the machine waits while one of these tests fails.
	hangPatience = 20 * time.Second
)

// mountOnLoopDevice is the process of a blockMount. Each line of its input takes or frees the lock that all requests need.
func mountOnLoopDevice(dir string, guarded bool) {
	o := Options{Source: "block", BlockDevice: true, Logger: slog.New(slog.DiscardHandler)}
	if guarded {
		o.Guard = []string{"/proc/self/exe"}
	}
	m, err := New(dir, &flushingFS{}, o)
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println(m.Connection())
	go func() {
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			m.conn.mu.Lock()
			fmt.Println("locked")
			input.Scan()
			m.conn.mu.Unlock()
		}
	}()
	<-m.Done()
	fmt.Println(m.HasHung())
}

// blockMount is a mount of the type fuseblk.dfs in another process.
type blockMount struct {
	t          *testing.T
	dir        string
	cmd        *exec.Cmd
	input      io.Writer
	output     *bufio.Reader
	connection int
}

func startBlockMount(t *testing.T, guarded string, namespaces uintptr) *blockMount {
	machine.Need(t, machine.SyncReachesMounts)
	m := &blockMount{t: t, dir: t.TempDir()}
	m.cmd = exec.Command("/proc/self/exe", m.dir, guarded)
	m.cmd.Env = append(os.Environ(), guardRole+"=block")
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: namespaces}
	var err error
	m.input, err = m.cmd.StdinPipe()
	must(t, err)
	output, err := m.cmd.StdoutPipe()
	must(t, err)
	m.output = bufio.NewReader(output)
	must(t, m.cmd.Start())
	m.scan(&m.connection)
	control, err := openControl(m.connection)
	must(t, err)
	t.Cleanup(func() {
		defer control.Close()
		must(t, abortBy(control))
		_ = m.cmd.Process.Kill()
		_ = unix.Unmount(m.dir, unix.MNT_DETACH)
		go func() { _ = m.cmd.Wait() }()
	})
	return m
}

func (m *blockMount) scan(value any) {
	m.t.Helper()
	_, err := fmt.Fscanln(m.output, value)
	must(m.t, err)
}

func (m *blockMount) toggleLock() {
	_, err := fmt.Fprintln(m.input)
	must(m.t, err)
}

// open returns a descriptor for syncfs(2).
func (m *blockMount) open() int {
	fd, err := unix.Open(filepath.Join(m.dir, "1"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	must(m.t, err)
	m.t.Cleanup(func() { go unix.Close(fd) }) // it waits for a mount that hangs
	return fd
}

// returns fails the test unless call returns in time.
func returns(t *testing.T, what string, call func() error) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-time.After(hangPatience):
		t.Fatalf("%s still waits", what)
		return nil
	}
}

func TestGuardContinuesStoppedMount(t *testing.T) {
	tier.Long(t)
	m := startBlockMount(t, "guarded", 0)
	fd := m.open()
	must(t, m.cmd.Process.Signal(syscall.SIGSTOP))
	must(t, unix.Waitid(unix.P_PID, m.cmd.Process.Pid, nil, unix.WSTOPPED, nil))
	must(t, returns(t, "syncfs", func() error { return unix.Syncfs(fd) }))
}

func TestGuardAbortsDeadlockedMount(t *testing.T) {
	tier.Long(t)
	for name, call := range map[string]func(m *blockMount) func() error{
		"syncfs": func(m *blockMount) func() error {
			fd := m.open()
			return func() error { return unix.Syncfs(fd) }
		},
		"umount": func(m *blockMount) func() error { return func() error { return unix.Unmount(m.dir, 0) } },
	} {
		t.Run(name, func(t *testing.T) {
			m := startBlockMount(t, "guarded", 0)
			wait := call(m)
			m.toggleLock()
			m.scan(new(string))
			if err := returns(t, name, wait); name == "syncfs" && err == nil {
				t.Error("syncfs has succeeded without a flush")
			}
			m.toggleLock()
			var hasHung bool
			m.scan(&hasHung)
			if !hasHung {
				t.Error("the mount takes the abort for its owner's")
			}
		})
	}
}

// TestGuardSparesIdleMount: a hang costs nothing while nobody waits.
func TestGuardSparesIdleMount(t *testing.T) {
	tier.Long(t)
	m := startBlockMount(t, "guarded", 0)
	m.toggleLock()
	m.scan(new(string))
	time.Sleep(asleepAfter + 2*abortAfter*testHangTick)
	m.toggleLock()
	must(t, unix.Syncfs(m.open()))
}

// TestKilledAsLastOfItsNamespace: a container's processes are killed together, so no guard is left.
func TestKilledAsLastOfItsNamespace(t *testing.T) {
	for range 10 {
		m := startBlockMount(t, "unguarded", syscall.CLONE_NEWNS)
		must(t, m.cmd.Process.Kill())
		must(t, returns(t, "the exit of the killed process", func() error {
			_, err := m.cmd.Process.Wait()
			return err
		}))
	}
}
