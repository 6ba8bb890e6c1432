// Package cgroup reads the memory limit that Linux's control groups put on this process, with cgroup v1 or v2.
package cgroup

import (
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// MemoryLimit returns the lowest limit of the process's group and its ancestors, in bytes. Without a readable limit,
// the result exceeds any machine's memory. With v2, the ancestors outside a container's namespace are not readable.
func MemoryLimit() int64 { return memoryLimit(os.DirFS("/")) }

func memoryLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		_, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		if controllers != "" && !slices.Contains(strings.Split(controllers, ","), "memory") {
			continue
		}
		for _, dir := range groupAndAncestors(root, path.Join("sys/fs/cgroup", controllers), group) {
			limit = min(limit, limitOf(root, dir))
		}
	}
	return limit
}

// groupAndAncestors returns the directories from a group's own up to the hierarchy's mount point.
//
// A container without a cgroup namespace has only its own subtree there. For example, the group /docker/1f/job is then
// in the directory job. So leading names are dropped until the directory exists.
func groupAndAncestors(root fs.FS, mountPoint, group string) []string {
	below := strings.TrimPrefix(path.Clean("/"+group), "/")
	for below != "" {
		if _, err := fs.Stat(root, path.Join(mountPoint, below)); err == nil {
			break
		}
		_, below, _ = strings.Cut(below, "/")
	}
	dirs := []string{mountPoint}
	for dir := path.Join(mountPoint, below); dir != mountPoint; dir = path.Dir(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// limitOf returns the limit of one group. memory.high counts, because a process above it nearly stands still.
func limitOf(root fs.FS, dir string) int64 {
	_, inherited, _ := strings.Cut(read(root, dir+"/memory.stat"), "hierarchical_memory_limit ")
	v1 := min(parseLimit(read(root, dir+"/memory.limit_in_bytes")), parseLimit(inherited))
	v2 := min(parseLimit(read(root, dir+"/memory.max")), parseLimit(read(root, dir+"/memory.high")))
	return min(v1, v2)
}

// parseLimit reads the first line of text. Anything but a positive number, such as "max", is no limit.
func parseLimit(text string) int64 {
	line, _, _ := strings.Cut(text, "\n")
	if bytes, err := strconv.ParseInt(line, 10, 64); err == nil && bytes > 0 {
		return bytes
	}
	return math.MaxInt64
}

// read takes an unreadable file for an empty one.
func read(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, name)
	return string(text)
}
