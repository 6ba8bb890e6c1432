package lockserver

import (
	"slices"
	"time"
)

// A flock or an OFD lock ends with its descriptor, but a mount learns of that only after close(2) has returned. So the
// table may still have the lock when a program on another mount asks for it. Before the table refuses a request that does
// not wait, or reports a lock to a test, it has the holders drain their closes:
//
//  1. The request stays in the file's queue. Each session in its way gets a FileReply with Drain set.
//  2. The clerk calls its holder's DrainCloses, which releases the locks of closed descriptors. Then it sends fileDrained.
//  3. The table grants the request as soon as it fits, and refuses it as soon as a drained session is in its way.
//
// A session that does not reply within drainWait counts as drained, and is not asked again until it is heard from.
const (
	fileDrained = fileForget + 1 // has no reply

	drainWait = time.Second
)

// sessionDrains is a session's part in these rules.
type sessionDrains struct {
	isSilent bool // it has missed a deadline, and sent no keep-alive since
	last     uint64
	asked    map[uint64]drain // by number
}

// drain is a question that a session has not answered.
type drain struct {
	w   *fileWait
	due time.Time
}

// mayDrainFor reports whether s is worth asking before a request of requester is refused. Only a mount's session may be
// absent, and a mount drains its own closes. A node's session serves many thin clients.
func (s *session) mayDrainFor(requester *session) bool {
	isReachable := s.stream != 0 && s.claims == nil && !s.drains.isSilent
	hasDrainedItself := s == requester && s.absence.isAllowed
	return isReachable && !hasDrainedItself
}

// awaitsDrains reports whether each lock in the way of w may belong to a closed descriptor. The first call asks the holders.
func (t *Table) awaitsDrains(f *fileLocks, w *fileWait) bool {
	var holders []*session
	for _, h := range f.held {
		if h.blocks(w.fileOwner, w.req.Lock) && !slices.Contains(holders, h.s) {
			holders = append(holders, h.s)
		}
	}
	if w.hasAsked {
		return !slices.ContainsFunc(holders, func(s *session) bool { return !slices.Contains(w.undrained, s) })
	}
	if slices.ContainsFunc(holders, func(s *session) bool { return !s.mayDrainFor(w.s) }) {
		return false
	}
	w.hasAsked = true
	w.undrained = holders
	for _, s := range holders {
		if s.drains.asked == nil {
			s.drains.asked = map[uint64]drain{}
		}
		s.drains.last++
		s.drains.asked[s.drains.last] = drain{w, t.lastTick.Add(drainWait)}
		t.replyFile(s, FileReply{Ref: s.drains.last, Drain: f.id})
	}
	return true
}

// drained ends the wait for a session's reply.
func (t *Table) drained(s *session, number uint64) {
	d, isAsked := s.drains.asked[number]
	if !isAsked {
		return
	}
	delete(s.drains.asked, number)
	d.w.undrained = without(d.w.undrained, s)
	if f := t.files[d.w.req.ID]; f != nil {
		t.advanceFile(f)
	}
}

// expireDrains is called at each Tick.
func (t *Table) expireDrains(now time.Time, s *session) {
	for number, d := range s.drains.asked {
		if now.After(d.due) {
			s.drains.isSilent = true
			t.drained(s, number)
		}
	}
}
