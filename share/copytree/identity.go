package copytree

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// fileID identifies a file on either side of a copy.
type fileID struct {
	fs       FS
	dev, ino uint64
	ctime    syscall.Timespec
}

func idOf(p Path, info os.FileInfo) fileID {
	st := statOf(info)
	return fileID{p.FS.side(), st.Dev, st.Ino, st.Ctim}
}

// same reports whether a and b are one file. This machine may have the cluster mounted, and device numbers do not show
// that. So between the two sides, an equal inode number and an equal ctime in nanoseconds count as the same file.
func (a fileID) same(b fileID) bool {
	if a.fs == b.fs {
		return a.dev == b.dev && a.ino == b.ino
	}
	return a.ino == b.ino && a.ctime == b.ctime
}

func errSameFile(from, to Path) error { return fmt.Errorf("%s and %s are the same file", from, to) }

// parentName removes the last component from name.
func parentName(name string) string {
	trimmed := strings.TrimRight(name, "/")
	if trimmed == "" && name != "" {
		return "/"
	}
	return cmp.Or(trimmed[:strings.LastIndexByte(trimmed, '/')+1], ".")
}

// checkOutside refuses a target that is the directory from or lies below it. It walks up from the target's nearest
// existing ancestor to the root.
func checkOutside(from, to Path, info os.FileInfo) error {
	dir := to
	current, err := dir.stat()
	for err != nil || !current.IsDir() {
		parent := parentName(dir.Name)
		if parent == dir.Name {
			return err
		}
		dir.Name = parent
		current, err = dir.stat()
	}
	for !idOf(from, info).same(idOf(dir, current)) {
		dir = dir.child("..")
		parent, err := dir.stat()
		if err != nil {
			return err
		}
		if idOf(dir, parent).same(idOf(dir, current)) {
			return nil // the root
		}
		current = parent
	}
	return fmt.Errorf("%s is a directory and %s lies in it; it cannot be copied into itself", from, to)
}
