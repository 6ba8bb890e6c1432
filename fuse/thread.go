package fuse

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"dfs/fs"
)

// thread is a task that waits for an answer. What a request does not tell of it, /proc does.
type thread struct {
	pid uint32
	uid uint32 // in whose name it asks
}

var _ fs.Task = thread{}

// file reads one of the task's files in /proc; "" if that cannot be.
func (t thread) file(name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", t.pid, name))
	return string(text)
}

// Capable implements fs.Task: it has the capability, in a user namespace that has both ids. Where that cannot be known the kernel is believed, which let it ask.
// So it is where the task asks with another's credentials, as below an overlay file system: /proc shows its own.
func (t thread) Capable(capability int, uid, gid uint32) bool {
	status := t.file("status")
	own := strings.HasSuffix(fieldOf(status, "Uid"), fmt.Sprintf("\t%d", t.uid)) // the last is that for file systems
	set, err := maskOf(status, "CapEff")
	return err != nil || !own || set&(1<<capability) != 0 && t.maps("uid_map", uid) && t.maps("gid_map", gid)
}

// maps reports whether the task's user namespace has id, by its uid_map or gid_map.
func (t thread) maps(table string, id uint32) bool {
	for line := range strings.Lines(t.file(table)) {
		var inside, first, count uint64
		if _, err := fmt.Sscan(line, &inside, &first, &count); err == nil && uint64(id) >= first && uint64(id)-first < count {
			return true
		}
	}
	return false
}

// Groups implements fs.Task.
func (t thread) Groups() (groups []uint32) {
	for word := range strings.FieldsSeq(fieldOf(t.file("status"), "Groups")) {
		if g, err := strconv.ParseUint(word, 10, 32); err == nil {
			groups = append(groups, uint32(g))
		}
	}
	return groups
}

// servesRing reports whether the task is a thread that the kernel runs for io_uring.
func (t thread) servesRing() bool { return strings.HasPrefix(t.file("comm"), "iou-") }

// progress tells the processor time of the task, good for comparing alone, and whether it runs or waits for a processor. See proc_pid_stat(5).
func (t thread) progress() (ran string, runnable bool) {
	const state, utime, stime = 0, 11, 12 // fields behind the name
	stat := t.file(fmt.Sprintf("task/%d/stat", t.pid))
	f := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(f) <= stime {
		return "", false
	}
	return f[utime] + " " + f[stime], f[state] == "R"
}

// fieldOf is a line of /proc/PID/status, without its name.
func fieldOf(status, field string) string {
	_, rest, _ := strings.Cut("\n"+status, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}
