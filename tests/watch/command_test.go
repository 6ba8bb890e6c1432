package watch

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// lineSource is a running program whose standard output the test reads from a pipe.
type lineSource struct {
	*exec.Cmd
	pipe     *os.File
	reader   *bufio.Reader
	messages string // the file with its standard error
}

// startLineSource returns when the program has written ready to its standard error.
func startLineSource(t *testing.T, ready, program string, args ...string) *lineSource {
	t.Helper()
	pipe, stdout, err := os.Pipe()
	must(t, err)
	defer stdout.Close()
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	must(t, err)
	defer stderr.Close()
	s := &lineSource{Cmd: exec.Command(program, args...), pipe: pipe, reader: bufio.NewReader(pipe), messages: stderr.Name()}
	s.Stdout, s.Stderr = stdout, stderr
	s.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig comes when this thread ends, and the harness ends threads
	t.Cleanup(runtime.UnlockOSThread)
	must(t, s.Start())
	t.Cleanup(func() {
		_ = s.Process.Kill() // it may have ended
		_ = s.Wait()
		pipe.Close()
		if tier.Unsuccessful(t) {
			t.Logf("%s has said:\n%s", s.Args, s.said())
		}
	})
	harness.Eventually(t, patience, ready, func() bool { return strings.Contains(s.said(), ready) })
	return s
}

func (s *lineSource) said() string { return harness.Tail(s.messages, 20) }

// until returns the next lines, up to and with the first one that contains any of parts.
func (s *lineSource) until(t *testing.T, parts ...string) (lines []string) {
	t.Helper()
	must(t, s.pipe.SetReadDeadline(time.Now().Add(patience)))
	for {
		line, err := s.reader.ReadString('\n')
		if err != nil {
			t.Fatalf("no line with %q: %v; the last lines: %q", parts, err, lines[max(0, len(lines)-10):])
		}
		lines = append(lines, strings.TrimSuffix(line, "\n"))
		if slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(line, part) }) {
			return lines
		}
	}
}

// expect compares the next lines. A repeated line counts once, because writes may or may not be merged.
func (s *lineSource) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := slices.Compact(s.until(t, want[len(want)-1])); !slices.Equal(got, want) {
		t.Errorf("got the lines %q, want %q", got, want)
	}
}

// expectEnd compares the process's state, and its last message.
func (s *lineSource) expectEnd(t *testing.T, state, message string) {
	t.Helper()
	defer time.AfterFunc(patience, func() { _ = s.Process.Kill() }).Stop()
	_ = s.Wait() // the state has the result
	if s.ProcessState.String() != state || !strings.HasSuffix(s.said(), message) {
		t.Errorf("ended with %q and %q, want %q and %q", s.ProcessState, s.said(), state, message)
	}
}

// commandSite is the cluster of the tests of dfs watch.
type commandSite struct {
	*harness.Cluster
	full, thin *harness.Mount
}

func (s commandSite) watch(t *testing.T, args ...string) *lineSource {
	t.Helper()
	return startLineSource(t, "watching /", harness.Binary(t), append([]string{"watch", "-c", s.Addresses()}, args...)...)
}

func (s commandSite) mkdir(t *testing.T, dir string) {
	t.Helper()
	must(t, os.MkdirAll(s.full.Path(dir), 0o755))
}

func (s commandSite) watchNew(t *testing.T, dir string) *lineSource {
	t.Helper()
	s.mkdir(t, dir)
	return s.watch(t, dir)
}

func expectRefusal(t *testing.T, c *harness.Cluster, code int, message string, args ...string) {
	t.Helper()
	got, out := c.Exit(args...)
	t.Logf("dfs %q: %s", args, out)
	if got != code || !strings.Contains(out, message) {
		t.Errorf("exit code %d, want %d and %q", got, code, message)
	}
}

func TestCommand(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Args: []string{"--allow-ids", "all"}})
	s := commandSite{Cluster: c, full: c.Mount(), thin: c.Mount("-o", "via")}
	t.Run("writers", s.testWriters)
	t.Run("names", s.testNames)
	t.Run("refusals", s.testRefusals)
	t.Run("forms of the path", s.testPathForms)
	t.Run("moved and removed", s.testMovedAndRemoved)
	t.Run("ends", s.testEnds)
	t.Run("stopped watcher", s.testStoppedWatcher)
	c.CheckNoErrorLogged()
	s.thin.Unmount()
	t.Run("killed writer", s.testKilledWriter)
	t.Run("stopped leader", func(t *testing.T) { s.testLostLeader(t, syscall.SIGSTOP) })
	t.Run("killed leader", func(t *testing.T) { s.testLostLeader(t, syscall.SIGKILL) })
	s.full.Unmount()
	t.Run("no leader", func(t *testing.T) {
		for _, n := range c.Nodes {
			n.Kill()
		}
		expectRefusal(t, c, 3, "no leader", "watch", "--wait", "1s", c.Addresses())
	})
}

