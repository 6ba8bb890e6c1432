package procfs

import (
	"os"
	"strconv"
	"strings"

	"dfs/internal/base/hostfile/mountinfo"
)

// OccupiedNames returns the names in the paths that processes depend on within a file system: their working and root
// directories, the mount points in it, and the sources of its bind mounts. It covers every mount namespace that has a
// process, and sends no request to the file system.
func OccupiedNames(device int) map[string]bool {
	names := occupied{}
	entries, _ := os.ReadDir("/proc") // the helper of a replay does not work without /proc either
	isRead := map[string]bool{}       // by mount namespace and root directory
	var points, dirs []string
	for _, entry := range entries {
		pid, err := strconv.ParseUint(entry.Name(), 10, 32)
		if err != nil {
			continue
		}
		link := func(name string) string {
			target, _ := os.Readlink("/proc/" + entry.Name() + "/" + name) // another user's is ""
			return target
		}
		root := link("root")
		view := link("ns/mnt") + root
		if !isRead[view] {
			table := Task{PID: uint32(pid)}.file("mountinfo")
			isRead[view] = table != "" && view != ""
			points = append(points, names.addMounts(mountinfo.Parse(table), device)...)
		}
		dirs = append(dirs, root, link("cwd"))
	}
	for _, point := range points {
		names.addBelow(point, dirs...)
	}
	return names
}

type occupied map[string]bool

// addMounts adds the names of a mount table, and returns the mount points of the file system itself.
func (o occupied) addMounts(mounts []mountinfo.Mount, device int) (points []string) {
	for _, own := range mounts {
		if own.Device != device {
			continue
		}
		points = append(points, own.Point)
		o.addBelow("/", own.Root)
		for _, m := range mounts {
			if m.ParentID == own.ID {
				o.addBelow(own.Point, m.Point)
			}
		}
	}
	return points
}

// addBelow adds what follows dir in each path that leads through dir.
func (o occupied) addBelow(dir string, paths ...string) {
	dir = strings.TrimSuffix(dir, "/") + "/"
	for _, path := range paths {
		if rest, isBelow := strings.CutPrefix(path, dir); isBelow {
			for name := range strings.SplitSeq(rest, "/") {
				o[name] = true
			}
		}
	}
}
