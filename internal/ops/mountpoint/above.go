package mountpoint

import (
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/fileserver/mounting"
)

// Above returns the dfs mount that an absolute path of this machine leads into. It stops at the mount point, because
// the mount may be waiting for its cluster.
func Above(path string) (_ fstab.Line, found bool) {
	mounts := dfsLines("/proc/self/mounts")
	if !filepath.IsAbs(path) || len(mounts) == 0 {
		return fstab.Line{}, false
	}
	at := "/"
	for name := range strings.SplitSeq(path, "/") {
		at, _ = mounting.ResolvePoint(filepath.Join(at, name)) // it fails only for a relative path
		isAbove := func(mount fstab.Line) bool { return strings.HasPrefix(at+"/", mount.Point+"/") }
		if i := slices.IndexFunc(mounts, isAbove); i >= 0 {
			return mounts[i], true
		}
	}
	return fstab.Line{}, false
}
