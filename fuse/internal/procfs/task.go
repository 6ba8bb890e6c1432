package procfs

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Task is a thread that has sent a request. It implements fs.Task.
type Task struct {
	PID uint32
	UID uint32 // from the request; only the checks of capabilities use it
}

// file returns the content of one of the task's files in /proc, or "" if it cannot be read.
func (t Task) file(name string) string {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", t.PID, name))
	if err != nil {
		return ""
	}
	return string(text)
}

// Capable reports whether the task has the capability, in a user namespace that maps both ids.
//
// If /proc cannot say, the result is true, because the kernel has let the request through. That includes a task that acts
// with borrowed credentials, as it does below an overlay file system: /proc shows only its own.
func (t Task) Capable(capability int, uid, gid uint32) bool {
	has, isKnown := t.hasAny(1<<capability, uid, gid)
	return has || !isKnown
}

// ReadsAll is Capable for the capabilities that allow any read. It is false if /proc cannot say.
func (t Task) ReadsAll(uid, gid uint32) bool {
	has, isKnown := t.hasAny(1<<unix.CAP_DAC_READ_SEARCH|1<<unix.CAP_DAC_OVERRIDE, uid, gid)
	return has && isKnown
}

func (t Task) hasAny(capabilities uint64, uid, gid uint32) (has, isKnown bool) {
	status := t.file("status")
	own := strings.HasSuffix(statusField(status, "Uid"), fmt.Sprintf("\t%d", t.UID)) // the last id is the fsuid
	set, err := statusMask(status, "CapEff")
	return set&capabilities != 0 && t.maps("uid_map", uid) && t.maps("gid_map", gid), err == nil && own
}

// maps reports whether the task's uid_map or gid_map contains id.
func (t Task) maps(table string, id uint32) bool {
	for line := range strings.Lines(t.file(table)) {
		var inside, first, count uint64
		if _, err := fmt.Sscan(line, &inside, &first, &count); err == nil && uint64(id) >= first && uint64(id)-first < count {
			return true
		}
	}
	return false
}

// Groups returns the task's supplementary groups, or none if they cannot be read.
func (t Task) Groups() (groups []uint32) {
	for word := range strings.FieldsSeq(statusField(t.file("status"), "Groups")) {
		if g, err := strconv.ParseUint(word, 10, 32); err == nil {
			groups = append(groups, uint32(g))
		}
	}
	return groups
}

// IDs returns the ids with which the task accesses files, unless they cannot be read.
func (t Task) IDs() (uid, gid uint32, ok bool) {
	status := t.file("status")
	var other uint32 // the real, effective and saved ids come first
	_, err := fmt.Sscan(statusField(status, "Uid")+" "+statusField(status, "Gid"),
		&other, &other, &other, &uid, &other, &other, &other, &gid)
	return uid, gid, err == nil
}

// Name returns the task's command name, or "" if it cannot be read.
func (t Task) Name() string { return strings.TrimSuffix(t.file("comm"), "\n") }

// IsRingWorker reports whether the task is a thread that the kernel runs for io_uring.
func (t Task) IsRingWorker() bool { return strings.HasPrefix(t.Name(), "iou-") }

// IsIdle reports whether the task has ended, or sleeps for another reason than a FUSE request or an inode's lock. It is
// false if /proc does not show where the task sleeps.
func (t Task) IsIdle() bool {
	function := t.file("wchan") // "0" while the task runs
	waitsForReply := strings.Contains(function, "request_wait_answer") || strings.Contains(function, "fuse")
	return function != "0" && !waitsForReply && !strings.HasPrefix(statusField(t.file("status"), "State"), "D")
}

// HasMountsBelow reports whether the task sees a mount on, or below, a file of that name in a dfs mount. The kernel would
// unmount it if a LOOKUP of the name failed. If the task's mounts cannot be read, the result is true.
func (t Task) HasMountsBelow(name string) bool {
	table := t.file("mountinfo")
	return table == "" || mountsWithin(table, name)
}

// BeingKilled reports whether thread pid has SIGKILL pending, or is gone. It is false for a caller in another pid namespace.
func BeingKilled(pid uint32) bool {
	if pid == 0 {
		return false
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return os.IsNotExist(err)
	}
	return killPending(string(status))
}

// killPending looks for SIGKILL among the pending signals of the thread and of its process.
func killPending(status string) bool {
	return slices.ContainsFunc([]string{"SigPnd", "ShdPnd"}, func(field string) bool {
		mask, err := statusMask(status, field)
		return err == nil && mask&(1<<(unix.SIGKILL-1)) != 0
	})
}

// statusField returns the value of a line of /proc/PID/status.
func statusField(status, field string) string {
	_, rest, _ := strings.Cut("\n"+status, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// statusMask is statusField for a hexadecimal bit mask.
func statusMask(status, field string) (uint64, error) {
	return strconv.ParseUint(statusField(status, field), 16, 64)
}
