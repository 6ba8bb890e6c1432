package mountpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/fuse/activity"
	"dfs/internal/vocab/away"
)

// probeWait bounds the question to a mount. A dead one fails at once.
const probeWait = 2 * time.Second

// filesWait bounds a call through a mount. It covers an election, and the flush of removals that statfs waits for.
const filesWait = 8 * time.Second

// attributeBytesMax is the size of the largest extended attribute.
const attributeBytesMax = 64 << 10

// OnFence is what a mount does when the cluster has ended its session.
type OnFence int

// The values of OnFence.
const (
	Unknown OnFence = iota // the mount has not replied, or not to this user
	Heals                  // it opens a new session
	Ends                   // it has the option end-on-fence
	Thin                   // it is thin, and cannot have that option
)

// State describes a mount point. Stray and Writable are zero if the caller cannot open the bare directory.
type State struct {
	Point
	Mounted  bool
	Dead     bool   // it is mounted, but the mount's process has ended
	Failure  error  // of a mount that runs, but gives only errors
	Stray    string // the name of one of the files in the bare directory
	Writable bool   // the bare directory is not immutable
	OnFence  OnFence
}

// Inspect describes the listed points, and those of this machine's other dfs mounts. Of the others, it tries the files
// only if their source names one of the given addresses, among which may be "none". Another cluster's outage is no fault of this one.
func Inspect(listed []Point, addresses []string) []State {
	points, tried := slices.Clone(listed), slices.Clone(listed)
	for _, line := range dfsLines("/proc/self/mounts") {
		if includes(points, line.Point) {
			continue
		}
		p := Point{Dir: line.Point, OnDemand: true}
		points = append(points, p)
		if namesAny(line.Source, addresses) {
			tried = append(tried, p)
		}
	}
	states := make([]State, len(points))
	var probes sync.WaitGroup // each may wait for the cluster
	for i, p := range points {
		probes.Go(func() { states[i] = inspect(p, includes(tried, p.Dir)) })
	}
	probes.Wait()
	return states
}

// namesAny takes a mount's source, such as "a:7470,b:7470:/photos".
func namesAny(source string, addresses []string) bool {
	cluster, _ := cutSource(source)
	return slices.ContainsFunc(strings.Split(cluster, ","), func(name string) bool {
		return slices.ContainsFunc(addresses, func(a string) bool { return a == name || strings.HasPrefix(a, name+":") })
	})
}

func cutSource(source string) (cluster, subdir string) {
	cluster, subdir, _ = strings.Cut(strings.ReplaceAll(source, "dfs://", ""), ":/")
	return cluster, subdir
}

func inspect(p Point, triesFiles bool) State {
	s := State{Point: p, Mounted: fuse.Mounted(p.Dir)}
	s.OnFence, s.Dead = probe(p.Dir)
	if triesFiles && s.Mounted && !s.Dead {
		s.Failure = TryFiles(p.Dir)
	}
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

// probe asks for an attribute that the kernel never caches, and that a mount knows without its cluster.
func probe(dir string) (_ OnFence, dead bool) {
	if !fuse.Mounted(dir) {
		return Unknown, false
	}
	value := make([]byte, attributeBytesMax)
	reply := make(chan error, 1)
	go func() {
		n, err := unix.Getxattr(dir, activity.UnsavedAttribute, value)
		value = value[:max(n, 0)]
		reply <- err
	}()
	select {
	case err := <-reply:
		return onFenceIn(value, err), errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
	case <-time.After(probeWait):
		return Unknown, false
	}
}

// TryFiles makes a call that needs the cluster. A refusal of this user is no failure.
func TryFiles(dir string) error {
	reply := make(chan error, 1)
	go func() { reply <- unix.Statfs(dir, new(unix.Statfs_t)) }()
	select {
	case err := <-reply:
		if errors.Is(err, os.ErrPermission) {
			return nil
		}
		return err
	case <-time.After(filesWait):
		return fmt.Errorf("no reply within %v", filesWait)
	}
}

// onFenceIn reads a mount's reply for activity.UnsavedAttribute. A thin mount lacks that attribute. A full one hides it
// from users in the same way.
func onFenceIn(value []byte, err error) OnFence {
	var unsaved away.Unsaved
	switch {
	case errors.Is(err, unix.ENOTSUP) && os.Geteuid() == 0:
		return Thin
	case json.Unmarshal(value, &unsaved) != nil:
		return Unknown
	case unsaved.EndsOnFence:
		return Ends
	}
	return Heals
}
