// Package remains saves the data in slots that healing cannot rebuild.
//
// Nodes pull whole slots. So a row that too few shards have keeps its slot from being rebuilt, even if no file uses that
// row any more, as after a punch or an overwrite. The other rows then stay without redundancy.
//
// # Contract
//
// An Examiner reads what the working copies have of such a slot, and compares that with the pointers to the slot:
//
//   - If every block that the file uses is readable, the mover rewrites the piece. The new slot has just these blocks.
//   - If that holds for each snapshot too, the slot is damaged, but not lost. A snapshot cannot be rewritten, so its
//     blocks lack redundancy until it is removed.
//
// The Examiner changes no slot and frees none, so no block is ever made up. Its findings are hints. A rewrite is an
// ordinary move: it reads the pointer again under the file's lock, verifies each block against the writer's checksum,
// and fails if one is unreadable. The pointer changes only after all shards of the new slot are synced, by a record
// that a deposed leader's session cannot commit. The collector frees the old slot once no view points to it. So a
// crash or an outdated finding costs at most a needless rewrite. Findings are not stored: each term starts without any.
//
// All requests are those of ordinary reads and writes.
package remains

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// While its copies do not change, a segment is examined again after pauses that grow from pauseMin to pauseMax. That
// finds further rot and smaller pointers, and repeats a rewrite that has failed.
const pauseMin, pauseMax = time.Minute, time.Hour

// Cluster is what an Examiner needs of the leader.
type Cluster interface {
	// Readable returns a slot's owner, and the blocks that the copies supply now. Without a block, the owner is unknown.
	Readable(ctx context.Context, copies []pool.Location, ref slot.Ref) slot.Info
	// Page reads a map page, at minIndex or later. An absent page is all zeros.
	Page(ctx context.Context, v blockstore.View, at filemap.PageAddr, minIndex uint64) ([]byte, error)
	// Snapshots lists the snapshots, oldest first.
	Snapshots() []blockstore.View
}

// Damage is the slots of one segment that cannot be rebuilt, although each block that a view uses is readable.
type Damage struct {
	Slots slot.Set
	Views []blockstore.View // the snapshots that point to these slots
}

// finding is the last examination of a segment.
type finding struct {
	Damage
	copies  []table.Copy // that worked
	retryAt time.Time
	backoff retry.Backoff
}

// Examiner serves one term of a leader. Only one Round may run at a time.
type Examiner struct {
	cluster Cluster
	rewrite func([]slot.Owner)

	mu       sync.Mutex
	findings map[slot.SegmentID]finding
}

// New returns an Examiner that passes pieces to rewrite, which must not block.
func New(cluster Cluster, rewrite func([]slot.Owner)) *Examiner {
	return &Examiner{cluster: cluster, rewrite: rewrite, findings: map[slot.SegmentID]finding{}}
}

// Damage returns what the rounds have found.
func (e *Examiner) Damage() map[slot.SegmentID]Damage {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := map[slot.SegmentID]Damage{}
	for id, f := range e.findings {
		if f.Slots != "" {
			all[id] = f.Damage
		}
	}
	return all
}

// Round examines the table at the given log index. working has the disks that are not known to be down.
func (e *Examiner) Round(ctx context.Context, t *table.Table, index uint64, working map[slot.DiskID]pool.Location) {
	works := func(c table.Copy) bool { _, ok := working[c.Disk]; return ok }
	for _, s := range e.due(t, works) {
		var from []pool.Location
		copies := workingCopies(s, works)
		for _, c := range copies {
			at := working[c.Disk]
			at.Shard, at.Incomplete = c.Shard, !c.Complete()
			from = append(from, at)
		}
		damage := e.examine(ctx, s.ID, s.Lacking(works), from, index)
		if ctx.Err() != nil {
			return
		}
		e.record(s.ID, copies, damage)
	}
}

