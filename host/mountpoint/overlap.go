package mountpoint

import (
	"path"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/client/config"
)

// Overlap is a directory of dfs that two mounts of this machine show. Each mount has its own device number, so cp and mv
// do not see that two paths lead to one file, and destroy it. A bind mount has the number of its source.
type Overlap struct {
	Points [2]string // the older mount first
	Paths  [2]string // of the directory in each
}

// String says what is at risk.
func (o Overlap) String() string {
	return escape.ShellWord(o.Paths[0]) + " and " + escape.ShellWord(o.Paths[1]) + " are the same directory in two mounts, " +
		"so cp or mv from one to the other destroys the file"
}

// OverlapAdvice is the next step for an Overlap.
const OverlapAdvice = "never copy or move between them; unless a mount needs options of its own, replace it by mount --bind"

// Overlaps compares this machine's mounts of a cluster. It sends no request to them.
func Overlaps(cluster *config.Target) []Overlap {
	names := slices.Clone(cluster.Addrs)
	if cluster.Config != nil {
		names = append(names, cluster.Config.Addresses()...)
	}
	if system, err := config.Load(config.SystemDir); err == nil && system.Owns(names) {
		names = append(names, "none")
	}
	return overlaps(mountinfo.All(), names)
}

func overlaps(table []mountinfo.Mount, names []string) (found []Overlap) {
	var mounts []mountinfo.Mount
	for _, m := range table {
		isBind := slices.ContainsFunc(mounts, func(older mountinfo.Mount) bool { return older.Device == m.Device })
		if !m.IsDFS() || isBind || !namesAny(m.Source, names) {
			continue
		}
		for _, older := range mounts {
			if o, ok := overlapOf(older, m); ok {
				found = append(found, o)
			}
		}
		mounts = append(mounts, m)
	}
	return found
}

func overlapOf(older, newer mountinfo.Mount) (_ Overlap, found bool) {
	o := Overlap{Points: [2]string{older.Point, newer.Point}}
	o.Paths = o.Points
	tops := [2]string{topOf(older), topOf(newer)}
	for i, outer := range tops {
		if below, isInside := strings.CutPrefix(tops[1-i], outer); isInside {
			o.Paths[i] = path.Join(o.Points[i], below)
			return o, !older.ReadOnly || !newer.ReadOnly
		}
	}
	return o, false
}

// topOf returns the directory of dfs that a mount shows, with a slash at its end.
func topOf(m mountinfo.Mount) string {
	_, subdir := cutSource(m.Source)
	return strings.TrimSuffix(path.Join("/", subdir, m.Root), "/") + "/"
}
