package dcache

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// retryQuiet is the time after a refused READ in which the kernel's retry may arrive.
	retryQuiet = 100 * time.Millisecond
	// retryMemory is how long a refused READ is remembered. Few READs take longer.
	retryMemory = 10 * time.Second
	// recentMax is the number of replies that are remembered.
	recentMax = 1 << 12
)

// Mark is a point in the sequence of drops: the number of drops so far.
type Mark uint64

// Registry records which names the kernel may hold and until when, which replies were recent, and what was dropped
// while requests were in flight. It never talks to the kernel.
//
// Invariant: a name is in the registry before its reply is written, or the reply's timeout is 0.
type Registry struct {
	born time.Time
	mu   sync.Mutex

	drops   Mark
	dropped map[uint64]Mark // each inode's last drop, while an older request is in flight
	active  map[Mark]int    // requests in flight, by their marks
	pruned  Mark            // drops up to this one are forgotten
	pause   pause
	refused map[uint64]time.Time // when a READ of the inode was last refused; see RefuseShortRead

	recent  [recentMax]reply // a ring of the last replies that had a timeout
	replies uint64           // their total number

	dirs     map[uint64]*dirNames
	count    int          // of the names in dirs
	lastLoss time.Time    // when a directory last lost names that the kernel had
	moving   map[Name]int // the names of RENAMEs in flight

	lost map[uint64]HeldName // by inode; see lost.go

	stability
	gates       map[uint64]*gate
	gatesClosed atomic.Int32

	sharedQuiet time.Duration
	stableMax   time.Duration // the longest timeout of a name in a stable directory
	noNames     bool
}

// reply is a reply that had a timeout, either for the attributes of ino or for a name in dir.
type reply struct {
	ino, dir uint64
	at       time.Time
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry {
	return &Registry{
		born: time.Now(), dropped: map[uint64]Mark{}, active: map[Mark]int{}, refused: map[uint64]time.Time{},
		dirs: map[uint64]*dirNames{}, moving: map[Name]int{}, sharedQuiet: sharedQuiet, stableMax: stableTimeoutMax,
		states: map[uint64]*dirState{}, readers: map[uint64]*reader{}, gates: map[uint64]*gate{},
		lost: map[uint64]HeldName{},
	}
}

// Begin records the start of a request. End must follow.
func (r *Registry) Begin() Mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active[r.drops]++
	return r.drops
}

// End records the end of the request that began at mark.
func (r *Registry) End(mark Mark) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endLocked(mark)
}

func (r *Registry) endLocked(mark Mark) {
	if r.active[mark]--; r.active[mark] <= 0 {
		delete(r.active, mark)
		r.prune()
	}
}

// prune forgets the drops that are older than every request in flight.
func (r *Registry) prune() {
	if len(r.dropped) == 0 {
		return
	}
	oldest := r.drops
	for mark := range r.active {
		oldest = min(oldest, mark)
	}
	if oldest == r.pruned {
		return
	}
	r.pruned = oldest
	maps.DeleteFunc(r.dropped, func(_ uint64, at Mark) bool { return at <= oldest })
}

// AttrTimeout returns the timeout for the attributes of ino in the reply to the request that began at mark. That is ttl,
// or 0 if the attributes were dropped since.
func (r *Registry) AttrTimeout(mark Mark, ino uint64, ttl time.Duration) time.Duration {
	if ttl <= 0 {
		return 0
	}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dropped[ino] > mark {
		return 0
	}
	r.remember(reply{ino: ino, at: now})
	return ttl
}

// Read is a READ that fills pages.
type Read struct {
	Ino       uint64
	PID       uint32
	Mark      Mark      // at its arrival
	Since     time.Time // its arrival
	IsOnePage bool
}

// RefuseShortRead reports whether a READ that ended at the end of the file must fail, so that the kernel retries it.
//
// fuse_read_update_size ignores the shorter size if the inode was invalidated during the READ, so such a READ is refused.
// But the retry reads one page, and a program would see its failure. So a READ of one page is served if it arrived within
// retryQuiet of a refusal, however long it then took.
func (r *Registry) RefuseShortRead(read Read) bool {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	isRetry := read.IsOnePage && read.Since.Sub(r.refused[read.Ino]) < retryQuiet
	if isRetry || r.dropped[read.Ino] <= r.pause.earliestMark(read) {
		return false
	}
	r.refused[read.Ino] = now
	return true
}

func (r *Registry) remember(sent reply) {
	r.recent[r.replies%recentMax] = sent
	r.replies++
}

// lastAttrReply returns when the attributes of ino last got a timeout. If the ring may have overwritten that reply, the
// result is the time of the oldest reply in the ring.
func (r *Registry) lastAttrReply(ino uint64) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	var at time.Time
	for i := uint64(1); i <= min(r.replies, recentMax); i++ {
		sent := r.recent[(r.replies-i)%recentMax]
		if sent.ino == ino {
			return sent.at
		}
		at = sent.at
	}
	if r.replies <= recentMax {
		return time.Time{}
	}
	return at
}

// repliedSince returns the inodes and directories of the remembered replies from t on.
func (r *Registry) repliedSince(t time.Time) (inos, dirs map[uint64]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	inos, dirs = map[uint64]bool{}, map[uint64]bool{}
	for i := uint64(1); i <= min(r.replies, recentMax); i++ {
		sent := r.recent[(r.replies-i)%recentMax]
		if sent.at.Before(t) {
			break
		}
		if sent.ino != 0 {
			inos[sent.ino] = true
		} else {
			dirs[sent.dir] = true
		}
	}
	return inos, dirs
}

// markRequests marks the attributes of ino as dropped for all requests in flight.
func (r *Registry) markRequests(ino uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.markRequestsLocked(ino)
}

func (r *Registry) markRequestsLocked(ino uint64) {
	r.drops++
	if len(r.active) > 0 {
		r.dropped[ino] = r.drops
	}
}

// drop is markRequests for an inode that may change.
func (r *Registry) drop(ino uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropLocked(ino)
}

func (r *Registry) dropLocked(ino uint64) {
	r.markRequestsLocked(ino)
	if d := r.states[ino]; d != nil {
		d.watched = false
		d.changed(time.Now())
	}
}

// Sweep frees the entries that have run out by now.
func (r *Registry) Sweep(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweepNames(now)
	maps.DeleteFunc(r.lost, func(_ uint64, n HeldName) bool { return now.Sub(n.Until) > LossMemory })
	maps.DeleteFunc(r.refused, func(_ uint64, at time.Time) bool { return now.Sub(at) > retryMemory })
}

// AgeReplies makes the remembered replies older by d. Tests use it.
func (r *Registry) AgeReplies(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.recent {
		r.recent[i].at = r.recent[i].at.Add(-d)
	}
}
