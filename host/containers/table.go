package containers

import (
	"path"
	"slices"
	"strings"

	"dfs/internal/base/hostfile/mountinfo"
)

type mount = mountinfo.Mount

// place names a directory in the same way in all mount namespaces.
type place struct {
	device int
	dir    string
}

// table lists the mounts of a namespace, the oldest first.
type table []mount

func within(file, dir string) bool {
	return strings.HasPrefix(file+"/", strings.TrimSuffix(dir, "/")+"/")
}

// dfsMounts leaves out the bind mounts of a dfs mount.
func (t table) dfsMounts() (mounts []mount) {
	for _, m := range t {
		if m.IsDFS() && !slices.ContainsFunc(mounts, func(older mount) bool { return older.Device == m.Device }) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

func (t table) viewsOf(dfs mount) (points []string) {
	for _, m := range t {
		if m.Device == dfs.Device && m.ID != dfs.ID {
			points = append(points, m.Point)
		}
	}
	return points
}

// parentOf returns the zero mount for the root.
func (t table) parentOf(m mount) mount {
	if i := slices.IndexFunc(t, func(p mount) bool { return p.ID == m.ParentID && p.ID != m.ID }); i >= 0 {
		return t[i]
	}
	return mount{}
}

// placeOf returns the directory that m covers.
func (t table) placeOf(m mount) place {
	parent := t.parentOf(m)
	return place{parent.Device, path.Join(parent.Root, strings.TrimPrefix(m.Point, parent.Point))}
}

// inReadOnlyVolume also looks at the mounts above m, because older engines make only the top of a volume read-only.
func (t table) inReadOnlyVolume(m mount) bool {
	return m.ID != "" && m.Point != "/" && (m.ReadOnly || t.inReadOnlyVolume(t.parentOf(m)))
}

// uses reports whether a container has a volume on a dfs mount of the host, or one that includes it. A read-only volume
// that only includes it does not count: monitoring agents bind the host's root in that way.
func (t table) uses(host table, dfs mount) (isUsed, writes bool) {
	for _, m := range t {
		if m.Device != dfs.Device {
			continue
		}
		isIncluded := slices.ContainsFunc(host, func(h mount) bool {
			return h.Device == m.Device && h.Root == m.Root && host.placeOf(h) == t.placeOf(m)
		})
		if !isIncluded || !t.inReadOnlyVolume(t.parentOf(m)) {
			isUsed = true
			writes = writes || !m.ReadOnly
		}
	}
	return isUsed, writes
}

// receives reports whether a mount that the host makes at p appears in a writable volume of a container.
func (t table) receives(p place) bool {
	return slices.ContainsFunc(t, func(m mount) bool {
		return m.Propagated && m.Device == p.device && within(p.dir, m.Root) && !t.inReadOnlyVolume(m)
	})
}
