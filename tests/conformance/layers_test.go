package conformance

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// TestStackingCalls compares with a local file system what overlayfs and file servers need of a mount, and the
// set-group-id rule for users outside a file's group. It runs on both kinds of mount. Containers also
// need views with mapped ids.
func TestStackingCalls(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.Mounts)
	c := harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--allow-ids", "all"}})
	own := c.Mount()
	for kind, m := range map[string]*harness.Mount{"own": own, "thin": c.Mount("-o", "via,shared-mmap")} {
		t.Run(kind+"-handles", func(t *testing.T) { fileHandles(t, m) }) // first: a script's thread may keep the mount busy
		compare(t, m, kind+"-whiteouts", whiteouts)
		compare(t, m, kind+"-overlay", overlayUpper)
		compare(t, m, kind+"-setgid", setGroupIDOutsideGroup)
		m.Sync()
	}
	t.Run("idmap", func(t *testing.T) { idMappedViews(t, c, own) })
	c.Run("fsck", c.Addresses())
	c.CheckNoErrorLogged()
}

func whiteouts(s *script) {
	rename := func(from, to string, flags uint) {
		err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_WHITEOUT|flags)
		s.op(fmt.Sprintf("rename %s to %s with flags %d", from, to, flags), err)
		s.stat(from)
		s.stat(to)
	}
	for _, name := range []string{"a", "b", "c"} {
		s.file(name, name, 0o644)
	}
	s.op("mkdir", unix.Mkdir("d", 0o755))
	s.op("mkdir", unix.Mkdir("e", 0o755))
	rename("a", "new", 0)
	rename("b", "c", unix.RENAME_NOREPLACE)
	rename("b", "c", unix.RENAME_EXCHANGE)
	rename("b", "c", 0)
	rename("c", "d/c", unix.RENAME_NOREPLACE)
	rename("d", "e/d", 0)
	rename("missing", "x", 0)
	s.content("e/d/c")
	s.stat(".")
	s.as(1234, 1234, nil, func() {
		s.op("mknod of a whiteout", unix.Mknod("mine", unix.S_IFCHR, 0))
		rename("mine", "moved", 0)
	})
}

// overlayUpper mounts an overlay whose upper layer is in the working directory.
func overlayUpper(s *script) {
	for _, dir := range []string{"lower", "lower/dir", "upper", "work", "merged"} {
		s.op("mkdir "+dir, unix.Mkdir(dir, 0o755))
	}
	for _, name := range []string{"renamed", "removed", "changed", "dir/inner"} {
		s.file("lower/"+name, name, 0o644)
	}
	s.op("mount", unix.Mount("overlay", "merged", "overlay", 0, "lowerdir=lower,upperdir=upper,workdir=work"))
	s.op("rename", unix.Rename("merged/renamed", "merged/new"))
	s.op("unlink", unix.Unlink("merged/removed"))
	s.file("merged/changed", "anew", 0o644)
	s.op("remove the directory", os.RemoveAll("merged/dir"))
	s.op("make it again", unix.Mkdir("merged/dir", 0o755))
	for _, name := range []string{"renamed", "new", "removed", "changed", "dir/inner"} {
		s.content("merged/" + name)
		s.stat("upper/" + name)
	}
	s.op("umount", unix.Unmount("merged", 0))
}

