package fuse

import (
	"runtime"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/fs/receipt"
)

func TestReceipts(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	running, hidden := uint32(unix.Gettid()), uint32(0)
	var table receiptTable
	expect := func(when string, r *taskReceipt, want receipt.State) {
		t.Helper()
		if got := r.State(); got != want {
			t.Errorf("%s: state %d, want %d", when, got, want)
		}
	}
	r, unseen := table.issue(running, 10), table.issue(hidden, 12)
	if table.issue(running, 10) != r {
		t.Error("one request has two receipts")
	}
	expect("a hidden task before the reply", unseen, receipt.Pending)
	table.replied(10)
	table.replied(12)
	expect("a hidden task after the reply", unseen, receipt.Applied)

	table.requested(&gofuse.InHeader{Unique: 8, Pid: running})
	expect("a runnable task, after an older request", r, receipt.Pending)
	table.requested(&gofuse.InHeader{Unique: 14, Pid: running})
	expect("after the task's next request", r, receipt.Applied)
	if len(table.unwritten)+len(table.latest) != 0 {
		t.Errorf("the table keeps %v and %v", table.unwritten, table.latest)
	}
}
