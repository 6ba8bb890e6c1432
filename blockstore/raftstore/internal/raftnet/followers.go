package raftnet

import (
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// ContactWithin is how long after its last reply a follower counts as alive, so that the log is kept for it.
const ContactWithin = 10 * time.Second

// Followers tracks how far each follower's log reaches. Raft does not expose this, so it is learned from the replies
// that pass the transport. Positions are valid for one term only, because another leader may truncate a follower's
// log. The zero value is ready for use.
type Followers struct {
	mu    sync.Mutex
	term  uint64                      // in which the positions were learned
	since time.Time                   // when that term was first seen here
	at    map[raft.ServerID]*position // an id includes the incarnation
}

// position is what is known of one follower.
type position struct {
	known    bool
	match    uint64 // if known: raft sends the entries after this index next
	answered time.Time
}

// enter switches to term if it is newer. It returns false if term is over. The caller holds mu.
func (f *Followers) enter(term uint64, now time.Time) bool {
	if term > f.term || f.at == nil {
		f.term, f.since, f.at = term, now, make(map[raft.ServerID]*position)
	}
	return term == f.term
}

// position records contact with a follower and returns its position, or nil if term is over. The caller holds mu.
func (f *Followers) position(id raft.ServerID, term uint64, now time.Time) *position {
	if !f.enter(term, now) {
		return nil
	}
	p := f.at[id]
	if p == nil {
		p = new(position)
		f.at[id] = p
	}
	p.answered = now
	return p
}

// answered records the reply to an append request. A heartbeat proves contact only.
func (f *Followers) answered(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.position(id, args.Term, now)
	count := len(args.Entries)
	switch {
	case p == nil || resp.Term > args.Term || count == 0 && args.PrevLogEntry == 0:
	case !resp.Success: // raft retries one entry earlier, or after the follower's last
		p.known, p.match = true, max(min(args.PrevLogEntry, resp.LastLog+1), 1)-1
	case count > 0:
		p.known, p.match = true, args.Entries[count-1].Index
	default:
		p.known, p.match = true, args.PrevLogEntry
	}
}

// installed records that a follower has accepted a snapshot up to index.
func (f *Followers) installed(id raft.ServerID, term, index uint64, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.position(id, term, now); p != nil {
		p.known, p.match = true, index
	}
}

// alive reports whether a follower has replied recently, or the term is too young to say.
func (f *Followers) alive(id raft.ServerID, term uint64, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.enter(term, now) && now.Sub(f.heard(id).answered) <= ContactWithin
}

// Has reports whether a follower is known to have the log of term's leader up to index.
func (f *Followers) Has(id raft.ServerID, term, index uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.term == term && f.heard(id).match >= index
}

// heard returns what is known of a follower. The caller holds mu.
func (f *Followers) heard(id raft.ServerID) position {
	if p := f.at[id]; p != nil {
		return *p
	}
	return position{answered: f.since}
}

// Needed returns the first entry that a live follower among ids needs, or MaxUint64. A follower that needs an entry
// before oldest must copy and is ignored. One whose position is still unknown, early in a term, needs everything from
// oldest on.
func (f *Followers) Needed(term uint64, ids []raft.ServerID, oldest uint64, now time.Time) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	from := uint64(math.MaxUint64)
	if !f.enter(term, now) {
		return from
	}
	for _, id := range ids {
		p := f.heard(id)
		switch {
		case now.Sub(p.answered) > ContactWithin:
		case !p.known:
			from = min(from, oldest)
		case p.match+1 >= oldest: // raft also reads the entry at match
			from = min(from, max(p.match, oldest))
		}
	}
	return from
}
