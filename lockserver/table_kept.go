package lockserver

import (
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// When a session ends because of its absence, the table keeps its file locks aside. They block nobody. A kept lock is
// dropped as soon as anybody gets a conflicting lock, or is told that it could. So a lock that is still kept has been
// as good as held all the time, and the same mount's next session may reclaim it.
//
// That a lock is free proves nothing, because a rival may have come and gone. A new leader has no kept locks.
const (
	fileReclaim FileOp = fileReturn + 1 + iota
	fileForget         // the predecessor's other locks; has no reply
)

// keptMax bounds the kept locks of all sessions. The oldest session's locks go first.
const keptMax = 1 << 16

// keptLocks are the file locks of ended sessions.
type keptLocks struct {
	byFile   map[LockID][]keptLock
	sessions []*keptSession // oldest first
	count    int            // the sum of the sessions' len(files)
}

type keptSession struct {
	blockstore.Session
	files []LockID // one element for each lock that was kept
}

type keptLock struct {
	FileLock
	of *keptSession
	// isAny stands for all locks of a delegated file, because the table may not have heard of the latest ones.
	isAny bool
}

// keepFiles keeps the file locks of a session that leaves the table.
func (t *Table) keepFiles(s *session) {
	k := &t.kept
	of := &keptSession{Writer: s.id, Token: s.absence.token}
	keep := func(id LockID, l keptLock) {
		k.byFile[id] = append(k.byFile[id], l)
		of.files = append(of.files, id)
	}
	for id := range s.delegated {
		keep(id, keptLock{of: of, isAny: true})
	}
	for id, f := range t.files {
		for _, h := range f.held {
			if h.s == s {
				keep(id, keptLock{FileLock: h.FileLock, of: of})
			}
		}
	}
	if len(of.files) == 0 {
		return
	}
	k.sessions = append(k.sessions, of)
	k.count += len(of.files)
	for k.count > keptMax {
		k.forget(k.sessions[0].Session)
	}
}

func (k *keptLocks) drop(id LockID, goes func(keptLock) bool) {
	if rest := slices.DeleteFunc(k.byFile[id], goes); len(rest) > 0 {
		k.byFile[id] = rest
	} else {
		delete(k.byFile, id)
	}
}

// contest drops the kept locks that l conflicts with.
func (k *keptLocks) contest(id LockID, l FileLock) {
	k.drop(id, func(kept keptLock) bool { return kept.isAny || kept.conflicts(l) })
}

func (k *keptLocks) forget(session blockstore.Session) {
	i := slices.IndexFunc(k.sessions, func(s *keptSession) bool { return s.Session == session })
	if i < 0 {
		return
	}
	of := k.sessions[i]
	k.sessions = slices.Delete(k.sessions, i, i+1)
	k.count -= len(of.files)
	for _, id := range slices.Compact(of.files) {
		k.drop(id, func(kept keptLock) bool { return kept.of == of })
	}
}

// covers reports whether the kept lock has kept out all that l would have.
func (kept keptLock) covers(l FileLock) bool {
	sameOwner := kept.Owner == l.Owner && kept.Flock == l.Flock
	strongEnough := kept.Type == FileWrite || l.Type == FileRead
	return kept.isAny || sameOwner && strongEnough && kept.Start <= l.Start && l.End <= kept.End
}

// reclaim gives s a lock of its predecessor. The lock stays kept until fileForget, so the request may be repeated.
func (t *Table) reclaim(s *session, r FileRequest) {
	owner := fileOwner{s, r.Lock.Owner}
	isValid := r.Lock.Start <= r.Lock.End && r.Lock.Type < FileUnlock && s.fileCnt < t.o.FileLocksMax
	isKept := slices.ContainsFunc(t.kept.byFile[r.ID], func(kept keptLock) bool {
		return kept.of.Session == s.absence.predecessor && kept.covers(r.Lock)
	})
	isFree := t.files[r.ID] == nil || t.files[r.ID].blocker(owner, r.Lock) == nil
	if !isValid || !isKept || !isFree {
		t.replyFile(s, FileReply{Ref: r.Ref, Kind: errors.KindAgain})
		return
	}
	t.setFile(t.fileEntry(r.ID), owner, r.Lock)
	t.replyFile(s, FileReply{Ref: r.Ref, OK: true})
}
