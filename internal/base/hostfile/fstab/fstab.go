// Package fstab tells a directory whose disk is not mounted yet from one that is really empty,
// and finds mount points.
package fstab

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/mountinfo"
)

// SystemFile is the machine's list of file systems.
const SystemFile = "/etc/fstab"

// entry is a line of a file in the format of fstab(5).
type entry struct {
	source, point string
	isBind        bool
	fsType        string
	options       []string
}

// Line is a mount point and its options.
type Line struct {
	Source  string
	Point   string // absolute
	options []string
}

// HasAny reports whether the line has one of these options.
func (l Line) HasAny(options ...string) bool {
	return slices.ContainsFunc(l.options, func(option string) bool { return slices.Contains(options, option) })
}

// Value returns the value of an option such as config=DIR, or "".
func (l Line) Value(option string) string {
	for _, o := range l.options {
		if value, found := strings.CutPrefix(o, option+"="); found {
			return value
		}
	}
	return ""
}

// OfTypes returns the lines for these types of file system, from a file in the format of fstab(5).
func OfTypes(file string, types ...string) (lines []Line) {
	for _, e := range read(file) {
		if slices.Contains(types, e.fsType) && filepath.IsAbs(e.point) {
			lines = append(lines, Line{Source: e.source, Point: e.point, options: e.options})
		}
	}
	return lines
}

// Lists reports whether a file in the format of fstab(5) has a line for point, which has no symbolic links. A line
// counts even if mount(8) cannot parse it, because systemd may.
func Lists(file, point string) bool {
	return slices.ContainsFunc(read(file), func(e entry) bool { return SamePoint(e.point, point) })
}

// SamePoint reports whether the mount point of a line leads to point, which has no symbolic links.
func SamePoint(listed, point string) bool {
	target, _ := filepath.EvalSymlinks(listed) // "" for a directory that systemd has yet to make
	return cmp.Or(target, filepath.Clean(listed)) == point
}

func (e entry) covers(path string) bool { return strings.HasPrefix(path+"/", e.point+"/") }

// MountPointOf returns the top directory of the file system that holds, or would hold, an absolute path. It compares
// device numbers, because the mount table also has the bind mounts of a service's sandbox.
func MountPointOf(path string) string {
	for ; path != "/"; path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
			break
		}
	}
	for ; path != "/"; path = filepath.Dir(path) {
		var self, parent unix.Stat_t
		if unix.Stat(path, &self) != nil || unix.Stat(filepath.Dir(path), &parent) != nil || self.Dev != parent.Dev {
			break
		}
	}
	return path
}

// Unmounted says why a path does not lead to the file system that fstab lists for it.
type Unmounted struct {
	Cause   string
	Command string // for root's shell; it mounts that file system
}

// Review compares the mounts above a path with a file in the format of fstab(5). It returns nil if none is lacking.
// What cannot be read or found counts as mounted.
func Review(file, path string) *Unmounted {
	var r review
	for _, e := range read("/proc/self/mounts") {
		r.mounted = append(r.mounted, e.point)
	}
	if path, err := filepath.Abs(path); err == nil && len(r.mounted) > 0 {
		r.visit(read(file), path)
	}
	if r.cause == "" {
		return nil
	}
	return &Unmounted{Cause: r.cause, Command: strings.Join(r.commands, " && ")}
}

// CheckMounted is Review as an error of KindNoDevice.
func CheckMounted(file, path string) error {
	if u := Review(file, path); u != nil {
		return errors.New(errors.KindNoDevice, "%s; run: %s", u.Cause, u.Command)
	}
	return nil
}

// review collects the mounts that a path lacks.
type review struct {
	mounted  []string
	cause    string // of the first command
	commands []string
}

// visit checks the entries that cover path. For a bind mount, it first checks those that cover the source.
func (r *review) visit(entries []entry, path string) {
	for i, e := range entries {
		if !e.covers(path) {
			continue
		}
		target, err := filepath.EvalSymlinks(e.point)
		if err != nil {
			continue
		}
		before := len(r.commands)
		if e.isBind {
			r.visit(slices.Concat(entries[:i], entries[i+1:]), e.source)
		}
		lacksSource, point := len(r.commands) > before, escape.ShellWord(e.point)
		switch {
		case !slices.Contains(r.mounted, target):
			r.add("fstab lists "+point+", but nothing is mounted there", "mount "+point)
		case lacksSource || e.isBind && differ(e.source, target):
			r.add(point+" was bound to "+escape.ShellWord(e.source)+" before the disk there was mounted",
				"umount "+point+" && mount "+point)
		}
	}
}

func (r *review) add(cause, command string) {
	r.cause = cmp.Or(r.cause, cause)
	if !slices.Contains(r.commands, command) {
		r.commands = append(r.commands, command)
	}
}

// differ reports whether two paths are known to lead to different files.
func differ(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && !os.SameFile(first, second)
}

// read returns no entries for an unreadable file.
func read(file string) (entries []entry) {
	text, _ := os.ReadFile(file)
	path := func(column string) string { return filepath.Clean(mountinfo.Unescape(column)) }
	for line := range strings.Lines(string(text)) {
		columns := strings.Fields(line)
		if len(columns) < 2 || columns[0][0] == '#' {
			continue
		}
		e := entry{source: path(columns[0]), point: path(columns[1])}
		if len(columns) > 2 {
			e.fsType = columns[2]
		}
		if len(columns) > 3 {
			e.options = strings.Split(columns[3], ",")
			e.isBind = slices.Contains(e.options, "bind") || slices.Contains(e.options, "rbind")
		}
		entries = append(entries, e)
	}
	return entries
}
