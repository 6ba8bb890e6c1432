package containers

import (
	"path"
	"slices"
	"strings"
)

// mount is a line of /proc/PID/mountinfo; see proc_pid_mountinfo(5).
type mount struct {
	id, parent string
	place             // what is mounted
	point      string // where
	isDFS      bool
	readOnly   bool
	propagated bool // it is a slave or shared, so it receives the mounts that the host makes below it
}

// place names a directory in the same way in all mount namespaces.
type place struct{ device, dir string }

// table lists the mounts of a namespace, the oldest first.
type table []mount

var unescaper = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func parseTable(text string) (t table) {
	for line := range strings.Lines(text) {
		left, right, _ := strings.Cut(line, " - ")
		fields := strings.Split(left, " ")
		if len(fields) < 6 {
			continue
		}
		tags := strings.Join(fields[6:], " ")
		t = append(t, mount{id: fields[0], parent: fields[1],
			place:      place{device: fields[2], dir: unescaper.Replace(fields[3])},
			point:      unescaper.Replace(fields[4]),
			isDFS:      strings.HasPrefix(right, "fuse.dfs ") || strings.HasPrefix(right, "fuseblk.dfs "),
			readOnly:   strings.HasPrefix(fields[5], "ro"),
			propagated: strings.Contains(tags, "master:") || strings.Contains(tags, "shared:")})
	}
	return t
}

func within(file, dir string) bool {
	return strings.HasPrefix(file+"/", strings.TrimSuffix(dir, "/")+"/")
}

// dfsMounts leaves out the bind mounts of a dfs mount.
func (t table) dfsMounts() (mounts []mount) {
	for _, m := range t {
		if m.isDFS && !slices.ContainsFunc(mounts, func(older mount) bool { return older.device == m.device }) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

func (t table) viewsOf(dfs mount) (points []string) {
	for _, m := range t {
		if m.device == dfs.device && m.id != dfs.id {
			points = append(points, m.point)
		}
	}
	return points
}

// parentOf returns the zero mount for the root.
func (t table) parentOf(m mount) mount {
	if i := slices.IndexFunc(t, func(p mount) bool { return p.id == m.parent && p.id != m.id }); i >= 0 {
		return t[i]
	}
	return mount{}
}

// placeOf returns the directory that m covers.
func (t table) placeOf(m mount) place {
	parent := t.parentOf(m)
	return place{parent.device, path.Join(parent.dir, strings.TrimPrefix(m.point, parent.point))}
}

// inReadOnlyVolume also looks at the mounts above m, because older engines make only the top of a volume read-only.
func (t table) inReadOnlyVolume(m mount) bool {
	return m.id != "" && m.point != "/" && (m.readOnly || t.inReadOnlyVolume(t.parentOf(m)))
}

// uses reports whether a container has a volume on a dfs mount of the host, or one that includes it. A read-only volume
// that only includes it does not count: monitoring agents bind the host's root in that way.
func (t table) uses(host table, dfs mount) (isUsed, writes bool) {
	for _, m := range t {
		if m.device != dfs.device {
			continue
		}
		isIncluded := slices.ContainsFunc(host, func(h mount) bool {
			return h.place == m.place && host.placeOf(h) == t.placeOf(m)
		})
		if !isIncluded || !t.inReadOnlyVolume(t.parentOf(m)) {
			isUsed = true
			writes = writes || !m.readOnly
		}
	}
	return isUsed, writes
}

// receives reports whether a mount that the host makes at p appears in a writable volume of a container.
func (t table) receives(p place) bool {
	return slices.ContainsFunc(t, func(m mount) bool {
		return m.propagated && m.device == p.device && within(p.dir, m.dir) && !t.inReadOnlyVolume(m)
	})
}
