package raftlog

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"sort"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
	"dfs/wal/seglog"
)

// Kind names an implementation of the log.
type Kind string

// The kinds of log.
const (
	KindSeg  Kind = "seglog" // segmented, recycled files
	KindBolt Kind = "boltdb" // hashicorp's raft-boltdb
)

// Options configures Open. A zero field means its default.
type Options struct {
	CacheBytes  int64         // bounds the newest entries in memory (32 MiB; negative: none)
	AheadBytes  int64         // roughly bounds the entries prefetched for sequential readers (24 MiB; negative: none)
	IdleRelease time.Duration // cached and prefetched entries are dropped after this time without use (5 s)
	Logger      *slog.Logger
	// Covered returns the last index of the newest snapshot. An append that leaves a gap is refused (KindInvalid)
	// unless the snapshot covers the gap. If nil, every gap is accepted.
	Covered func() uint64
	// HoldBytes returns the size at which the log is compacted despite HoldDeletes (nil: 2 GiB). It is
	// called with the log locked.
	HoldBytes func() int64
	// Needed returns the first entry that followers still need, which must not be below oldest. Such entries survive
	// compaction while the log is at most NeededBytes. Both are called with the log locked. If nil, none is needed.
	Needed      func(oldest uint64) uint64
	NeededBytes func() int64
	Seg         seglog.Options // for KindSeg; Open sets its Logger
}

// Store is a raft.LogStore over seglog or raft-boltdb. It caches the newest entries, reports sizes in bytes, and can
// defer compaction. The cache shares Log.Data with raft, so nobody may modify an entry's data.
//
// After installing a snapshot, raft appends far beyond the old entries. Store does not implement
// raft.MonotonicLogStore, because raft would then also delete acknowledged entries above the snapshot. Instead, an
// append that leaves a gap empties the log, since the snapshot covers everything before the gap. This also repairs a
// node that crashed between the snapshot and the append. See also Agree.
type Store struct {
	back     backend
	seg      *segBackend // back, if the log is of KindSeg; otherwise nil
	cache    tailCache
	prefetch prefetcher
	log      *slog.Logger
	covered  func() uint64

	needed      func(oldest uint64) uint64
	neededBytes func() int64

	mu               sync.Mutex // serializes appends and deletions
	deferrals        int
	deferredBytesMax func() int64
	loggedCut        bool   // a compaction despite the current deferrals has been logged
	deferred         uint64 // a postponed compaction removes the entries below this index; 0: none
}

// backend stores consecutive entries. Its modifying methods are not called concurrently.
type backend interface {
	first() uint64 // 0: empty
	last() uint64
	get(index uint64, out *raft.Log) error // raft.ErrLogNotFound
	append(logs []*raft.Log) error         // durable
	deleteFront(before uint64) error
	deleteBack(from uint64) error
	bytesSince(index uint64) int64
	diskBytes() int64
	close() error
}

var _ raft.LogStore = (*Store)(nil)

