package lockserver

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// clerkFiles are the session's file locks: what it holds, to be claimed again,
// and the requests that are not answered yet. Guarded by SessionClerk.mu.
type clerkFiles struct {
	ref   uint64
	calls map[uint64]*fileCall
	held  map[LockID][]fileHold // fileOwner.s is nil
	uses  map[LockID]*fileUse   // at most delegationsMax

	noEarlyUntil time.Time // no early delegation is requested before

	limits *fileLimits

	heldAtEnd map[LockID][]fileHold // see reclaimableLocked
}

type fileCall struct {
	req       FileRequest
	had       []FileLock // what it lets go or lowers, unless the claims have told that
	noted     bool       // what it asks for is noted as held before it is answered
	abandoned bool       // nobody waits any more: what it gets is let go
	stray     bool       // some of what it asks for was got by one that is abandoned
	reply     FileReply
	err       error
	done      chan struct{}
}

func (f *clerkFiles) init() {
	f.calls, f.held = map[uint64]*fileCall{}, map[LockID][]fileHold{}
	f.uses, f.limits = map[LockID]*fileUse{}, newFileLimits()
}

func (f *clerkFiles) set(id LockID, l FileLock) {
	held := setRange(f.held[id], fileOwner{owner: l.Owner}, l.normal())
	f.limits.recount(ownedFile{id, l.Owner}, held)
	if len(held) == 0 {
		delete(f.held, id)
	} else {
		f.held[id] = held
	}
}

func (f *clerkFiles) fail(cause error) {
	for _, call := range f.calls {
		call.err = cause
		close(call.done)
	}
	f.heldAtEnd = f.held
	f.init()
}

// letsGo reports whether r only lets locks go.
func (r FileRequest) letsGo() bool { return r.Op != FileTest && r.Lock.Type == FileUnlock }

// resend asks again, in order, what was not answered on an older stream; what lets go or lowers even if nobody waits for it any more,
// because the claims may have been made before.
func (f *clerkFiles) resend(out *ClientMsg) {
	refs := make([]uint64, 0, len(f.calls))
	for ref, call := range f.calls {
		if call.abandoned && !call.noted {
			delete(f.calls, ref)
			continue
		}
		refs = append(refs, ref)
	}
	slices.Sort(refs)
	for _, ref := range refs {
		out.Files = append(out.Files, f.calls[ref].req)
	}
}

// replied takes an answer. What was got for nobody any more is let go at once.
func (f *clerkFiles) replied(r FileReply, out *ClientMsg) {
	call := f.calls[r.Ref]
	if call == nil {
		f.delegationReplied(r, out)
		return
	}
	delete(f.calls, r.Ref)
	if r.OK && call.req.Op != FileTest { // a release, too: what was granted just before it may have been noted after it was asked for
		if call.abandoned && !call.noted {
			f.letStray(call.req, out)
		} else {
			f.set(call.req.ID, call.req.Lock)
		}
	}
	if !r.OK {
		for _, l := range call.had {
			f.set(call.req.ID, l)
		}
		if call.stray {
			f.letStray(call.req, out)
		}
	}
	call.reply = r
	close(call.done)
}

// letStray gives back what r has got for nobody. Where its owner has asked again for a lock, as programs do whose wait was interrupted, the answer
// to that decides.
func (f *clerkFiles) letStray(r FileRequest, out *ClientMsg) {
	var again []FileLock
	for _, call := range f.calls {
		q := call.req
		if q.Op == FileSet && !q.letsGo() && !call.abandoned && q.ID == r.ID && q.Lock.Owner == r.Lock.Owner && q.Lock.overlaps(r.Lock) {
			call.stray = true
			again = append(again, q.Lock)
		}
	}
	for _, h := range r.beyond(again) {
		r.Lock = h.FileLock
		f.undo(r, out)
	}
}

// within lists what the owner of r holds of its bytes.
func (f *clerkFiles) within(r FileRequest) (held []FileLock) {
	for _, h := range f.held[r.ID] {
		if h.owner == r.Lock.Owner && h.overlaps(r.Lock) {
			h.Start, h.End = max(h.Start, r.Lock.Start), min(h.End, r.Lock.End)
			held = append(held, h.FileLock)
		}
	}
	return held
}