func setGroupIDOutsideGroup(s *script) {
	const user, group = 1234, 4321
	through := func(flags int, change func(fd int) error) func() error {
		return func() error {
			fd := s.open("f", unix.O_RDWR|flags, 0)
			defer unix.Close(fd)
			return change(fd)
		}
	}
	s.file("source", "copied", 0o644)
	changes := []struct {
		name string
		do   func() error
	}{
		{"fallocate", through(0, func(fd int) error { return unix.Fallocate(fd, 0, 0, 9000) })},
		{"write", through(0, func(fd int) error { s.write(fd, "x"); return nil })},
		{"append", through(unix.O_APPEND, func(fd int) error { s.write(fd, "x"); return nil })},
		{"O_TRUNC", through(unix.O_TRUNC, func(int) error { return nil })},
		{"truncate", func() error { return unix.Truncate("f", 2) }},
		{"chgrp", func() error { return unix.Chown("f", -1, user) }},
		{"copy_file_range", through(0, func(fd int) error {
			source := s.open("source", unix.O_RDONLY, 0)
			defer unix.Close(source)
			_, err := unix.CopyFileRange(source, nil, fd, nil, 6, 0)
			return err
		})},
	}
	for _, groups := range [][]uint32{nil, {group}} {
		for _, change := range changes {
			s.file("f", "content", 0o600)
			s.op("chown", unix.Chown("f", user, group))
			s.op("chmod", unix.Chmod("f", 0o2666))
			s.as(user, user, groups, func() { s.op(change.name, change.do()) })
			var st unix.Stat_t
			s.op("stat", unix.Stat("f", &st))
			s.note("mode after %s with groups %v: %o", change.name, groups, st.Mode)
		}
	}
}

// fileHandles opens files by their handles on a kernel that has never seen the inodes.
func fileHandles(t *testing.T, m *harness.Mount) {
	top, err := os.MkdirTemp(m.Dir, "handles")
	expect.NoError(t, err)
	dir, file, gone := filepath.Join(top, "a", "b"), filepath.Join(top, "file"), filepath.Join(top, "gone")
	expect.NoError(t, os.MkdirAll(dir, 0o755))
	expect.NoError(t, os.WriteFile(file, []byte("content"), 0o644))
	expect.NoError(t, os.WriteFile(gone, nil, 0o644))
	handles := map[string]unix.FileHandle{}
	for _, path := range []string{dir, file, gone} {
		handles[path], _, err = unix.NameToHandleAt(unix.AT_FDCWD, path, 0)
		expect.NoError(t, err)
	}
	expect.NoError(t, os.Remove(gone))
	m.Unmount()
	m.Start()
	root, err := os.Open(m.Dir)
	expect.NoError(t, err)
	defer root.Close()
	open := func(h unix.FileHandle) (*os.File, error) {
		fd, err := unix.OpenByHandleAt(int(root.Fd()), h, unix.O_RDONLY|unix.O_CLOEXEC)
		return os.NewFile(uintptr(fd), "by handle"), err
	}

	if _, err := open(handles[gone]); errno(err) != "ESTALE" {
		t.Errorf("the handle of a removed file: %v", err)
	}
	for _, ino := range []uint64{0, 2, 1 << 20, 1 << 50, 1 << 63, 1<<64 - 1} {
		raw := binary.NativeEndian.AppendUint32(nil, uint32(ino>>32))
		raw = binary.NativeEndian.AppendUint32(raw, uint32(ino))
		raw = binary.NativeEndian.AppendUint32(raw, 1) // the generation
		known := handles[file]
		if _, err := open(unix.NewFileHandle(known.Type(), raw)); errno(err) != "ESTALE" {
			t.Errorf("a handle of inode %d, which never existed: %v", ino, err)
		}
	}
	f, err := open(handles[file])
	expect.NoError(t, err)
	defer f.Close()
	if got, err := io.ReadAll(f); err != nil || string(got) != "content" {
		t.Errorf("the file holds %q, %v", got, err)
	}
	d, err := open(handles[dir])
	expect.NoError(t, err)
	defer d.Close()
	if got, err := os.Readlink(fmt.Sprint("/proc/self/fd/", d.Fd())); err != nil || got != dir {
		t.Errorf("the directory is at %q (%v), want %q", got, err, dir)
	}
	if said := harness.Tail(m.Log, 100); strings.Contains(said, "session with the cluster was ended") {
		t.Errorf("a handle ended the session:\n%s", said)
	}
}
