package lockserver

import (
	"testing"
	"time"

	"dfs/blockstore"
)

// attacher attaches sessions to a table, each time on a new stream.
type attacher struct {
	t      *testing.T
	table  *Table
	stream uint64
}

func (a *attacher) attach(now time.Time, id blockstore.WriterID, c Claims) uint64 {
	a.t.Helper()
	a.stream++
	if err := a.table.Attach(now, id, a.stream); err != nil {
		a.t.Fatal(err)
	}
	c.Done = true
	if _, err := a.table.Claims(now, id, a.stream, &c); err != nil {
		a.t.Fatal(err)
	}
	return a.stream
}

// TestOldRevoke: a revoke that was lost with its stream, and whose asker has given up, is not held against the holder when somebody asks again later.
func TestOldRevoke(t *testing.T) {
	const ttl = 10 * time.Second
	now := time.Unix(1000, 0)
	table := NewTable(TableOptions{}, 1, 1)
	all := attacher{t: t, table: table}
	const a, b = 1, 2
	table.Expect(now, a, ttl, false)
	table.Expect(now, b, ttl, false)
	onA, onB := all.attach(now, a, Claims{}), all.attach(now, b, Claims{})
	table.Acquire(now, a, onA, []Request{{7, Exclusive}})
	table.Acquire(now, b, onB, []Request{{7, Shared}})
	table.Drain()
	now = now.Add(3 * time.Second)
	table.Detach(now, b, onB)
	onA, onB = all.attach(now, a, Claims{Locks: []Claim{{ID: 7, Mode: Exclusive}}}), all.attach(now, b, Claims{})
	for range 240 {
		now = now.Add(250 * time.Millisecond)
		table.Received(now, a, onA)
		table.Received(now, b, onB)
		table.Tick(now)
	}
	table.Drain()
	table.Acquire(now, b, onB, []Request{{7, Shared}})
	table.Tick(now)
	asked := false
	for _, o := range table.Drain() {
		if o.Close != nil {
			t.Errorf("session %d is ended: %v", o.Session, o.Close)
		}
		asked = asked || o.Session == a && o.Revoke != nil
	}
	if !asked {
		t.Error("the holder is not asked")
	}
}

// TestLostReleaseOfOwnInode: a session lowers a lock of its own range to Shared for a revoke of the reign before, so this table
// has no entry of it, and the release is lost with its stream. The claim on the next stream stands in for the release.
func TestLostReleaseOfOwnInode(t *testing.T) {
	const owner, reader, inode, written = 1, 2, 100, 9
	now := time.Unix(1000, 0)
	table := NewTable(TableOptions{}, 2, 1)
	all := attacher{t: t, table: table}
	table.Expect(now, owner, 10*time.Second, true)
	table.Expect(now, reader, 10*time.Second, true)
	table.SetRanges(owner, []blockstore.InodeRange{{First: inode, Count: 2}})
	all.attach(now, owner, Claims{})
	onReader := all.attach(now, reader, Claims{})
	all.attach(now, owner, Claims{Locks: []Claim{{ID: inode, Mode: Shared}}, Given: []IDRun{{inode, 1}}, Floor: written})
	if err := table.Check(); err != nil {
		t.Fatal(err)
	}
	table.Acquire(now, reader, onReader, []Request{{inode, Shared}})
	if out := table.Drain(); len(out) != 1 || out[0].Grant == nil || out[0].Grant.MinIndex < written {
		t.Fatalf("a reader is answered with %+v, want a grant from index %d on", out, written)
	}
	table.Acquire(now, reader, onReader, []Request{{inode, Exclusive}})
	if out := table.Drain(); len(out) != 1 || out[0].Revoke == nil || out[0].Session != owner {
		t.Fatalf("a writer is answered with %+v, want a revoke to the owner", out)
	}
}

// TestManyGiven: a session that has made millions of files, every second of which went to others, can attach again.
func TestManyGiven(t *testing.T) {
	now := time.Unix(1000, 0)
	table := NewTable(TableOptions{}, 2, 1)
	table.Expect(now, 1, 10*time.Second, true)
	table.SetRanges(1, []blockstore.InodeRange{{First: 16, Count: 3 << 20}})
	runs := make([]IDRun, 3<<19)
	for i := range runs {
		runs[i] = IDRun{LockID(16 + 2*i), 1}
	}
	(&attacher{t: t, table: table}).attach(now, 1, Claims{Given: runs})
}
