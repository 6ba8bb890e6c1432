package command

import (
	"bytes"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

func (c *copying) lstat(path string) (st unix.Stat_t) {
	c.t.Helper()
	c.must(unix.Lstat(path, &st))
	return st
}

// everyWay copies LOCAL/tree into the cluster, within it and back, and returns where the three copies are.
func (c *copying) everyWay(flags string) []string {
	c.t.Helper()
	c.cp(flags+" LOCAL/tree dfs:/in", 0, "^$")
	c.cp(flags+" dfs:/in dfs:/within", 0, "^$")
	c.cp(flags+" dfs:/within LOCAL/back", 0, "^$")
	return []string{c.mnt + "/in", c.mnt + "/within", c.local + "/back"}
}

func TestCopyKeepsHolesAndDirectoryModes(t *testing.T) {
	c := newCopying(t)
	tree := c.local + "/tree"
	c.must(os.MkdirAll(tree+"/closed", 0o755))
	files := map[string][]int64{"closed/hole": nil, "ends": {0, 100<<20 - 4}, "middle": {50<<20 + 1}}
	for name, offsets := range files {
		f, err := os.Create(tree + "/" + name)
		c.must(err)
		c.must(f.Truncate(100 << 20))
		for _, at := range offsets {
			_, err := f.WriteAt([]byte("data"), at)
			c.must(err)
		}
		c.must(f.Close())
	}
	c.must(os.Chmod(tree+"/closed", 0o555))
	for _, root := range c.everyWay("-r") {
		if mode := c.lstat(root+"/closed").Mode & 0o7777; mode != 0o555 {
			t.Errorf("%s/closed has the mode %o", root, mode)
		}
		for name := range files {
			if st := c.lstat(root + "/" + name); st.Size != 100<<20 || st.Blocks*512 > 1<<20 {
				t.Errorf("%s/%s has %d bytes in %d blocks", root, name, st.Size, st.Blocks)
			}
		}
	}
	want(t, "diff", run(t, "", nil, "diff", "-r", tree, c.local+"/back"), 0, "^$")

	// A pipe takes no holes, and a file in sysfs only looks sparse.
	c.must(os.Truncate(c.mnt+"/in/ends", 1<<20))
	c.cp("dfs:/in/ends /dev/stdout", 0, "^data\x00+$")
	online, err := os.ReadFile("/sys/devices/system/cpu/online")
	c.must(err)
	c.cp("/sys/devices/system/cpu/online dfs:/", 0, "^$")
	c.holds(c.mnt+"/online", string(online))
}

func TestCopyArchive(t *testing.T) {
	c := newCopying(t)
	tree := c.local + "/tree"
	c.makeTree(tree)
	c.must(os.Link(tree+"/a", tree+"/sub/twin"))
	c.must(unix.Setxattr(tree+"/a", "user.note", []byte("kept"), 0))
	// user::rw- user:7:r-- group::--- mask::r-- other::---
	acl := []byte("\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x07\x00\x00\x00" +
		"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff")
	c.must(unix.Setxattr(tree+"/sub/z", "system.posix_acl_access", acl, 0))
	names := []string{"a", "dangling", "fifo", "null", "sub/z", "sub/empty", "sub", "."}
	for i, name := range names {
		c.must(os.Lchown(tree+"/"+name, 100+i, 200+i))
		when := unix.NsecToTimespec(time.Date(2001, 2, 3+i, 0, 0, 0, 456, time.UTC).UnixNano())
		c.must(unix.UtimesNanoAt(unix.AT_FDCWD, tree+"/"+name, []unix.Timespec{when, when}, unix.AT_SYMLINK_NOFOLLOW))
	}
	c.must(syscall.Chmod(tree+"/a", 0o6777))
	c.must(syscall.Chmod(tree+"/sub", 0o3555))
	xattr := func(path, name string) []byte {
		buf := make([]byte, 100)
		if n, err := unix.Getxattr(path, name, buf); err == nil {
			return buf[:n]
		}
		return nil
	}
	same := func(copied, original string) {
		t.Helper()
		if a, b := c.lstat(copied), c.lstat(original); a.Mode != b.Mode || a.Uid != b.Uid || a.Gid != b.Gid || a.Mtim != b.Mtim {
			t.Errorf("%s: %+v, want %+v", copied, a, b)
		}
	}
	for _, root := range c.everyWay("-a") {
		for _, name := range names {
			same(root+"/"+name, tree+"/"+name)
		}
		if c.lstat(root+"/a").Ino != c.lstat(root+"/sub/twin").Ino {
			t.Errorf("%s: the hard link became a file of its own", root)
		}
		if string(xattr(root+"/a", "user.note")) != "kept" || !bytes.Equal(xattr(root+"/sub/z", "system.posix_acl_access"), acl) {
			t.Errorf("%s: an extended attribute or the ACL is lost", root)
		}
	}
	c.cp("-a LOCAL/tree/. dfs:/in", 0, "^$") // over the first copy

	// -p goes through symlinks, keeps no other extended attribute than ACLs, and leaves a device alone.
	c.must(os.Symlink("tree/a", c.local+"/link"))
	c.cp("-p LOCAL/link dfs:/p", 0, "^$")
	same(c.mnt+"/p", tree+"/a")
	if value := xattr(c.mnt+"/p", "user.note"); value != nil {
		t.Errorf("-p copied the attribute %q", value)
	}
	c.cp("-p dfs:/p LOCAL/back/null", 0, "^$")
	if st := c.lstat(c.local + "/back/null"); st.Mode != c.lstat(tree+"/null").Mode {
		t.Errorf("the device has the mode %o", st.Mode)
	}
}

// A user who may not give files away gets the copy without its set-id bits, and can still fill a read-only directory.
func TestCopyArchiveAsUser(t *testing.T) {
	c := newCopying(t)
	c.must(os.MkdirAll(c.mnt+"/tree/closed", 0o555))
	c.must(os.WriteFile(c.mnt+"/tree/closed/tool", []byte("x"), 0o755))
	c.must(syscall.Chmod(c.mnt+"/tree/closed/tool", 0o6555))
	c.must(os.Chmod(c.mnt, 0o777))
	for _, flag := range []string{"-a", "-R"} {
		args := "--reuid 1000 --regid 1000 --clear-groups " + harness.Binary(t) + " cp -c " + c.cluster.Addresses()
		want(t, flag, run(t, "", nil, "setpriv", append(strings.Fields(args), flag, "dfs:/tree", "dfs:/copy"+flag)...), 0, "^$")
		for _, name := range []string{"/closed", "/closed/tool"} {
			if st := c.lstat(c.mnt + "/copy" + flag + name); st.Mode&0o7777 != 0o555 || st.Uid != 1000 {
				t.Errorf("%s %s: mode %o, owner %d", flag, name, st.Mode, st.Uid)
			}
		}
	}
}

func TestCopySeveralSources(t *testing.T) {
	c := newCopying(t)
	c.makeTree(c.local + "/tree")
	c.must(os.Mkdir(c.mnt+"/to", 0o755))
	c.must(os.WriteFile(c.mnt+"/a", []byte("other"), 0o644))
	c.cp("LOCAL/tree/a LOCAL/missing dfs:/a LOCAL/tree/sub/z dfs:/to", 1,
		"missing: no such file.*/a is not copied: it would replace /to/a.*2 files or directories of the 4 sources")
	c.holds(c.mnt+"/to/a", "first")
	c.holds(c.mnt+"/to/z", "last")
	c.cp("dfs:/to/a dfs:/to/z dfs:/a", 1, "/a is not a directory; with several sources")
	c.holds(c.mnt+"/a", "other")
	c.cp("-r dfs:/a dfs:/to LOCAL", 0, "^$")
	c.holds(c.local+"/a", "other")
	c.holds(c.local+"/to/z", "last")
}
