package lockserver

import (
	"context"

	"dfs/blockstore"
)

// Whoever gets the lock of an inode reads that inode next, and a file that goes to and fro is read where it was read last. So these blocks can be
// asked for along with the lock: the leader reads them once it has granted it, and they come with the grant, which saves a round trip. They are
// what a read at a replica would give that has applied Index; the leader leaves them out if it does not have them at once.

// FirstRead names the blocks that whoever asks for a lock reads first.
type FirstRead struct {
	ID    LockID
	Spans []blockstore.ReadSpan
}

// Brought is what a FirstRead found, beside the grant of that number.
type Brought struct {
	ID     LockID
	Number uint64
	Index  uint64                  // what the replica had applied
	Spans  []blockstore.ReadSpan   // of several requests for the lock they may be those of any
	Blocks []blockstore.ReadResult // of each span
}

// FirstReadMax bounds the blocks of one FirstRead.
const FirstReadMax = 16

// AcquireReading implements Clerk.
func (c *SessionClerk) AcquireReading(ctx context.Context, r Request, spans ...blockstore.ReadSpan) (*Brought, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refusedLocked(); err != nil {
		return nil, err
	}
	l := c.entryLocked(r.ID)
	held := l.pinnable(r.Mode)
	l.brought = nil
	if !held {
		l.reads = spans
	}
	if err := c.pinLocked(ctx, r); err != nil || held {
		return nil, err
	}
	brought := l.brought
	l.brought = nil
	return brought, nil
}

// readAlongLocked has the message that asks for l ask for its first reads, too.
func (c *SessionClerk) readAlongLocked(l *clerkLock) {
	if len(l.reads) > 0 {
		c.out.Reads = append(c.out.Reads, FirstRead{l.id, l.reads})
		l.reads = nil
	}
}

// broughtLocked takes what came along with a grant.
func (c *SessionClerk) broughtLocked(b Brought) {
	l := c.table.locks[b.ID]
	if l == nil || l.number != b.Number || len(b.Spans) == 0 || len(b.Blocks) != len(b.Spans) {
		return
	}
	l.brought = &b
}
