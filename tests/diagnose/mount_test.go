package diagnose

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

func TestMain(m *testing.M) { harness.Main(m) }

const patience = time.Minute

var must = expect.NoError

func wantMatches(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			t.Errorf("no %s in:\n%s", pattern, text)
		}
	}
}

func TestMountFiles(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--allow-ids", "all"}})
	for kind, flags := range map[string][]string{"full": nil, "thin": {"-o", "via"}} {
		m := c.Mount(flags...)
		must(t, os.Mkdir(m.Path(kind), 0o755))
		t.Run(kind+"/stats", func(t *testing.T) { countWrites(t, m, kind) })
		t.Run(kind+"/permissions", func(t *testing.T) { refuseOthers(t, m) })
		t.Run(kind+"/signal", func(t *testing.T) { interruptRead(t, m) })
		t.Run(kind+"/accesslog until the unmount", func(t *testing.T) { followLog(t, m, kind) })
	}
	t.Run("top", func(t *testing.T) { watchContention(t, c) })
}

func readStats(t *testing.T, m *harness.Mount) map[string]float64 {
	text, err := os.ReadFile(m.Path(".dfs", "stats"))
	must(t, err)
	values := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[name], err = strconv.ParseFloat(value, 64)
		must(t, err)
	}
	return values
}

func countWrites(t *testing.T, m *harness.Mount, dir string) {
	before := readStats(t, m)
	must(t, os.WriteFile(m.Path(dir, "counted"), make([]byte, 12345), 0o644))
	if err := syscall.Rmdir(m.Path(dir)); !errors.Is(err, syscall.ENOTEMPTY) {
		t.Fatalf("rmdir: %v", err)
	}
	after := readStats(t, m)
	for name, want := range map[string]float64{"written_bytes": 12345, "create_total": 1, "rmdir_errors": 1, "lookup_errors": 0} {
		if got := after[name] - before[name]; got != want {
			t.Errorf("%s rose by %v, want %v", name, got, want)
		}
	}
	if after["create_seconds"] <= 0 || after["read_bytes"] <= before["read_bytes"] {
		t.Errorf("no latency or no bytes read in %v", after)
	}
}

func refuseOthers(t *testing.T, m *harness.Mount) {
	for name, allowed := range map[string]bool{"stats": true, "accesslog": false} {
		dir, err := os.Open(m.Path(".dfs")) // the user may not enter the test's directory
		must(t, err)
		cmd := exec.Command("head", "-c0", "/proc/self/fd/3/"+name)
		cmd.ExtraFiles = []*os.File{dir}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1234, Gid: 1234}}
		if out, err := cmd.CombinedOutput(); (err == nil) != allowed {
			t.Errorf("a user opens %s: %v %s", name, err, out)
		}
		must(t, dir.Close())
		if err := os.WriteFile(m.Path(".dfs", name), nil, 0); !errors.Is(err, syscall.EROFS) {
			t.Errorf("writing %s: %v", name, err)
		}
	}
}

// interruptRead blocks a program that handles its signal, so the signal does not kill it.
func interruptRead(t *testing.T, m *harness.Mount) {
	const program = `import os, signal, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
signal.signal(signal.SIGALRM, lambda *_: os._exit(7))
signal.setitimer(signal.ITIMER_REAL, 0.3)
while os.read(fd, 4096): pass`
	p := harness.StartProcess(t, filepath.Join(t.TempDir(), "out"), "python3", "-c", program, m.Path(".dfs", "accesslog"))
	defer p.Kill()
	if !p.Wait(patience) || p.ExitCode() != 7 {
		t.Error("the signal did not interrupt the read")
	}
}

func followLog(t *testing.T, m *harness.Mount, dir string) {
	out := filepath.Join(t.TempDir(), "out")
	cat := harness.StartProcess(t, out, "cat", m.Path(".dfs", "accesslog"))
	defer cat.Kill()
	shows := func(word string) bool { return strings.Contains(harness.Tail(out, 1000), word) }
	harness.Eventually(t, patience, "the reader follows the log", func() bool {
		must(t, syscall.Statfs(m.Dir, new(syscall.Statfs_t)))
		return shows("statfs")
	})
	odd := m.Path(dir, "a\x1b[2J\nb")
	must(t, os.WriteFile(odd, []byte("content"), 0o600))
	must(t, syscall.Setxattr(odd, "user.k", []byte("value"), 0))
	must(t, os.Rename(odd, m.Path(dir, "new")))
	must(t, os.Symlink("new", m.Path(dir, "link")))
	must(t, os.Mkdir(m.Path(dir, "last"), 0o700))
	harness.Eventually(t, patience, "the log shows the mkdir", func() bool { return shows("mkdir") })
	wantMatches(t, harness.Tail(out, 1000),
		`^\d{4}-\S+Z uid=0 gid=0 pid=\d+ create ino=\d+ "a\\x1b\[2J\\nb" flags=\d+ mode=0100600 = ino=\d+ <\d+\.\d{6}>$`,
		`lookup ino=\d+ "last" = ENOENT`, `write ino=\d+ offset=0 size=7 = 7 `, `setxattr ino=\d+ "user.k" = OK`,
		`rename ino=\d+ "a\S+b" "new" to_dir=\d+ = OK`, `symlink ino=\d+ "link" "new" = ino`, `mkdir ino=\d+ "last" mode=0700`)
	if shows(" read ") {
		t.Error("the log shows its own reads")
	}
	m.Unmount()
	if !cat.Wait(patience) || cat.ExitCode() != 0 {
		t.Error("the unmount did not end the reader")
	}
}

func watchContention(t *testing.T, c *harness.Cluster) {
	mounts := []*harness.Mount{c.Mount(), c.Mount()}
	stop, stopped := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for i := 0; err == nil; i++ {
			select {
			case <-stop:
				stopped <- nil
				return
			case <-time.After(10 * time.Millisecond):
				err = os.WriteFile(mounts[i%2].Path("shared"), []byte("text"), 0o644)
			}
		}
		<-stop
		stopped <- err
	}()
	defer func() { close(stop); must(t, <-stopped) }()
	busy := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(mounts[0].Dir) + ` +\d+ B +[1-9]\d* B +[1-9].*\d  /shared\n`)
	harness.Eventually(t, patience, "top shows the writes and the file", func() bool {
		return busy.MatchString(c.Run("top", "--interval", "1s"))
	})
}
