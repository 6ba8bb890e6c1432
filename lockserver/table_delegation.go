package lockserver

import (
	"maps"
	"slices"

	"dfs/internal/base/errors"
)

// A session that is alone in locking a file may hold the file's delegation. Its clerk then decides the file's locks itself,
// and sends its requests late and in batches. The table's locks of that file lag behind, so no other session may see them:
//
//  1. A request of another session is deferred. The table recalls the delegation with a second reply to fileDelegate.
//  2. The clerk sends fileReturn behind its remaining requests.
//  3. The table serves the deferred requests.
//
// A session's claims and its end also end its delegations.
const (
	fileDelegate FileOp = FileCancel + 1 + iota
	fileReturn          // has no reply
)

// delegationsMax bounds the delegations of one session.
const delegationsMax = 64

// delegation is the table's record of a delegated file.
type delegation struct {
	s        *session
	ref      uint64 // of the fileDelegate
	deferred []deferredRequest
}

type deferredRequest struct {
	s      *session
	stream uint64
	req    FileRequest
}

// delegate grants a delegation if no other session uses the file's locks.
func (t *Table) delegate(s *session, r FileRequest) {
	f := t.files[r.ID]
	alone := f == nil || len(f.queue) == 0 && !slices.ContainsFunc(f.held, func(h fileHold) bool { return h.s != s })
	hasKept := len(t.kept.byFile[r.ID]) > 0 // the clerk's own grants would not contest them
	if !alone || hasKept || t.awaited > 0 || t.delegations[r.ID] != nil || len(s.delegated) >= delegationsMax ||
		s.fileCnt+delegatedLocksMax >= t.o.FileLocksMax {
		t.replyFile(s, FileReply{Ref: r.Ref, Kind: errors.KindAgain})
		return
	}
	if s.delegated == nil {
		s.delegated = map[LockID]struct{}{}
	}
	s.delegated[r.ID] = struct{}{}
	t.delegations[r.ID] = &delegation{s: s, ref: r.Ref}
	t.replyFile(s, FileReply{Ref: r.Ref, OK: true})
}

// deferForRecall reports whether r is about a file that another session has the delegation of. The caller is then done with r.
func (t *Table) deferForRecall(s *session, r FileRequest) bool {
	d := t.delegations[r.ID]
	if d == nil || d.s == s || r.Op == fileDelegate || r.Op == fileReturn {
		return false
	}
	if d.s.isAbsent() {
		t.fenceAbsent(d.s)
	}
	if len(d.deferred) == 0 {
		t.replyFile(d.s, FileReply{Ref: d.ref, Kind: errors.KindInterrupted})
	}
	switch {
	case len(d.deferred) < t.o.FileLocksMax:
		d.deferred = append(d.deferred, deferredRequest{s, s.stream, r})
	case r.Op != FileCancel: // the clerk gives back a lock that it gets after a cancel
		t.replyFile(s, FileReply{Ref: r.Ref, Kind: errors.KindNoLocks})
	}
	return true
}

// fileLimit returns how many file locks s may have before a request about id is refused. A request under a delegation has
// succeeded already, so it gets the room that claims have.
func (t *Table) fileLimit(s *session, id LockID) int {
	if _, delegated := s.delegated[id]; delegated {
		return 2 * t.o.FileLocksMax
	}
	return t.o.FileLocksMax
}

// endDelegation ends the delegation of id if s has it. The table's locks of the file must be up to date.
func (t *Table) endDelegation(s *session, id LockID) {
	d := t.delegations[id]
	if d == nil || d.s != s {
		return
	}
	delete(t.delegations, id)
	delete(s.delegated, id)
	for _, w := range d.deferred {
		t.Files(w.s.id, w.stream, []FileRequest{w.req})
	}
}

func (t *Table) endDelegations(s *session) {
	for _, id := range slices.Sorted(maps.Keys(s.delegated)) {
		t.endDelegation(s, id)
	}
}