func (s commandSite) testWriters(t *testing.T) {
	text, asJSON := s.watchNew(t, "/w"), s.watch(t, "--json", "/w")
	expect := func(path string, kinds ...string) {
		t.Helper()
		var lines, rows []string
		for _, kind := range kinds {
			lines = append(lines, kind+"\t"+path)
			rows = append(rows, fmt.Sprintf(`{"change":%q,"type":"file","path":%q}`, kind, path))
		}
		text.expect(t, lines...)
		asJSON.expect(t, rows...)
	}
	for _, m := range []*harness.Mount{s.full, s.thin} {
		must(t, os.WriteFile(m.Path("w-outside"), []byte("data"), 0o644))
		must(t, os.WriteFile(m.Path("w/a"), []byte("data"), 0o644))
		expect("/w/a", "create", "modify", "close-write")
		must(t, os.Rename(m.Path("w/a"), m.Path("w/b")))
		text.expect(t, "move\t/w/a\t/w/b")
		asJSON.expect(t, `{"change":"move","type":"file","path":"/w/a","to":"/w/b"}`)
		must(t, os.Chmod(m.Path("w/b"), 0o600))
		must(t, os.Remove(m.Path("w/b")))
		expect("/w/b", "attrib", "delete")
	}
	_, err := s.TryInput("data", "write", "/w/written")
	must(t, err)
	expect("/w/written", "create", "modify", "close-write")
	s.Run("cp", s.full.Path("w-outside"), "dfs:/w/copied")
	expect("/w/copied", "create", "modify", "close-write")
}

func (s commandSite) testNames(t *testing.T) {
	s.mkdir(t, "/n\xfe")
	text, asJSON := s.watch(t, "/n\xfe"), s.watch(t, "--json", "/n\xfe")
	for name, escaped := range map[string]string{
		"a\ngap\tb\r": `a\ngap\tb\r`, "\x1b[2J\u202e": `\x1b[2J\u202e`, "\xff\xc3": `\xff\xc3`, `\n`: `\\n`, "é 日": "é 日",
	} {
		s.mkdir(t, "/n\xfe/"+name)
		text.expect(t, "create\t"+`/n\xfe/`+escaped+"/")
		var row struct {
			Exact []byte `json:"path_base64"`
		}
		line := asJSON.until(t, "")[0]
		must(t, json.Unmarshal([]byte(line), &row))
		if string(row.Exact) != "/n\xfe/"+name || strings.ContainsAny(line, "\x1b\u202e") || !utf8.ValidString(line) {
			t.Errorf("the name %q has the line %q", name, line)
		}
	}
	if text.said() != `watching /n\xfe` {
		t.Errorf("the messages are %q", text.said())
	}
}

func (s commandSite) testRefusals(t *testing.T) {
	must(t, os.WriteFile(s.full.Path("file"), nil, 0o644))
	must(t, os.Symlink(".", s.full.Path("link")))
	for path, message := range map[string]string{
		"/absent\n": `no directory "/absent\n"`, s.full.Path("absent"): `no directory "/absent"`, "/file": "not a directory",
		"/file/below": "not a directory", "/link": "symbolic link", "/link/": "symbolic link",
	} {
		expectRefusal(t, s.Cluster, 1, message, "watch", s.Addresses(), path)
	}
	expectRefusal(t, s.Cluster, 2, "PATH is empty", "watch", s.Addresses(), "")
	for options, message := range map[string]string{"notify,ro": "read-only bind mount", "notify,via": "a full mount"} {
		expectRefusal(t, s.Cluster, 2, message, "mount", "--foreground", "-o", options, s.Addresses(), t.TempDir())
	}
}

func (s commandSite) testPathForms(t *testing.T) {
	s.mkdir(t, "/forms")
	watchers := []*lineSource{s.watch(t), startLineSource(t, "watching /", harness.Binary(t), "watch", "dfs://"+s.Addresses())}
	for _, path := range []string{"/forms/", "forms", "./forms", "//forms/../forms/.", "dfs:/forms"} {
		watchers = append(watchers, s.watch(t, path))
	}
	s.mkdir(t, "/forms/new")
	for _, w := range watchers {
		w.expect(t, "create\t/forms/new/")
	}
}

func (s commandSite) testMovedAndRemoved(t *testing.T) {
	w := s.watchNew(t, "/up/old")
	must(t, os.Rename(s.full.Path("up/old"), s.full.Path("up/new")))
	s.mkdir(t, "/up/old/unwatched")
	must(t, os.Rename(s.full.Path("up"), s.full.Path("top")))
	s.mkdir(t, "/top/new/d")
	must(t, os.RemoveAll(s.full.Path("top/new")))
	w.expect(t, "move\t/up/old/\t/up/new/", "move\t/up/\t/top/", "create\t/top/new/d/", "delete\t/top/new/d/")
	w.expect(t, "delete\t/top/new/")
	w.expectEnd(t, "exit status 1", "dfs: the watched directory was removed")
}

