package procfs

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// The types of a dfs mount in the mount table.
const (
	TypePlain = "fuse.dfs"
	TypeBlock = "fuseblk.dfs"
)

// Mount is one line of /proc/PID/mountinfo.
type Mount struct {
	ID, ParentID string
	// Device is the kernel's internal form of the device number. For a FUSE mount it names the connection in fusectl.
	Device int
	Root   string // the directory of the file system that is mounted
	Point  string
	Type   string
}

// IsDFS reports whether m is a dfs mount.
func (m Mount) IsDFS() bool { return m.Type == TypePlain || m.Type == TypeBlock }

// MountAt returns the topmost mount at dir, as this process sees it. dir is absolute and has no symbolic links.
func MountAt(dir string) (top Mount, found bool) {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return Mount{}, false
	}
	for _, m := range parseMounts(string(table)) {
		if m.Point == dir {
			top, found = m, true
		}
	}
	return top, found
}

var unescaper = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// parseMounts reads a mount table; see proc_pid_mountinfo(5).
func parseMounts(table string) (mounts []Mount) {
	for line := range strings.Lines(table) {
		left, right, _ := strings.Cut(line, " - ")
		fields := strings.Fields(left)
		if len(fields) < 5 {
			continue
		}
		m := Mount{ID: fields[0], ParentID: fields[1], Root: unescaper.Replace(fields[3]), Point: unescaper.Replace(fields[4])}
		m.Type, _, _ = strings.Cut(right, " ")
		var major, minor int
		if _, err := fmt.Sscanf(fields[2], "%d:%d", &major, &minor); err == nil {
			const minorBits = 20 // MINORBITS
			m.Device = major<<minorBits | minor
		}
		mounts = append(mounts, m)
	}
	return mounts
}

// mountsWithin reports whether table has a mount inside a dfs mount whose path there goes through name.
func mountsWithin(table, name string) bool {
	mounts := parseMounts(table)
	dfsPoints := map[string]string{} // by mount id
	for _, m := range mounts {
		if m.IsDFS() {
			dfsPoints[m.ID] = m.Point
		}
	}
	return slices.ContainsFunc(mounts, func(m Mount) bool {
		point, inDFS := dfsPoints[m.ParentID]
		return inDFS && slices.Contains(strings.Split(strings.TrimPrefix(m.Point, point), "/"), name)
	})
}
