package lockserver

import (
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

func fileLock(owner, start, end uint64, typ FileLockType) FileLock {
	return FileLock{Owner: owner, Start: start, End: end, Type: typ}
}

// fileReplies are the answers since the last look, by request.
func fileReplies(t *Table) map[uint64]FileReply {
	replies := map[uint64]FileReply{}
	for _, o := range t.Drain() {
		if o.File != nil {
			replies[o.File.Ref] = *o.File
		}
	}
	return replies
}

// repliesAfterDrains is fileReplies for a session that has no closes to drain, and says so at once.
func repliesAfterDrains(t *Table, id blockstore.WriterID, stream uint64) map[uint64]FileReply {
	replies := map[uint64]FileReply{}
	for out := t.Drain(); len(out) > 0; out = t.Drain() {
		for _, o := range slices.Clone(out) {
			if o.File != nil && o.File.Drain != 0 {
				t.Files(id, stream, []FileRequest{{Ref: o.File.Ref, Op: fileDrained}})
			} else if o.File != nil {
				replies[o.File.Ref] = *o.File
			}
		}
	}
	return replies
}

// TestWaiterBehindALoweredLock: who waits for a lock that another waiter lowers by its own grant gets it then.
func TestWaiterBehindALoweredLock(t *testing.T) {
	now := time.Unix(1000, 0)
	table := NewTable(TableOptions{}, 1, 1)
	table.Expect(now, 1, 10*time.Second, false)
	stream := (&attacher{t: t, table: table}).attach(now, 1, Claims{})
	const q, r, p = 1, 2, 3
	table.Files(1, stream, []FileRequest{
		{Ref: 1, Op: FileSet, ID: 7, Lock: fileLock(q, 0, 9, FileWrite)},
		{Ref: 2, Op: FileSet, ID: 7, Lock: fileLock(r, 10, 19, FileWrite)},
		{Ref: 3, Op: FileSet, ID: 7, Lock: fileLock(p, 0, 9, FileRead), Wait: true},
		{Ref: 4, Op: FileSet, ID: 7, Lock: fileLock(q, 0, 19, FileRead), Wait: true},
	})
	if got := fileReplies(table); len(got) != 2 {
		t.Fatalf("answers: %v", got)
	}
	table.Files(1, stream, []FileRequest{{Ref: 5, Op: FileSet, ID: 7, Lock: fileLock(r, 10, 19, FileUnlock)}})
	if got := fileReplies(table); !got[3].OK || !got[4].OK {
		t.Errorf("answers when the write lock is gone: %v", got)
	}
}

// TestNoCircleWithOneWhoOnlyTries: before grants begin all requests wait; one that is not to wait is no part of a circle.
func TestNoCircleWithOneWhoOnlyTries(t *testing.T) {
	for range 20 { // files are gone through in the order of a map
		now := time.Unix(1000, 0)
		table := NewTable(TableOptions{}, 1, 1)
		table.Expect(now, 1, 10*time.Second, true)
		table.Expect(now, 2, 10*time.Second, true)
		const q, p = 1, 2
		stream := (&attacher{t: t, table: table}).attach(now, 1, Claims{Files: []FileClaim{{7, fileLock(q, 0, 9, FileWrite)}, {8, fileLock(p, 0, 9, FileWrite)}}})
		table.Files(1, stream, []FileRequest{
			{Ref: 1, Op: FileSet, ID: 8, Lock: fileLock(q, 0, 9, FileWrite)},
			{Ref: 2, Op: FileSet, ID: 7, Lock: fileLock(p, 0, 9, FileWrite), Wait: true},
		})
		table.Ended(now, 2, 1, true)
		got := repliesAfterDrains(table, 1, stream)
		if _, answered := got[2]; answered || got[1].Kind != errors.KindAgain {
			t.Fatalf("answers when grants begin: %v", got)
		}
	}
}
