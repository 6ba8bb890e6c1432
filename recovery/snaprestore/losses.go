package snaprestore

import (
	"context"
	stderrors "errors"
	"slices"
	"sync"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/pool"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// The flaws of a file's version in the old snapshot.
var (
	errLost        = stderrors.New("the snapshot's version has lost data")
	errUnreachable = stderrors.New("the snapshot's version needs pool disks that do not work now; see dfs status")
	errZeroed      = stderrors.New("the snapshot has it with zeros in place of lost data; copy it from there if you want that")
)

// outageLimit keeps a read from waiting for disks that were down before the restore began.
const outageLimit = time.Second

// Locator returns the leader's current segment, or nil.
type Locator func(context.Context, slot.SegmentID) (*table.Segment, []pool.Location, error)

// Gaps finds the slots that the pool's disks cannot supply. It asks once for each segment, and is safe for concurrent use.
type Gaps struct {
	locate  Locator
	working map[string]bool // by the disk's id

	mu       sync.Mutex
	segments map[slot.SegmentID]gap
}

// gap is the slots of one segment of which too few shards are left.
type gap struct{ onAllDisks, onWorkingDisks slot.Set }

// GapsOf returns nil for a pool that can supply all its data, so that a restore then asks nothing.
// The status must not be Settling.
func GapsOf(status *report.Pool, locate Locator) *Gaps {
	if status.Safety.LostBytes+status.Safety.UnreachableBytes == 0 {
		return nil
	}
	g := &Gaps{locate: locate, working: map[string]bool{}, segments: map[slot.SegmentID]gap{}}
	for _, n := range status.Nodes {
		for _, d := range n.Disks {
			g.working[d.ID] = d.State.Readable()
		}
	}
	return g
}

func (g *Gaps) of(ctx context.Context, id slot.SegmentID) (gap, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	found, isKnown := g.segments[id]
	if isKnown {
		return found, nil
	}
	err := flow.Bounded(ctx, func(ctx context.Context) error {
		s, _, err := g.locate(ctx, id)
		if err != nil {
			return err
		} else if s == nil {
			return ErrSnapshotRemoved
		}
		found.onAllDisks = s.Lacking(table.AnyCopy)
		found.onWorkingDisks = s.Lacking(func(c table.Copy) bool { return g.working[c.Disk.String()] })
		g.segments[id] = found
		return nil
	})
	return found, err
}

// flawOf returns errZeroed, errLost, errUnreachable or nil for a file of one snapshot.
func (r *Restorer) flawOf(ctx context.Context, s snapshot, in *layout.Inode) (flaw, err error) {
	if _, isZeroed := r.zeroed[in.Ino]; isZeroed {
		return errZeroed, nil
	}
	if r.opt.Gaps == nil || in.Pooled == 0 {
		return nil, nil
	}
	flaw, err = r.opt.Gaps.search(ctx, s, in)
	if errors.Is(err, errors.KindCorrupt) {
		return errLost, nil
	}
	return flaw, err
}

// search fails with KindCorrupt at lost data. It reads only the pieces that lack shards, because the remaining shards may
// hold all blocks of a short piece.
func (g *Gaps) search(ctx context.Context, s snapshot, in *layout.Inode) (flaw, _ error) {
	e, err := s.extentOf(ctx, in)
	if err != nil {
		return nil, err
	}
	for _, page := range ranges(e) {
		pieces, err := s.pieces(ctx, e, page)
		if err != nil {
			return nil, err
		}
		for _, p := range pieces {
			if p.Pointer.Mask == 0 {
				continue
			}
			gap, err := g.of(ctx, p.Pointer.Segment)
			if gap.onAllDisks.Has(p.Pointer.Slot) {
				_, err = s.read(ctx, in, p.Number, p.Pointer.Mask)
			} else if gap.onWorkingDisks.Has(p.Pointer.Slot) {
				flaw = errUnreachable
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return flaw, nil
}

// mayUseFlawed reports whether a flawed version may return. It must not take the place of other contents, and it cannot
// be copied. A zeroed one may only get other names or attributes, since the present list of zeroed files would lack it.
func (j *fileJob) mayUseFlawed() bool {
	c := j.choice
	takesOthersName := slices.ContainsFunc(j.todo, func(n *name) bool { return n.now != 0 && n.now != c.reused })
	switch {
	case takesOthersName:
		return false
	case c.method == recreate:
		return !stderrors.Is(c.flaw, errZeroed)
	}
	return c.method.keepsContents()
}

// noteFlaw reports a name that a flawed version has got.
func (j *fileJob) noteFlaw(n *name) {
	flaw := j.choice.flaw
	if stderrors.Is(flaw, errZeroed) { // whose advice is for a version that is skipped
		flaw = errLost
	}
	if flaw != nil {
		j.addFailure(Failure{Path: n.path(), Reason: flaw.Error(), LacksData: true})
	}
}

// noteUntouchedLosses reports the files that lacked data before the restore, and that it has left alone.
func (r *Restorer) noteUntouchedLosses(context.Context) error {
	for path, reason := range r.untouchedLosses {
		r.addFailure(Failure{Path: path, Reason: reason, LacksData: true})
	}
	return nil
}
