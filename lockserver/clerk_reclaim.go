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
	endedInReclaim := c.ended != nil && len(c.away.predecessor.FileLocks) > 0
	if endedInReclaim { // the leader was not told to forget the predecessor, so it still keeps what nobody has contested
		return c.away.predecessor
	}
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

func (a awayClerk) Reclaim(ctx context.Context, owners []away.FileOwner) (reclaimed []away.FileOwner, hasEnded bool) {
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
	if c.ended != nil {
		return nil, true
	}
	c.away.predecessor.FileLocks = nil
	if c.away.predecessor.Writer != 0 {
		c.sendFileLocked(FileRequest{Op: fileForget})
	}
	return reclaimed, false
}

// requestReclaims asks the leader for each lock, even under a delegation: only the leader knows who had the lock since.
func (c *SessionClerk) requestReclaims(owners []away.FileOwner) map[away.FileOwner][]*fileCall {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusedLocked() != nil {
		return nil
	}
	calls := map[away.FileOwner][]*fileCall{}
	for _, l := range c.away.predecessor.FileLocks {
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
