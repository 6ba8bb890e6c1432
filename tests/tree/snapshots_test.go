package tree

import (
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
	"dfs/tests/harness"
)

// large is the content of a file that has blocks of its own.
var large = strings.Repeat("0123456789abcdef", 100_000)

func TestSnapshotTree(t *testing.T) {
	c := startCluster(t)
	writer := c.Mount()
	must(t, os.Mkdir(writer.Path("dir"), 0o755))
	write(t, writer.Path("dir", "large"), large)
	write(t, writer.Path("dir", "private"), "secret")
	must(t, os.Chmod(writer.Path("dir", "private"), 0o600))
	must(t, unix.Setxattr(writer.Path("dir", "large"), "user.k", []byte("v"), 0))
	must(t, os.Symlink("large", writer.Path("dir", "link")))
	c.Run("snapshot", "create", "old")
	write(t, writer.Path("dir", "large"), "new")
	must(t, os.Chmod(writer.Path("dir", "private"), 0o644))

	for kind, flags := range kinds {
		m := c.Mount(flags...)
		t.Run(kind+"/read", func(t *testing.T) { readSnapshot(t, m) })
		t.Run(kind+"/change", func(t *testing.T) { changeSnapshot(t, m) })
		t.Run(kind+"/undelete", func(t *testing.T) { undelete(t, m) })
		t.Run(kind+"/remove", func(t *testing.T) { removeSnapshot(t, c, m) })
		t.Run(kind+"/real name", func(t *testing.T) { makeRealName(t, m, writer) })
		t.Run(kind+"/subdirectory and name", func(t *testing.T) {
			sub := c.Mount(append(flags, "-o", "subdir=/dir,tree-name=.snap")...)
			wantNames(t, sub.Path(".snap/snapshots/old"), "large", "link", "private")
			_, err := os.Stat(sub.Path(".dfs"))
			wantError(t, ".dfs", err, os.ErrNotExist)
		})
	}
	t.Run("library", func(t *testing.T) { readWithLibrary(t, c) })
}

func inode(t *testing.T, stat func(string) (os.FileInfo, error), path string) uint64 {
	t.Helper()
	info, err := stat(path)
	must(t, err)
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		t.Fatalf("%s has no inode number", path)
	}
	return st.Ino
}

func readSnapshot(t *testing.T, m *harness.Mount) {
	old := m.Path(".dfs/snapshots/old/dir")
	wantNames(t, m.Dir, "dir")
	wantNames(t, m.Path(".dfs"), "accesslog", "by-time", "snapshots", "stats")
	wantNames(t, m.Path(".dfs/snapshots"), "old")
	wantContent(t, m.Path("dir/large"), "new")
	wantContent(t, old+"/link", large)
	if inode(t, os.Stat, old+"/large") == inode(t, os.Stat, m.Path("dir/large")) {
		t.Error("the old and the live file have the same st_ino")
	}
	for dir, permitted := range map[string]bool{m.Path("dir"): true, old: false} {
		// The user may not search the directories above the mount point, so the shell starts inside.
		cmd := exec.Command("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "cat", "private")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); (err == nil) != permitted {
			t.Errorf("another user reads %s/private: %v: %s", dir, err, out)
		}
	}
}

func changeSnapshot(t *testing.T, m *harness.Mount) {
	old := m.Path(".dfs/snapshots/old/dir")
	for what, err := range map[string]error{
		"write":      os.WriteFile(old+"/large", nil, 0o644),
		"create":     os.WriteFile(old+"/new", nil, 0o644),
		"truncate":   os.Truncate(old+"/large", 0),
		"chmod":      os.Chmod(old, 0o777),
		"unlink":     unix.Unlink(old + "/large"),
		"setxattr":   unix.Setxattr(old+"/large", "user.k", nil, 0),
		"rename out": os.Rename(old+"/large", m.Path("out")),
		"rename in":  os.Rename(m.Path("dir/large"), old+"/in"),
		"link in":    os.Link(m.Path("dir/large"), old+"/in"),
		"mkdir":      os.Mkdir(m.Path(".dfs/snapshots/new"), 0o755),
		"rmdir":      unix.Rmdir(m.Path(".dfs/snapshots/old")),
	} {
		wantError(t, what, err, syscall.EROFS)
	}
	wantError(t, "link out", os.Link(old+"/large", m.Path("out")), syscall.EXDEV)
}

