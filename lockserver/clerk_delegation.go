package lockserver

import (
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/progress"
)

// This file is the clerk's side of delegations. table_delegation.go has the protocol.
//
// A delegation has a price if its holder dies or sleeps. Any other request about the file then waits for the holder's
// lease and fences it, even if no lock is held. So a file earns a lasting delegation only by many requests. A far clerk
// cannot afford their round trips. It asks for an early delegation with its first request, and returns it once idle.

const (
	// delegateAfter is the number of requests about a file after which the clerk asks for a lasting delegation.
	delegateAfter = 32
	// delegateQuiet is how long the clerk does not ask again after a refusal or a recall.
	delegateQuiet = 5 * time.Second
	// An early delegation is idle after this time and so many round trips without a request. That outlasts the fsyncs
	// between two locks of a database's transaction.
	earlyIdleTime, earlyIdleTrips = 250 * time.Millisecond, 8
	// delegatedLocksMax bounds the locks of one file that the clerk grants itself.
	delegatedLocksMax = 64
	// lateRequestsMax is the number of queued requests at which the sender is woken. Fewer go with its next message.
	lateRequestsMax = 256
)

// fileUse is the clerk's record of a file whose locks were used lately.
type fileUse struct {
	requests    int
	ref         uint64 // of the fileDelegate that was sent or granted; 0: none
	delegated   bool
	lastRequest time.Time // kept up while isEarly
	quietUntil  time.Time // zero unless a delegation was refused or recalled
}

func (u *fileUse) isEarly() bool { return u.requests < delegateAfter }

// wantsDelegationLocked reports whether to ask for the delegation of a file that has none.
func (c *SessionClerk) wantsDelegationLocked(use *fileUse) bool {
	if !use.isEarly() {
		return time.Now().After(use.quietUntil)
	}
	wasContested := !use.quietUntil.IsZero()
	return !wasContested && time.Now().After(c.files.noEarlyUntil) && progress.IsFar(c.o.Link)
}

func (c *SessionClerk) requestDelegationLocked(id LockID, use *fileUse) {
	if use.ref == 0 && c.wantsDelegationLocked(use) {
		c.files.ref++
		use.ref = c.files.ref
		c.sendFileLocked(FileRequest{Ref: use.ref, Op: fileDelegate, ID: id})
	}
}

// ExpectFileLocks implements Clerk.
func (c *SessionClerk) ExpectFileLocks(ino uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refusedLocked() != nil || c.conn == nil || !c.conn.attached {
		return
	}
	id := LockID(ino)
	use := c.files.use(id, &c.out)
	use.lastRequest = time.Now()
	c.requestDelegationLocked(id, use)
}

// returnIdleDelegations returns the early delegations that are idle. The locks that are held stay.
func (c *SessionClerk) returnIdleDelegations() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, use := range c.files.uses {
		if use.delegated && use.isEarly() && time.Since(use.lastRequest) >= earlyIdleTime+earlyIdleTrips*c.o.Link.RoundTrip() {
			use.ref, use.delegated = 0, false
			c.sendFileLocked(FileRequest{Op: fileReturn, ID: id})
		}
	}
}

// decideLocked serves r without the server if the session has the file's delegation and r meets no other lock.
func (c *SessionClerk) decideLocked(r FileRequest) (reply FileReply, ok bool) {
	if c.conn == nil || !c.conn.attached {
		return reply, false
	}
	f := &c.files
	use := f.use(r.ID, &c.out)
	if use.isEarly() {
		use.requests++
		use.lastRequest = time.Now()
	}
	if !use.delegated {
		c.requestDelegationLocked(r.ID, use)
		return reply, false
	}
	held := fileLocks{held: f.held[r.ID]}
	if c.LeaseLeft() <= 0 || f.awaitsReply(r.ID) || len(held.held) >= delegatedLocksMax ||
		r.Lock.Type != FileUnlock && held.blocker(fileOwner{owner: r.Lock.Owner}, r.Lock) != nil {
		return reply, false
	}
	if r.Op == FileTest {
		r.Lock.Type = FileUnlock
		return FileReply{OK: true, Lock: r.Lock}, true
	}
	f.set(r.ID, r.Lock)
	if c.out.Files = append(c.out.Files, r); len(c.out.Files) >= lateRequestsMax {
		chans.Wake(c.wake)
	}
	return FileReply{OK: true}, true
}

// awaitsReply reports whether a request about id is unanswered. The server may then know of locks that held lacks.
func (f *clerkFiles) awaitsReply(id LockID) bool {
	for _, call := range f.calls {
		if call.req.ID == id {
			return true
		}
	}
	return false
}

// use returns the record of a file. A new record may replace another one, whose delegation is then returned through out.
func (f *clerkFiles) use(id LockID, out *ClientMsg) *fileUse {
	if use := f.uses[id]; use != nil {
		return use
	}
	if len(f.uses) >= delegationsMax {
		other := f.replaceableUse()
		if f.uses[other].ref != 0 {
			out.Files = append(out.Files, FileRequest{Op: fileReturn, ID: other})
		}
		delete(f.uses, other)
	}
	f.uses[id] = &fileUse{}
	return f.uses[id]
}

// replaceableUse prefers a file that was only opened, so that many opens displace no database's delegation.
func (f *clerkFiles) replaceableUse() (id LockID) {
	for id = range f.uses {
		if use := f.uses[id]; use.requests == 0 && use.quietUntil.IsZero() {
			break
		}
	}
	return id
}

// delegationReplied takes r if it is the grant, the refusal or the recall of a delegation.
func (f *clerkFiles) delegationReplied(r FileReply, out *ClientMsg) {
	if r.Ref == 0 {
		return // to a request that was decided here
	}
	for id, use := range f.uses {
		switch {
		case use.ref != r.Ref:
		case r.OK:
			use.delegated = true
		default:
			if use.delegated {
				out.Files = append(out.Files, FileRequest{Op: fileReturn, ID: id})
			}
			if use.delegated && use.isEarly() { // the rival may follow this session from file to file
				f.noEarlyUntil = time.Now().Add(delegateQuiet)
			}
			*use = fileUse{quietUntil: time.Now().Add(delegateQuiet)}
		}
	}
}