func workingCopies(s *table.Segment, works func(table.Copy) bool) []table.Copy {
	return slices.DeleteFunc(slices.Clone(s.Copies), func(c table.Copy) bool { return !works(c) })
}

// isStuck reports whether enough shards of a segment work, but some slot is missing from too many of them.
func isStuck(s *table.Segment, works func(table.Copy) bool) bool {
	lacksSlots := func(c table.Copy) bool { return c.Missing != "" }
	isFilled := func(c table.Copy) bool { return !c.Pending && works(c) }
	return slices.ContainsFunc(s.Copies, lacksSlots) && s.Decodes(isFilled) && s.Lacking(works) != ""
}

// due returns the segments to examine, and forgets those that are no longer stuck.
func (e *Examiner) due(t *table.Table, works func(table.Copy) bool) (due []*table.Segment) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id := range e.findings {
		if s := t.Segment(id); s == nil || !isStuck(s, works) {
			delete(e.findings, id)
		}
	}
	for _, s := range t.Segments {
		if !isStuck(s, works) {
			continue
		}
		if f := e.findings[s.ID]; !time.Now().Before(f.retryAt) || !slices.Equal(f.copies, workingCopies(s, works)) {
			due = append(due, s)
		}
	}
	return due
}

func (e *Examiner) record(id slot.SegmentID, copies []table.Copy, damage Damage) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.findings[id]
	if !slices.Equal(f.copies, copies) {
		f = finding{copies: copies, backoff: retry.Backoff{Min: pauseMin, Max: pauseMax}}
	}
	f.Damage = damage
	f.retryAt = time.Now().Add(f.backoff.Next())
	e.findings[id] = f
}

// examine reads slots of one segment, and asks for the rewrites that can succeed.
func (e *Examiner) examine(ctx context.Context, id slot.SegmentID, slots slot.Set, from []pool.Location,
	index uint64) (damage Damage) {
	var rewrites []slot.Owner
	for n := range slots.All() {
		readable := e.cluster.Readable(ctx, from, slot.Ref{Segment: id, Slot: n})
		if readable.Mask == 0 {
			continue
		}
		live, isWhole := e.pointer(ctx, blockstore.Live, readable, index)
		if !isWhole {
			continue
		}
		if readable.Mask.Count() < live.Stored { // otherwise the nodes' pulls will succeed
			rewrites = append(rewrites, readable.Owner)
		}
		views, areWhole := e.snapshotsWith(ctx, readable, index)
		if !areWhole {
			continue
		}
		damage.Slots = damage.Slots.Union(slot.SetOf(n))
		damage.Views = slices.Compact(slices.Sorted(slices.Values(append(views, damage.Views...))))
	}
	if len(rewrites) > 0 {
		e.rewrite(rewrites)
	}
	return damage
}

// snapshotsWith returns the snapshots that point to a slot, and whether they all use only readable blocks.
func (e *Examiner) snapshotsWith(ctx context.Context, readable slot.Info,
	index uint64) (views []blockstore.View, areWhole bool) {
	for _, v := range e.cluster.Snapshots() {
		p, isWhole := e.pointer(ctx, v, readable, index)
		if !isWhole {
			return nil, false
		}
		if p.Mask != 0 {
			views = append(views, v)
		}
	}
	return views, true
}

// pointer returns a view's pointer to a slot, or the zero Pointer. isWhole means that the view is known to use only
// readable blocks of the slot.
func (e *Examiner) pointer(ctx context.Context, v blockstore.View, readable slot.Info,
	index uint64) (_ filemap.Pointer, isWhole bool) {
	page, err := e.cluster.Page(ctx, v, filemap.PageOf(readable.Owner), index)
	if err != nil {
		return filemap.Pointer{}, false
	}
	p, err := filemap.Get(page, readable.Owner)
	if err != nil || p.Ref != readable.Ref {
		return filemap.Pointer{}, err == nil
	}
	return p, p.Mask&^readable.Mask == 0
}
