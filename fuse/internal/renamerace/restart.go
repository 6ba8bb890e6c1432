package renamerace

import (
	"path"
	"time"

	"dfs/fuse/internal/dcache"
	"dfs/fuse/internal/procfs"
)

// RestartEarly reports whether a task is in the first pass of a rename. If so, it records that the task's request about dir
// gets ESTALE, so that the second pass gets none.
func (tr *Tracker) RestartEarly(pid uint32, dir uint64) bool {
	call, ok := procfs.Task{PID: pid}.Rename()
	if !ok {
		return false
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.tasks[pid].pass != first {
		return false
	}
	// The new name may be in another directory. The second pass is then neither held nor refused.
	tr.tasks[pid] = task{pass: second, to: dcache.Name{Dir: dir, Name: path.Base(call.To)}, last: Lookup{Began: time.Now()}}
	return true
}

// HasBothNames reports whether the second pass of a task's rename has looked up both names, and found them such that the
// kernel goes on to check the permissions. The task then holds the locks of its directories, and uses no further name.
func (tr *Tracker) HasBothNames(pid uint32) bool {
	call, ok := procfs.Task{PID: pid}.Rename()
	tr.mu.Lock()
	defer tr.mu.Unlock()
	t := tr.tasks[pid]
	return ok && t.pass == ending && t.last.At == t.to && path.Base(call.To) == t.to.Name &&
		t.before.Ino != 0 && t.before.Ino != t.last.Ino && (t.last.Ino == 0 || !call.NoReplace)
}
