// Package mountpoint looks after the mount points of fstab and of dfs-mount@.service while they lack a working mount.
//
// Protect makes the bare directories immutable, so that no program writes to the system disk by mistake. AwaitDeath
// notices a mount that must be restarted. Inspect describes a mount point for dfs doctor. Nothing here deletes or moves
// a user's file.
package mountpoint

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"dfs/fileserver/mounting"
	"dfs/host/systemd"
	"dfs/internal/base/hostfile/fstab"
)

// Point is a directory at which this machine mounts dfs.
type Point struct {
	Dir      string // absolute, and without symbolic links
	Unit     string // that mounts it; "" for a mount by hand
	OnDemand bool   // it is not mounted at boot
	ByUsers  bool   // fstab lets users mount it, for which fusermount3 needs a writable directory
}

// Listed returns the mount points of fstab and of the units.
func Listed(ctx context.Context) []Point { return listed(fstab.SystemFile, systemd.MountUnitDirs(ctx)) }

func listed(fstabFile string, unitDirs []string) []Point {
	var all []Point
	for _, line := range dfsLines(fstabFile) {
		all = append(all, Point{Dir: line.Point,
			OnDemand: line.HasAny("noauto", "x-systemd.automount"), ByUsers: line.HasAny("user", "users", "owner", "group")})
	}
	for _, dir := range unitDirs {
		all = append(all, Point{Dir: dir, Unit: systemd.MountUnit(dir)})
	}
	points := outermost(all)
	for i := range points {
		p := &points[i]
		p.Dir, _ = mounting.ResolvePoint(p.Dir) // it fails only for a relative path
		p.Unit = cmp.Or(p.Unit, systemd.FstabUnit(p.Dir))
	}
	return outermost(points) // a link may have hidden that one lies in another
}

// outermost leaves out each directory inside another mount. It belongs to the cluster, and a look at it may wait for
// the cluster.
func outermost(all []Point) []Point {
	return slices.DeleteFunc(slices.Clone(all), func(p Point) bool {
		return slices.ContainsFunc(all, func(outer Point) bool { return strings.HasPrefix(p.Dir, outer.Dir+"/") })
	})
}

func dfsLines(file string) []fstab.Line { return fstab.OfTypes(file, "dfs", "fuse.dfs", "fuseblk.dfs") }

func includes(points []Point, dir string) bool {
	return slices.ContainsFunc(points, func(p Point) bool { return p.Dir == dir })
}
