package mountpoint

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/mountinfo"
)

// Crossing is a path of this machine that leads into a dfs mount.
type Crossing struct {
	mountinfo.Mount
	Entry  string // the beginning of the path, up to the name that leads into the mount
	Inside string // where that name leads, below the mount point; it is "" unless the name is a symbolic link
	Rest   string // what follows Entry, from its slash on
}

// Top returns the directory of dfs that the mount shows, which may be a bind mount.
func (c Crossing) Top() string { return filepath.Clean(topOf(c.Mount)) }

// Above returns the dfs mount that an absolute path of this machine leads into. It stops at the mount point, because
// the mount may be waiting for its cluster.
func Above(path string) (_ Crossing, found bool) { return above(path, mountinfo.All()) }

func above(path string, mounts []mountinfo.Mount) (_ Crossing, found bool) {
	mounts = slices.DeleteFunc(mounts, func(m mountinfo.Mount) bool { return !m.IsDFS() })
	if !filepath.IsAbs(path) || len(mounts) == 0 {
		return Crossing{}, false
	}
	at, names := "/", strings.Split(path, "/")
	for n, name := range names {
		at = filepath.Join(at, name)
		switch _, err := os.Readlink(at); {
		case errors.Is(err, unix.ENAMETOOLONG):
			return Crossing{}, false
		case err == nil:
			at, _ = mounting.ResolvePoint(at) // it fails only for a relative path
		}
		isAbove := func(mount mountinfo.Mount) bool { return strings.HasPrefix(at+"/", mount.Point+"/") }
		if i := slices.IndexFunc(mounts, isAbove); i >= 0 {
			entry := strings.Join(names[:n+1], "/")
			return Crossing{Mount: mounts[i], Entry: entry, Inside: at[len(mounts[i].Point):], Rest: path[len(entry):]}, true
		}
	}
	return Crossing{}, false
}
