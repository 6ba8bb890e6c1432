package mountpoint

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/internal/vocab/activity"
)

// probeWait bounds the question to a mount. A dead one fails at once.
const probeWait = 2 * time.Second

// State describes a mount point. Stray and Writable are zero if the caller cannot open the bare directory.
type State struct {
	Point
	Mounted  bool
	Dead     bool   // it is mounted, but the mount's process has ended
	Stray    string // the name of one of the files in the bare directory
	Writable bool   // the bare directory is not immutable
}

// Inspect describes the listed points, and those of this machine's other dfs mounts.
func Inspect(listed []Point) (states []State) {
	points := slices.Clone(listed)
	for _, line := range dfsLines("/proc/self/mounts") {
		if !includes(points, line.Point) {
			points = append(points, Point{Dir: line.Point, OnDemand: true})
		}
	}
	for _, p := range points {
		states = append(states, inspect(p))
	}
	return states
}

func inspect(p Point) State {
	s := State{Point: p, Mounted: fuse.Mounted(p.Dir), Dead: isDead(p.Dir)}
	if p.Unit == "" {
		return s
	}
	if bare, err := openBare(p.Dir); err == nil {
		defer bare.Close()
		s.Stray, _ = bare.anyName() // the mount reports an unreadable directory
		s.Writable = !bare.isImmutable()
	}
	return s
}

// isDead asks for an attribute that the kernel never caches, and that a mount knows without its cluster.
func isDead(dir string) bool {
	if !fuse.Mounted(dir) {
		return false
	}
	reply := make(chan error, 1)
	go func() {
		_, err := unix.Getxattr(dir, activity.UnsavedAttribute, nil)
		reply <- err
	}()
	select {
	case err := <-reply:
		return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
	case <-time.After(probeWait):
		return false
	}
}