// Open opens or creates the log under dir: dir/log/ for KindSeg, dir/log.db for KindBolt. A directory that holds a log
// of the other kind is KindInvalid.
func Open(kind Kind, dir string, o Options) (*Store, error) {
	o.CacheBytes = cmp.Or(o.CacheBytes, 32<<20)
	// One and a half of the longest append request, so the next is read while one is sent.
	o.AheadBytes = cmp.Or(o.AheadBytes, 24<<20)
	o.IdleRelease = cmp.Or(o.IdleRelease, 5*time.Second)
	if o.HoldBytes == nil {
		o.HoldBytes = func() int64 { return 2 << 30 }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	segDir, boltFile := filepath.Join(dir, "log"), filepath.Join(dir, BoltFile)
	other := map[Kind]string{KindSeg: boltFile, KindBolt: segDir}[kind]
	if other == "" {
		return nil, errors.New(errors.KindInvalid, "unknown kind of log %q: use %q or %q", kind, KindSeg, KindBolt)
	}
	if exists(other) {
		return nil, errors.New(errors.KindInvalid, "the log under %s is of another kind than %q (%s is there): start "+
			"with the kind it was made with", dir, kind, other)
	}
	s := &Store{log: o.Logger, covered: o.Covered, needed: o.Needed, neededBytes: o.NeededBytes,
		deferredBytesMax: o.HoldBytes}
	s.cache.init(o.CacheBytes, o.IdleRelease)
	s.prefetch.init(o.AheadBytes, o.IdleRelease)
	var err error
	if kind == KindSeg {
		o.Seg.Logger = o.Logger
		s.seg, err = openSegBackend(segDir, o.Seg)
		s.back, s.prefetch.read, s.prefetch.limit = s.seg, s.seg.run, s.coldLimit
	} else {
		var bolt *boltBackend
		bolt, err = openBoltBackend(boltFile)
		s.back = retryingBackend{bolt, o.Seg.Disk}
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// coldLimit returns the first index that needs no disk read, because it is cached or beyond the end.
func (s *Store) coldLimit() uint64 {
	if first := s.cache.first(); first != 0 {
		return first
	}
	return s.back.last() + 1
}

// FirstIndex is the index of the oldest entry, 0 if there is none.
func (s *Store) FirstIndex() (uint64, error) { return s.back.first(), nil }

// LastIndex is the index of the newest entry, 0 if there is none.
func (s *Store) LastIndex() (uint64, error) { return s.back.last(), nil }

// GetLog reads one entry; raft.ErrLogNotFound if it is not there.
func (s *Store) GetLog(index uint64, out *raft.Log) error {
	if s.cache.get(index, out) {
		return nil
	}
	ok, epoch, err := s.prefetch.get(index, out)
	if ok {
		return err
	}
	if err := s.back.get(index, out); err != nil {
		return err
	}
	s.prefetch.note(out, epoch)
	return nil
}

// StoreLog is StoreLogs of one.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends logs, durably. An append that leaves a gap drops all older entries first.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := s.back.last(); last != 0 && logs[0].Index > last+1 {
		if err := s.skipGap(last, logs[0].Index); err != nil {
			return err
		}
	}
	if err := s.back.append(logs); err != nil {
		return err
	}
	s.cache.add(logs)
	if s.deferred != 0 && s.overdue() {
		return s.deleteDeferred()
	}
	return nil
}

// overdue reports whether the log is too large to defer compaction any longer.
func (s *Store) overdue() bool {
	if s.deferrals > 0 {
		return s.exceedsDeferralLimit()
	}
	return s.outgrown(s.neededBytes()) // without a deferral, only Needed defers a compaction, so neededBytes is set
}

// outgrown allows a sixteenth of slack, so that a compaction is worth its write.
func (s *Store) outgrown(limit int64) bool { return s.back.bytesSince(0) > limit+limit/16 }

// exceedsDeferralLimit reports whether the log has outgrown what is kept for a copying replica. That replica then gets
// a newer snapshot and copies what has changed since.
func (s *Store) exceedsDeferralLimit() bool {
	limit := s.deferredBytesMax()
	if !s.outgrown(limit) {
		return false
	}
	if !s.loggedCut {
		s.loggedCut = true
		s.log.Info("the log that is kept for a replica that copies has reached its limit and is cut", "bytes",
			s.back.bytesSince(0), "limit", limit)
	}
	return true
}

// Agree removes the entries up to a snapshot's last index, unless the log has that entry with the same term.
//
// Without such a match the entries may be uncommitted ones of an old leader. Raft keeps them after installing a
// snapshot, and as a leader this node would send them to a slow follower in place of the committed ones.
func (s *Store) Agree(index, term uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, last := s.back.first(), s.back.last()
	if first == 0 || first > index {
		return nil
	}
	if last >= index {
		var l raft.Log
		if err := s.back.get(index, &l); err != nil || l.Term == term {
			return err
		}
	}
	s.log.Info("log entries that may not be what the snapshot covers are removed", "first", first, "last", last,
		"snapshot", index)
	if last <= index {
		return s.reset()
	}
	s.deferred = 0
	return s.cutFront(index + 1)
}

// reset removes all entries.
func (s *Store) reset() error {
	s.cache.drop()
	s.deferred = 0
	defer s.prefetch.dropAll()
	return s.back.deleteBack(s.back.first())
}

func (s *Store) skipGap(last, next uint64) error {
	if s.covered != nil && s.covered() < next-1 {
		return errors.New(errors.KindInvalid, "raft appends entry %d to a log that ends at %d, but the snapshot only "+
			"reaches %d: this node must fetch its state anew", next, last, s.covered())
	}
	s.log.Info("the log begins anew behind a snapshot", "oldLast", last, "next", next)
	return s.reset()
}

// DeleteRange removes the entries from lo to hi, which must reach an end of the log. A removal at the front is
// deferred while HoldDeletes is in effect.
func (s *Store) DeleteRange(lo, hi uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, last := s.back.first(), s.back.last()
	switch {
	case first == 0 || lo > hi || hi < first || lo > last:
		return nil
	case hi >= last:
		from := max(lo, first)
		s.cache.dropFrom(from)
		defer s.prefetch.dropAll()
		return s.back.deleteBack(from)
	case lo <= first:
		if s.deferrals > 0 && !s.exceedsDeferralLimit() {
			s.deferred = max(s.deferred, hi+1)
			return nil
		}
		return s.deleteFront(max(s.deferred, hi+1))
	}
	return errors.New(errors.KindInvalid, "delete log entries %d to %d out of the middle of %d to %d: a log has no "+
		"holes", lo, hi, first, last)
}

// deleteFront removes the entries below before, and defers the removal of those that followers need.
func (s *Store) deleteFront(before uint64) error {
	s.deferred = 0
	if last := s.back.last(); before > last { // the tail was truncated meanwhile; raft's next compaction removes the rest
		before = last
	}
	if from := s.neededFrom(before); from < before {
		s.deferred, before = before, from
	}
	if before <= s.back.first() {
		return nil
	}
	return s.cutFront(before)
}

// cutFront removes the entries below before.
func (s *Store) cutFront(before uint64) error {
	s.cache.dropBefore(before)
	defer s.prefetch.dropBefore(before)
	return s.back.deleteFront(before)
}

// neededFrom returns the first entry that followers need and that the log has room for, but at most before.
func (s *Store) neededFrom(before uint64) uint64 {
	if s.needed == nil {
		return before
	}
	oldest := s.back.last() + 1 - s.TrailingFor(s.neededBytes())
	if oldest >= before {
		return before
	}
	return min(before, s.needed(oldest))
}

// Trim carries out a deferred compaction as far as followers allow, and returns the bytes still kept for them. It does
// not wait for the disk: during an append it does nothing and done is false.
func (s *Store) Trim() (spare int64, done bool) {
	if !s.mu.TryLock() {
		return 0, false
	}
	defer s.mu.Unlock()
	if s.deferred != 0 && (s.deferrals == 0 || s.exceedsDeferralLimit()) {
		if err := s.deleteDeferred(); err != nil {
			s.log.Error("removing log entries failed", "err", err) // a dead log fails the next append, too
		}
	}
	return s.spare(), true
}

// spare returns the bytes that are kept only for followers. The caller holds mu.
func (s *Store) spare() int64 {
	if s.deferrals > 0 || s.deferred == 0 {
		return 0
	}
	return s.back.bytesSince(0) - s.back.bytesSince(s.deferred)
}

// HoldDeletes defers compaction, for a replica that is copying, until release is called or the log exceeds
// Options.HoldBytes. Release may be called more than once. A removal of all entries is never deferred, because
// it may be that of a conflicting tail.
func (s *Store) HoldDeletes() (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deferrals++
	return sync.OnceFunc(s.release)
}

func (s *Store) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deferrals--
	if s.deferrals > 0 {
		return
	}
	s.loggedCut = false
	if s.deferred == 0 {
		return
	}
	if err := s.deleteDeferred(); err != nil {
		s.log.Error("removing log entries failed", "err", err) // a dead log fails the next append, too
	}
}