func undelete(t *testing.T, m *harness.Mount) {
	if out, err := exec.Command("cp", "-a", m.Path(".dfs/snapshots/old/dir"), m.Dir).CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("cp -a: %v: %s", err, out)
	}
	wantContent(t, m.Path("dir/link"), large)
	write(t, m.Path("dir/large"), "new")
	must(t, os.Chmod(m.Path("dir/private"), 0o644))
}

// removeSnapshot also shows that a snapshot is visible at once, even if its name was missing or another snapshot's.
func removeSnapshot(t *testing.T, c *harness.Cluster, m *harness.Mount) {
	path := m.Path(".dfs/snapshots/brief/f")
	for _, content := range []string{"first", "again"} {
		_, err := os.Stat(path)
		wantError(t, "before the snapshot", err, os.ErrNotExist)
		write(t, m.Path("f"), content)
		c.Run("snapshot", "create", "brief")
		wantContent(t, path, content)
		f, err := os.Open(path)
		must(t, err)
		_, err = io.ReadAll(f)
		must(t, err)
		c.Run("snapshot", "rm", "brief")
		harness.Eventually(t, time.Minute, "the end of reads", func() bool {
			_, err = f.ReadAt(make([]byte, 1), 0)
			return err != nil
		})
		wantError(t, "a read after the removal", err, syscall.ESTALE)
		must(t, f.Close())
	}
	must(t, os.Remove(m.Path("f")))
}

func makeRealName(t *testing.T, m, other *harness.Mount) {
	name := m.Path(".dfs")
	for what, create := range map[string]func() error{
		"mkdir":   func() error { return os.Mkdir(name, 0o755) },
		"create":  func() error { return os.WriteFile(name, nil, 0o644) },
		"symlink": func() error { return os.Symlink("nowhere", name) },
		"link":    func() error { return os.Link(m.Path("dir/large"), name) },
		"rename": func() error {
			write(t, m.Path("f"), "")
			return unix.Rename(m.Path("f"), name)
		},
		"another mount": func() error { return os.Mkdir(other.Path(".dfs"), 0o755) },
	} {
		wantNames(t, name, "accesslog", "by-time", "snapshots", "stats")
		if err := create(); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		wantNames(t, m.Dir, ".dfs", "dir")
		if _, err := os.Stat(name + "/snapshots"); err == nil {
			t.Errorf("%s: the virtual tree wins", what)
		}
		must(t, os.Remove(other.Path(".dfs")))
	}
}

func readWithLibrary(t *testing.T, c *harness.Cluster) {
	const old = "/.dfs/snapshots/old/dir"
	client, err := posixclient.Dial(t.Context(), []string{c.Addresses()}, posixclient.Options{})
	must(t, err)
	defer func() { must(t, client.Close()) }()

	if got, err := client.ReadFile(old + "/link"); string(got) != large {
		t.Errorf("read %d bytes, %v", len(got), err)
	}
	if got, err := client.ReadFile(old + "/../../../../dir/large"); string(got) != "new" {
		t.Errorf("the way back to the live file gives %.20q, %v", got, err)
	}
	if got, err := client.Getxattr(old+"/large", "user.k"); string(got) != "v" {
		t.Errorf("the extended attribute is %q, %v", got, err)
	}
	for dir, want := range map[string][]string{"/": {"dir"}, "/.dfs": {"by-time", "snapshots"}, "/.dfs/snapshots": {"old"}} {
		if list, err := client.ReadDir(dir); !slices.EqualFunc(list, want, isDirNamed) {
			t.Errorf("%s lists %v, %v", dir, list, err)
		}
	}
	if inode(t, client.Stat, old+"/large") == inode(t, client.Stat, "/dir/large") {
		t.Error("the old and the live file have the same st_ino")
	}
	_, opened := client.Open(old+"/large", os.O_RDWR, 0)
	for what, err := range map[string]error{
		"open": opened, "write": client.WriteFile(old+"/large", nil, 0o644), "chmod": client.Chmod(old, 0o777),
		"remove": client.RemoveAll(old), "mkdir -p": client.MkdirAll(old+"/x/y", 0o755), "setxattr": client.Setxattr(old, "user.k", nil, 0),
	} {
		wantError(t, what, err, syscall.EROFS)
	}
	wantError(t, "link out", client.Link(old+"/large", "/out"), syscall.EXDEV)
	must(t, client.Mkdir("/.dfs", 0o755))
	_, err = client.Stat(old)
	wantError(t, "behind a real .dfs", err, os.ErrNotExist)
}