// beyond is what r asks for outside of locks, which are of the same owner.
func (r FileRequest) beyond(locks []FileLock) []fileHold {
	o := fileOwner{owner: r.Lock.Owner}
	rest := []fileHold{{o, r.Lock}}
	for _, l := range locks {
		l.Type = FileUnlock
		rest = setRange(rest, o, l)
	}
	return rest
}

// note notes at once what call lets go, and a read lock where its owner has a lock already, which nobody can be in the way of: others may
// have what is free by that before the answer is here, so it must not be claimed.
func (f *clerkFiles) note(call *fileCall) {
	r, had := call.req, f.within(call.req)
	lowers := r.Op == FileSet && r.Lock.Type == FileRead && len(r.beyond(had)) == 0
	if call.noted = r.letsGo() || lowers; call.noted {
		call.had = had
		f.set(r.ID, r.Lock)
	}
}

// claiming is called before held is claimed: what calls have let go or lowered is told by that, and they cannot take it back.
func (f *clerkFiles) claiming() {
	clear(f.uses) // claims end all delegations
	for ref, call := range f.calls {
		if call.had = nil; call.req.letsGo() {
			f.set(call.req.ID, call.req.Lock) // again: what was granted just before may have been noted since
		}
		if call.abandoned && call.noted {
			delete(f.calls, ref)
		}
	}
}

// undo gives back what r has got: its owner holds what it held before, without a moment in which others could take that.
func (f *clerkFiles) undo(r FileRequest, out *ClientMsg) {
	locks := f.within(r)
	for _, h := range r.beyond(locks) {
		h.Type = FileUnlock
		locks = append(locks, h.FileLock)
	}
	for _, l := range locks {
		f.ref++
		out.Files = append(out.Files, FileRequest{Ref: f.ref, Op: FileSet, ID: r.ID, Lock: l})
	}
}

// FileLock sets or lets go a file lock.
func (c *SessionClerk) FileLock(ctx context.Context, id LockID, l FileLock, wait bool) error {
	l = l.normal()
	if l.Start > l.End || l.Type > FileUnlock {
		return errors.New(errors.KindInvalid, "file lock of bytes %d to %d, type %d, of inode %d is malformed", l.Start, l.End, l.Type, id)
	}
	done, err := c.chargeFileRequest(ctx, id, l)
	if err != nil {
		return err
	}
	defer done()
	if l.Flock && wait && l.Type != FileUnlock && c.convertsFlock(id, l) {
		// As on Linux, converting lets the old lock go first: else two converters wait for each other.
		unlock := l
		unlock.Type = FileUnlock
		if err := c.FileLock(ctx, id, unlock, false); err != nil {
			return err
		}
	}
	r := FileRequest{Op: FileSet, ID: id, Lock: l, Wait: wait}
	if err := c.extendFirst(ctx, r); err != nil {
		return err
	}
	_, err = c.fileCall(ctx, r)
	return err
}

// extendFirst takes those bytes of a read lock that its owner has not, all or none, if it has a write lock on others. What is left is a mere lowering, which is
// noted before it is asked for: of a request that does both, nobody could tell what to claim while it is not answered.
func (c *SessionClerk) extendFirst(ctx context.Context, r FileRequest) error {
	if r.Lock.Type != FileRead {
		return nil
	}
	c.mu.Lock()
	had := c.files.within(r)
	c.mu.Unlock()
	if !slices.ContainsFunc(had, func(l FileLock) bool { return l.Type == FileWrite }) {
		return nil
	}
	parts := r.beyond(had)
	for i, part := range parts {
		r.Lock = part.FileLock
		if _, err := c.fileCall(ctx, r); err != nil {
			for _, got := range parts[:i] {
				got.Type = FileUnlock
				_ = c.FileLock(ctx, r.ID, got.FileLock, false) // it goes also if nobody waits for that
			}
			return err
		}
	}
	return nil
}

func (c *SessionClerk) convertsFlock(id LockID, l FileLock) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.files.held[id], func(h fileHold) bool {
		return h.Flock && h.owner == l.Owner && h.Type != l.Type
	})
}