// deleteDeferred carries out the deferred compaction.
func (s *Store) deleteDeferred() error {
	if s.back.first() == 0 {
		s.deferred = 0
		return nil
	}
	return s.deleteFront(s.deferred)
}

// Bytes returns the size of all entries on disk.
func (s *Store) Bytes() int64 { return s.back.bytesSince(0) }

// DiskBytes returns the size of the log's files, spare segments included.
func (s *Store) DiskBytes() int64 { return s.back.diskBytes() }

// BytesSince returns the size on disk of the entries from index on.
func (s *Store) BytesSince(index uint64) int64 { return s.back.bytesSince(index) }

// TrailingFor returns how many of the newest entries fit into bytes, which is the value for raft's TrailingLogs.
func (s *Store) TrailingFor(bytes int64) uint64 {
	first, last := s.back.first(), s.back.last()
	if first == 0 {
		return 0
	}
	n := last - first + 1
	return n - uint64(sort.Search(int(n), func(i int) bool { return s.back.bytesSince(first+uint64(i)) <= bytes }))
}

// SegStats returns the counters of a seglog; ok is false for other kinds.
func (s *Store) SegStats() (st seglog.Stats, ok bool) {
	if s.seg == nil {
		return st, false
	}
	return s.seg.log.Stats(), true
}

// CacheBytes returns the bytes of cached and prefetched entries.
func (s *Store) CacheBytes() int64 { return s.cache.size() + s.prefetch.size() }

// Close closes the log. Calls after it fail.
func (s *Store) Close() error {
	s.cache.close()
	s.prefetch.close()
	return s.back.close()
}
