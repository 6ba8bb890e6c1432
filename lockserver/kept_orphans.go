package lockserver

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

// A writer that lacks space waits for the orphan collector for at most releaseWait, which is less than a client's
// timeout for one attempt.
const releaseWait, releasePoll = 2 * time.Second, 20 * time.Millisecond

// keptList is the orphan list of a session that has ended because of its absence.
type keptList struct {
	writer blockstore.WriterID
	until  time.Time
}

// keepOrphans keeps a writer's list. Beyond away.SessionsMax, the oldest list goes.
func (t *Table) keepOrphans(now time.Time, writer blockstore.WriterID) {
	t.keptLists = append(t.keptLists, keptList{writer, now.Add(away.FenceAfter)})
	if len(t.keptLists) > away.SessionsMax {
		t.keptLists = t.keptLists[1:]
	}
}

// guardsKeptList reports whether id is the lock of a kept list.
func (t *Table) guardsKeptList(now time.Time, id LockID) bool {
	return id > LockOrphans && slices.ContainsFunc(t.keptLists, func(k keptList) bool {
		return LockOrphans+LockID(k.writer) == id && now.Before(k.until)
	})
}

// KeptOrphans returns the lists that this node keeps while it leads.
func (s *Server) KeptOrphans() away.KeptOrphans { return keptOrphans{s} }

type keptOrphans struct{ s *Server }

func (k keptOrphans) Writers() []uint64 {
	var lists []keptList
	k.withTable(func(t *Table) { lists = slices.Clone(t.keptLists) })
	return k.remaining(lists)
}

func (k keptOrphans) Release(ctx context.Context) {
	var lists []keptList
	k.withTable(func(t *Table) { lists, t.keptLists = t.keptLists, nil })
	ctx, cancel := context.WithTimeout(ctx, releaseWait)
	defer cancel()
	for len(k.remaining(lists)) > 0 {
		if retry.Sleep(ctx, releasePoll) != nil {
			return
		}
	}
}

// withTable calls f if this node leads.
func (k keptOrphans) withTable(f func(*Table)) {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	if r := k.s.reign; r != nil {
		f(r.table)
	}
}

// remaining returns the writers of the lists that still exist, and whose time is not over.
func (k keptOrphans) remaining(lists []keptList) (writers []uint64) {
	if len(lists) == 0 {
		return nil
	}
	var retired []blockstore.WriterID
	k.s.p.View(func(state *blockstore.State, _ uint64) { retired = state.Retired() })
	for _, list := range lists {
		if _, exists := slices.BinarySearch(retired, list.writer); exists && time.Now().Before(list.until) {
			writers = append(writers, uint64(list.writer))
		}
	}
	return writers
}
