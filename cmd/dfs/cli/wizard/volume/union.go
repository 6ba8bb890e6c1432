package volume

import (
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Branch is a directory whose files also appear in a union of mergerfs.
type Branch struct {
	Dir   string // without symbolic links
	Union string // the mount point
}

func branches(mounts []entry) (all []Branch) {
	for _, m := range mounts {
		if m.FSType == "fuse.mergerfs" {
			all = append(all, branchesOf(m.Target)...)
		}
	}
	return all
}

// branchesOf asks mergerfs, because the source in the mount table is shortened, or any name that the owner likes.
func branchesOf(union string) (all []Branch) {
	const attributeBytesMax = 64 << 10 // XATTR_SIZE_MAX
	list := make([]byte, attributeBytesMax)
	n, err := unix.Getxattr(filepath.Join(union, ".mergerfs"), "user.mergerfs.branches", list)
	if err != nil {
		return nil
	}
	for branch := range strings.SplitSeq(string(list[:n]), ":") {
		path, _, _ := strings.CutLast(branch, "=") // a mode follows, such as RW
		if dir, err := filepath.EvalSymlinks(path); err == nil {
			all = append(all, Branch{Dir: dir, Union: union})
		}
	}
	return all
}
