package recipes

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/targettest"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

const (
	mountPoint = "/mnt/dfs" // as in the example files
	largeFile  = 24 << 20
	patience   = time.Minute
)

var (
	must  = expect.NoError
	read  = expect.ReadFile
	write = expect.WriteFile
)

// site is a TLS cluster with a mount for the servers at mountPoint, and another mount.
type site struct {
	*testcluster.Cluster
	served, other *harness.Mount
}

// client is a real client of a share. Names are relative to the share.
type client interface {
	read(name string) (string, error)
	list() (string, error)
	upload(local, name string) error
}

func TestRecipes(t *testing.T) {
	tier.Long(t)
	s := site{Cluster: testcluster.Start(t, testcluster.Options{NoPool: true})}
	cover(t, "/mnt", "/run")
	s.other, s.served = s.Mount(), s.mountAt(t, mountPoint)
	mkdir(t, s.other.Dir) // so that no permission stops an upload that leaves the share
	mkdir(t, s.path(""))
	t.Run("Samba", s.testSamba)
	t.Run("NFS", s.testNFS)
	t.Run("S3", s.testS3)
	t.Run("container", s.testContainer)
}

func (s site) mountAt(t *testing.T, dir string, flags ...string) *harness.Mount {
	mkdir(t, dir)
	m := s.Mount(flags...)
	m.Unmount()
	m.Dir = dir
	m.Start()
	return m
}

// path returns where the other mount has a file of the share.
func (s site) path(name string) string { return s.other.Path("shared", name) }

func mkdir(t *testing.T, dir string) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o777))
	must(t, os.Chmod(dir, 0o777))
}

// cover hides the machine's directories behind empty ones.
func cover(t *testing.T, dirs ...string) {
	for _, dir := range dirs {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "mode=755"); err != nil {
			t.Fatalf("covering %s: %v; scripts/setup.sh test installs the servers", dir, err)
		}
	}
}

// example copies a shipped file to its place in /etc.
func example(t *testing.T, path string) {
	cover(t, filepath.Dir(path))
	write(t, path, read(t, "../../packaging/examples/"+filepath.Base(path)))
}

// run returns a command's standard output.
func run(input, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %q: %w: %.500s%s", program, args, err, out, &stderr)
	}
	return string(out), err
}

// serve runs a server until the end of the test, and waits for its port.
func serve(t *testing.T, port, program string, args ...string) *harness.Process {
	log := filepath.Join(t.TempDir(), "log")
	p := harness.StartProcess(t, log, targettest.Program(t, program), args...)
	t.Cleanup(func() {
		if !p.Exited() {
			_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // with its children
			p.Wait(patience)
		}
		if tier.Unsuccessful(t) {
			t.Logf("%s:\n%s", program, harness.Tail(log, 30))
		}
	})
	harness.Eventually(t, patience, "the port of "+program, func() bool {
		if p.Exited() {
			t.Fatalf("%s has ended", program)
		}
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && c.Close() == nil
	})
	return p
}

func wantRead(t *testing.T, c client, name, want string) {
	t.Helper()
	if got, err := c.read(name); err != nil || got != want {
		t.Errorf("%s has %q, %v; want %q", name, got, err, want)
	}
}

// readsAtOnce changes a file on the other mount in several ways, and reads the file after each change.
func (s site) readsAtOnce(t *testing.T, c client) {
	wantListed := func(want bool) {
		t.Helper()
		if got, err := c.list(); err != nil || strings.Contains(got, "fresh") != want {
			t.Errorf("the file exists: %v, but the listing is %q, %v", want, got, err)
		}
	}
	wantListed(false)
	for _, content := range []string{"first", "other", "a longer text", "cut"} {
		write(t, s.path("fresh"), content)
		wantRead(t, c, "fresh", content)
	}
	wantListed(true)
	write(t, s.path("next"), "replaced")
	must(t, os.Rename(s.path("next"), s.path("fresh")))
	wantRead(t, c, "fresh", "replaced")
	must(t, os.Remove(s.path("fresh")))
	wantListed(false)
}

// confines checks that only links within the share can be read.
func (s site) confines(t *testing.T, c client) {
	write(t, s.other.Path("outside"), "private")
	write(t, "/mnt/outside", "private")
	write(t, s.path("inside"), "public")
	for name, target := range map[string]string{
		"in": "inside", "up": "..", "relative": "../outside", "absolute": mountPoint + "/outside", "host": "/mnt/outside",
	} {
		must(t, os.Symlink(target, s.path(name)))
		t.Cleanup(func() { must(t, os.Remove(s.path(name))) })
	}
	wantRead(t, c, "in", "public")
	for _, name := range []string{"up/outside", "relative", "absolute", "host", "../outside"} {
		if got, err := c.read(name); err == nil || strings.Contains(got, "private") {
			t.Errorf("%s leads out of the share: %q, %v", name, got, err)
		}
	}
	_ = c.upload("/mnt/outside", "up/planted") // a client may resolve the link to the share's root
	if _, err := os.Stat(s.other.Path("planted")); !os.IsNotExist(err) {
		t.Errorf("an upload has left the share: %v", err)
	}
}

// uploadsThroughFailover uploads a tree to dir, and kills the leader once the largest file has appeared.
func (s site) uploadsThroughFailover(t *testing.T, c client, dir string, sizeMax int64) {
	local, leader := t.TempDir(), s.WaitLeader()
	var names []string
	for i, size := range []int64{0, 1, 3000, largeFile, 4097, 1<<20 + 1, 70000, 100} {
		name := fmt.Sprintf("d%d/file-é%d", i%3, i)
		mkdir(t, filepath.Dir(local+"/"+name))
		mkdir(t, filepath.Dir(s.path(dir+"/"+name))) // libnfs-utils cannot make directories
		harness.WriteRandom(t, local+"/"+name, name, 1, min(size, sizeMax))
		names = append(names, name)
	}
	for i, name := range names {
		done := make(chan error, 1)
		go func() { done <- c.upload(local+"/"+name, dir+"/"+name) }()
		if i == 3 {
			harness.Eventually(t, patience, "the start of the upload", func() bool {
				_, err := os.Stat(s.served.Path("shared", dir, name))
				return err == nil || len(done) > 0
			})
			leader.Kill()
			defer s.WaitReady()
			defer leader.Start()
		}
		must(t, <-done)
	}
	harness.SameTree(t, "the upload", harness.Hashes(t, local), harness.Hashes(t, s.path(dir)))
}