func (s commandSite) testEnds(t *testing.T) {
	idle, closed, blocked := s.watchNew(t, "/ends"), s.watch(t, "/ends"), s.watch(t, "/ends")
	must(t, idle.Process.Signal(os.Interrupt))
	idle.expectEnd(t, "exit status 0", "watching /ends")

	must(t, closed.pipe.Close())
	room, err := unix.FcntlInt(blocked.pipe.Fd(), unix.F_SETPIPE_SZ, os.Getpagesize())
	must(t, err)
	for i := range room / 100 {
		s.mkdir(t, fmt.Sprintf("/ends/%0200d", i))
	}
	closed.expectEnd(t, "signal: broken pipe", "watching /ends")

	harness.Eventually(t, patience, "a full pipe", func() bool {
		unread, err := unix.IoctlGetInt(int(blocked.pipe.Fd()), unix.TIOCINQ)
		must(t, err)
		return room-unread < len("create\t/ends//\n")+200
	})
	must(t, blocked.Process.Signal(os.Interrupt))
	blocked.expectEnd(t, "exit status 0", "watching /ends")
}

// burst changes dir until stop is called. more waits for so many further changes.
func (s commandSite) burst(t *testing.T, dir string) (more func(int64), stop func()) {
	name := func(i int64) string { return fmt.Sprintf("%s/%0250d", dir, i) } // long names fill the buffers sooner
	must(t, os.WriteFile(s.full.Path(name(0)), nil, 0o644))
	var count atomic.Int64
	var isStopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for i := int64(0); !isStopped.Load(); i = count.Add(1) {
			if err := syscall.Rename(s.full.Path(name(i)), s.full.Path(name(i+1))); err != nil {
				t.Errorf("the writer: %v", err)
				return
			}
		}
	})
	stop = func() {
		isStopped.Store(true)
		running.Wait()
	}
	t.Cleanup(stop)
	return func(changes int64) {
		goal := count.Load() + changes
		harness.Eventually(t, patience, "the writer's progress", func() bool { return count.Load() >= goal })
	}, stop
}

// expectReports checks that a new change in dir is reported, after any earlier lines.
func (s commandSite) expectReports(t *testing.T, w *lineSource, dir string) {
	t.Helper()
	s.full.Sync() // the writer has found the leader
	for attempt := range 10 {
		marker := fmt.Sprint(dir, "/marker", attempt)
		s.mkdir(t, marker)
		lines := w.until(t, "create\t"+marker, "gap\t")
		last := lines[len(lines)-1]
		if strings.Contains(last, marker) {
			return
		}
		t.Log(last) // this gap may stand for the marker
	}
	t.Error("the gaps do not end")
}

func (s commandSite) testStoppedWatcher(t *testing.T) {
	stopped, killed := s.watchNew(t, "/slow"), s.watch(t, "/slow")
	more, stop := s.burst(t, "/slow")
	killed.until(t, "move")
	must(t, stopped.Process.Signal(syscall.SIGSTOP))
	must(t, killed.Process.Kill())
	for range 4 { // together they exceed the stream's window of 8 MiB
		more(5000)
	}
	stop()
	must(t, stopped.Process.Signal(syscall.SIGCONT))
	s.expectReports(t, stopped, "/slow")
}

func (s commandSite) testKilledWriter(t *testing.T) {
	w, writer := s.watchNew(t, "/crash"), s.Mount("--lease", "3s")
	f, err := os.Create(writer.Path("crash/half"))
	must(t, err)
	defer f.Close()
	_, err = io.WriteString(f, "half")
	must(t, err)
	w.expect(t, "create\t/crash/half", "modify\t/crash/half")
	writer.Kill()
	lines := strings.Join(w.until(t, "gap\t"), "\n")
	t.Log(lines)
	if strings.Contains(lines, "close-write") || !strings.Contains(lines, writer.Dir) {
		t.Error("want no close-write, and a gap that names the mount")
	}
	s.expectReports(t, w, "/crash")
}

func (s commandSite) testLostLeader(t *testing.T, signal syscall.Signal) {
	s.WaitReady()
	dir := "/" + unix.SignalName(signal)
	w, leader := s.watchNew(t, dir), s.WaitLeader().Process()
	more, stop := s.burst(t, dir)
	more(100)
	leader.Signal(signal)
	defer leader.Signal(syscall.SIGCONT)
	more(100)
	stop()
	lines := w.until(t, "gap\t")
	t.Log(lines[len(lines)-1])
	s.expectReports(t, w, dir)
}

// checkWatchRoles needs a cluster with TLS and accounts.
func checkWatchRoles(t *testing.T, c *harness.Cluster) {
	login := func(role string, flags ...string) string {
		dir := filepath.Join(t.TempDir(), "config")
		token := c.Run(append([]string{"token", "create", "--role", role}, flags...)...)
		c.Run("login", strings.TrimSpace(token), "--name", "watcher-"+role, "--config", dir)
		return dir
	}
	for _, config := range []string{login("client", "--uid", "0"), login("monitor"), login("share")} {
		expectRefusal(t, c, 1, "needs the role", "watch", "--config", config)
	}
	for i, config := range []string{login("mount"), c.Config, c.Nodes[0].Config} {
		w := startLineSource(t, "watching /", harness.Binary(t), "watch", "--config", config)
		dir := fmt.Sprint("/role", i)
		c.Run("mkdir", dir)
		w.until(t, "create\t"+dir+"/")
	}
}