// TestFileLock tells what is in the way of l.
func (c *SessionClerk) TestFileLock(ctx context.Context, id LockID, l FileLock) (FileLock, error) {
	if l = l.normal(); l.Start > l.End || l.Type > FileWrite {
		return FileLock{}, errors.New(errors.KindInvalid, "test of a file lock of bytes %d to %d, type %d, of inode %d is malformed", l.Start, l.End, l.Type, id)
	}
	r, err := c.fileCall(ctx, FileRequest{Op: FileTest, ID: id, Lock: l})
	return r.Lock, err
}

// HoldsFileLock implements Clerk.
func (c *SessionClerk) HoldsFileLock(id LockID, owner uint64, flock bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.reclaimableLocked()[id], func(h fileHold) bool { return h.owner == owner && h.Flock == flock })
}

// ReleaseFileLocks lets go what owner has on the inode. It waits a short time
// for the answer, so that whoever is told of the close finds the locks free.
func (c *SessionClerk) ReleaseFileLocks(id LockID, owner uint64, flock bool) {
	l := FileLock{Owner: owner, Start: 0, End: 1<<64 - 1, Type: FileUnlock, Flock: flock}
	c.mu.Lock()
	some := slices.ContainsFunc(c.files.held[id], func(h fileHold) bool { return h.owner == owner && h.Flock == flock })
	for _, call := range c.files.calls {
		some = some || call.req.ID == id && call.req.Lock.Owner == owner && call.req.Lock.Flock == flock
	}
	c.mu.Unlock()
	if !some {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, time.Second)
	defer cancel()
	_, err := c.fileCall(ctx, FileRequest{Op: FileReleaseOwner, ID: id, Lock: l})
	if err != nil {
		c.o.Logger.Info("file locks will be released after reconnecting", "inode", id, "error", err)
	}
}

// fileCall sends a request and waits for its answer.
func (c *SessionClerk) fileCall(ctx context.Context, r FileRequest) (FileReply, error) {
	c.mu.Lock()
	if err := c.refusedLocked(); err != nil {
		c.mu.Unlock()
		return FileReply{}, err
	}
	if reply, ok := c.decideLocked(r); ok {
		c.mu.Unlock()
		return reply, nil
	}
	call := c.callFileLocked(r)
	c.mu.Unlock()
	return c.awaitFile(ctx, call)
}

func (c *SessionClerk) callFileLocked(r FileRequest) *fileCall {
	c.files.ref++
	r.Ref = c.files.ref
	call := &fileCall{req: r, done: make(chan struct{})}
	c.files.calls[r.Ref] = call
	c.files.note(call)
	c.report.noteRequest(r.ID)
	c.sendFileLocked(r)
	return call
}

func (c *SessionClerk) awaitFile(ctx context.Context, call *fileCall) (FileReply, error) {
	select {
	case <-call.done:
		return call.answer()
	case <-ctx.Done():
	}
	return c.giveUpFile(ctx, call)
}

func (c *SessionClerk) sendFileLocked(r FileRequest) {
	if c.conn != nil && c.conn.attached {
		c.out.Files = append(c.out.Files, r)
		chans.Wake(c.wake)
	}
}

// giveUpFile cancels a call. If the answer comes before the cancel took
// effect, it counts.
func (c *SessionClerk) giveUpFile(ctx context.Context, call *fileCall) (FileReply, error) {
	c.mu.Lock()
	c.sendFileLocked(FileRequest{Ref: call.req.Ref, Op: FileCancel, ID: call.req.ID})
	connected := c.conn != nil && c.conn.attached
	c.mu.Unlock()
	if connected && call.req.Wait {
		t := time.NewTimer(time.Second)
		defer t.Stop()
		select {
		case <-call.done:
		case <-t.C:
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-call.done:
		if r, err := call.answer(); !errors.Is(err, errors.KindInterrupted) {
			return r, err
		}
	default:
		call.abandoned = true
	}
	return FileReply{}, errors.New(errors.KindOf(ctx.Err()), "waiting for a file lock of inode %d: %w", call.req.ID, ctx.Err())
}

func (call *fileCall) answer() (FileReply, error) {
	switch r := call.reply; {
	case call.err != nil:
		return r, call.err
	case !r.OK:
		return r, errors.New(r.Kind, "file lock of inode %d: refused by the lock service", call.req.ID)
	default:
		return r, nil
	}
}
