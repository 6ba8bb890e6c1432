package lockserver

import (
	"context"
	"slices"

	"dfs/internal/vocab/away"
)

// This file passes file locks on to the same mount's next session. table_kept.go has the leader's side.

// reclaimableLocked returns the file locks that the session holds, or that its successor may reclaim.
func (c *SessionClerk) reclaimableLocked() map[LockID][]fileHold {
	if c.ended != nil && c.away.isAllowed {
		return c.files.heldAtEnd
	}
	return c.files.held
}

func (a awayClerk) AsPredecessor() away.Predecessor {
	c := a.c
	c.mu.Lock()
	defer c.mu.Unlock()
	p := away.Predecessor{Writer: uint64(c.ses.Writer), Token: c.ses.Token}
	for id, held := range c.reclaimableLocked() {
		for _, h := range held {
			owner := away.FileOwner{Ino: uint64(id), Owner: h.Owner, Flock: h.Flock}
			l := away.FileLock{FileOwner: owner, Start: h.Start, End: h.End, Write: h.Type == FileWrite, PID: h.PID}
			p.FileLocks = append(p.FileLocks, l)
		}
	}
	return p
}

func (a awayClerk) Reclaim(ctx context.Context, owners []away.FileOwner) (reclaimed []away.FileOwner) {
	c := a.c
	calls := c.requestReclaims(owners)
	for owner, ownerCalls := range calls {
		isWhole := true
		for _, call := range ownerCalls {
			_, err := c.awaitFile(ctx, call)
			isWhole = isWhole && err == nil
		}
		if isWhole {
			reclaimed = append(reclaimed, owner)
		} else {
			c.ReleaseFileLocks(LockID(owner.Ino), owner.Owner, owner.Flock)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.away.predecessor.Writer != 0 {
		c.sendFileLocked(FileRequest{Op: fileForget})
	}
	return reclaimed
}

// requestReclaims asks the leader for each lock, even under a delegation: only the leader knows who had the lock since.
func (c *SessionClerk) requestReclaims(owners []away.FileOwner) map[away.FileOwner][]*fileCall {
	c.mu.Lock()
	defer c.mu.Unlock()
	locks := c.away.predecessor.FileLocks
	c.away.predecessor.FileLocks = nil
	if c.refusedLocked() != nil {
		return nil
	}
	calls := map[away.FileOwner][]*fileCall{}
	for _, l := range locks {
		if !slices.Contains(owners, l.FileOwner) {
			continue
		}
		lock := FileLock{Owner: l.Owner, Start: l.Start, End: l.End, Type: FileRead, PID: l.PID, Flock: l.Flock}
		if l.Write {
			lock.Type = FileWrite
		}
		call := c.callFileLocked(FileRequest{Op: fileReclaim, ID: LockID(l.Ino), Lock: lock})
		calls[l.FileOwner] = append(calls[l.FileOwner], call)
	}
	return calls
}
