package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// MemoryGroup is the directory of a control group that limits its processes' memory, with their page cache.
type MemoryGroup string

// NewMemoryGroup makes a group. Remove must follow a success.
func NewMemoryGroup(name string, limitBytes int64) (MemoryGroup, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	name = fmt.Sprintf("dfs-bench-%d-%s", os.Getpid(), name)
	dir := filepath.Join(cgroups, name)
	steps := `echo +memory >"${1%/*}/cgroup.subtree_control"; mkdir "$1"; echo "$2" >"$1/memory.max"`
	if _, rest, isV1 := strings.Cut(string(own), ":memory:"); isV1 {
		parent, _, _ := strings.Cut(rest, "\n")
		dir = filepath.Join(cgroups, "memory", parent, name)
		steps = `mkdir "$1"; echo "$2" >"$1/memory.limit_in_bytes"`
	}
	if err := script(steps, dir, fmt.Sprint(limitBytes)); err != nil {
		return "", fmt.Errorf("limiting a node's memory needs the memory cgroup: %w", err)
	}
	return MemoryGroup(dir), nil
}

// Add moves a process into the group. What it has already allocated does not count.
func (g MemoryGroup) Add(pid int) error {
	return os.WriteFile(filepath.Join(string(g), "cgroup.procs"), fmt.Append(nil, pid), 0)
}

// Remove fails while the group has a process.
func (g MemoryGroup) Remove() error { return os.Remove(string(g)) }
