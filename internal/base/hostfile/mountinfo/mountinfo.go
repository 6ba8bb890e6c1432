// Package mountinfo reads the kernel's mount table; see proc_pid_mountinfo(5).
package mountinfo

import (
	"fmt"
	"os"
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
	Device     int
	Root       string // the directory of the file system that is mounted
	Point      string
	Type       string
	Source     string // such as the device
	ReadOnly   bool
	Propagated bool // it is a slave or shared, so it receives the mounts that its master or its peers make below it
}

// IsDFS reports whether m is a dfs mount.
func (m Mount) IsDFS() bool { return m.Type == TypePlain || m.Type == TypeBlock }

// DeviceOf returns the Device of a device number.
func DeviceOf(major, minor int) int {
	const minorBits = 20 // MINORBITS
	return major<<minorBits | minor
}

// All returns the mounts that this process sees, the oldest first.
func All() []Mount {
	table, _ := os.ReadFile("/proc/self/mountinfo") // without /proc there are none
	return Parse(string(table))
}

// At returns the topmost mount at dir, as this process sees it. dir is absolute and has no symbolic links.
func At(dir string) (top Mount, found bool) {
	for _, m := range All() {
		if m.Point == dir {
			top, found = m, true
		}
	}
	return top, found
}

var unescaper = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// Unescape decodes a path in a mount table, or in fstab.
func Unescape(path string) string { return unescaper.Replace(path) }

// Parse returns the mounts of a table, the oldest first.
func Parse(table string) (mounts []Mount) {
	for line := range strings.Lines(table) {
		left, right, _ := strings.Cut(line, " - ")
		fields := strings.Split(left, " ") // the kernel leaves other white space, such as U+00A0, unescaped
		if len(fields) < 6 {
			continue
		}
		m := Mount{ID: fields[0], ParentID: fields[1], Root: Unescape(fields[3]), Point: Unescape(fields[4])}
		m.Type, right, _ = strings.Cut(right, " ")
		source, _, _ := strings.Cut(right, " ")
		m.Source = Unescape(source)
		m.ReadOnly = strings.HasPrefix(fields[5], "ro")
		tags := strings.Join(fields[6:], " ")
		m.Propagated = strings.Contains(tags, "master:") || strings.Contains(tags, "shared:")
		var major, minor int
		if _, err := fmt.Sscanf(fields[2], "%d:%d", &major, &minor); err == nil {
			m.Device = DeviceOf(major, minor)
		}
		mounts = append(mounts, m)
	}
	return mounts
}
