package tree

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// private is a cluster of one node with TLS. A machine is a configuration directory.
type private struct {
	*testcluster.Cluster
	t    *testing.T
	node string // the node's machine
}

func startPrivate(t *testing.T) private {
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	must(t, os.Symlink(harness.Binary(t), filepath.Join(c.Dir, "mount.dfs")))
	return private{c, t, c.Nodes[0].Config}
}

// on runs a program with the configuration of a machine, and returns its standard output.
func (p private) on(machine, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = p.Dir, append(os.Environ(), "DFS_CONFIG="+machine)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %q: %w: %s", program, args, err, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (p private) dfs(machine string, args ...string) {
	p.t.Helper()
	_, err := p.on(machine, harness.Binary(p.t), args...)
	must(p.t, err)
}

// mount calls the helper as mount(8) does for the line "SOURCE DIR dfs config=MACHINE" of fstab.
func (p private) mount(machine, source string) (dir string, err error) {
	dir = machine + "-mnt"
	must(p.t, os.MkdirAll(dir, 0o755))
	options := "rw,_netdev,config=" + machine + ",log=" + dir + ".log"
	if _, err = p.on(p.Dir+"/no such machine", p.Dir+"/mount.dfs", source, dir, "-o", options); err == nil {
		p.t.Cleanup(func() { p.dfs(machine, "umount", "--lazy", dir) })
	}
	return dir, err
}

func TestCertificates(t *testing.T) {
	tier.Long(t)
	p := startPrivate(t)
	whole, err := p.mount(p.node, "none")
	must(t, err)
	write(t, whole+"/secret", "secret")
	p.Do(t, "snapshot", "create", "before")
	must(t, os.MkdirAll(whole+"/users/ann/dir", 0o755))
	must(t, os.Chown(whole+"/users/ann", 1000, 100))
	write(t, whole+"/users/ann/dir/f", "old")
	p.Do(t, "snapshot", "create", "after")
	limits := []string{"--role", "client", "--uid", "1000", "--gid", "100", "--subtree", "/users/ann"}
	ann := p.Login(t, "ann", limits...)

	t.Run("read-only subdirectory", func(t *testing.T) {
		dir, err := p.mount(p.Login(t, "reader", append(limits, "--read-only")...), "none:/dir")
		must(t, err)
		wantContent(t, dir+"/f", "old")
		wantContent(t, dir+"/.dfs/snapshots/after/f", "old")
		wantError(t, "a write", os.WriteFile(dir+"/g", nil, 0o644), syscall.EROFS)
	})
	t.Run("subtree", func(t *testing.T) {
		dir, err := p.mount(ann, "none")
		must(t, err)
		useSubtree(t, dir, whole)
	})
	t.Run("refusals", func(t *testing.T) {
		lost := p.Login(t, "lost", "--role", "client", "--uid", "1000", "--gid", "100", "--subtree", "/missing")
		monitor := p.Login(t, "monitor", "--role", "monitor")
		for machine, message := range map[string]string{lost: `"/missing", which is not a directory`, monitor: "no access to files"} {
			if _, err := p.mount(machine, "none"); err == nil || !strings.Contains(err.Error(), message) {
				t.Errorf("%s: %v", machine, err)
			}
		}
	})
	t.Run("outside program", func(t *testing.T) {
		out, err := p.on(ann, buildOutside(t))
		must(t, err)
		wantContent(t, whole+"/users/ann/hello.txt", out)
	})
}

func useSubtree(t *testing.T, dir, whole string) {
	wantNames(t, dir, "dir")
	wantNames(t, dir+"/.dfs/snapshots", "after")
	wantNames(t, dir+"/.dfs/snapshots/after", "dir")
	wantContent(t, dir+"/.dfs/snapshots/after/dir/f", "old")
	wantError(t, "a write to root's file", os.WriteFile(dir+"/dir/f", nil, 0o644), os.ErrPermission)

	f, err := os.Create(dir + "/mine")
	must(t, err)
	defer func() { must(t, f.Close()) }()
	var st syscall.Stat_t
	must(t, syscall.Stat(whole+"/users/ann/mine", &st))
	if st.Uid != 1000 || st.Gid != 100 {
		t.Errorf("the client's file belongs to %d:%d", st.Uid, st.Gid)
	}
	must(t, os.Link(dir+"/mine", dir+"/twin"))
	must(t, os.Remove(dir+"/twin"))
	must(t, os.Remove(dir+"/mine"))
	must(t, f.Truncate(5))

	inside, err := os.OpenRoot(dir + "/dir")
	must(t, err)
	defer func() { must(t, inside.Close()) }()
	must(t, os.Rename(whole+"/users/ann/dir", whole+"/taken"))
	_, err = inside.ReadFile("f")
	wantError(t, "a file in a directory that was moved out", err, syscall.ESTALE)
}

// buildOutside follows docs/reference/library.md in a new module, and returns the program.
func buildOutside(t *testing.T) string {
	clone, err := filepath.Abs("../..")
	must(t, err)
	page := expect.ReadFile(t, clone+"/docs/reference/library.md")
	edits := regexp.MustCompile(`(?m)^    go (mod edit .*)$`).FindAllStringSubmatch(page, -1)
	program := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(page)
	if len(edits) != 2 || program == nil {
		t.Fatalf("the page has %d lines with go mod edit, and the program %q", len(edits), program)
	}
	dir := t.TempDir()
	write(t, dir+"/main.go", program[1])
	must(t, harness.CopyFile(clone+"/go.sum", dir+"/go.sum")) // with it, and with -mod=mod for go mod tidy, no network is needed
	for _, line := range []string{"mod init example.com/outside", edits[0][1], edits[1][1], "build -mod=mod -o outside"} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.Replace(args[i], "/path/to/clone", clone, 1)
		}
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOPROXY=off", "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", line, err, out)
		}
	}
	return dir + "/outside"
}
