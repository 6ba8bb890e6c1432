package poolleader

import (
	"cmp"
	"context"
	"maps"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/node/poolleader/collector"
	"dfs/node/poolleader/healing"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	roundInterval   = time.Second
	roundPause      = 100 * time.Millisecond // at least, between two rounds
	rewriteInterval = time.Minute
	readWait        = 10 * time.Second
)

func (t *term) runHealing(ctx context.Context) {
	previous := time.Now()
	for pause := roundPause; retry.Sleep(ctx, pause) == nil; {
		select {
		case <-t.wake:
		case <-time.After(roundInterval):
		case <-ctx.Done():
			return
		}
		t.recallFromLagging(ctx)
		t.activateForShards(ctx)
		t.enableImplied(ctx)
		began := time.Now()
		plan := t.planRound(began.Sub(previous))
		previous = began
		pause = max(roundPause, 10*time.Since(began)) // planning takes at most a tenth of a core
		if err := cmp.Or(t.Propose(ctx, plan.Changes...), t.saveNarrowing(ctx)); err != nil {
			t.Log.Debug("a step of the pool's healing failed; will retry", "error", err)
		} else {
			t.view(func(*table.Table, uint64) { t.reports.owed = plan.Owed })
		}
		t.recall(func(g table.Grant) bool { return plan.Recall[g.Segment] })
		t.fenceForHealing(ctx, plan)
	}
}

// planRound returns the next steps, and records what the plan has found. elapsed is the time since the previous round.
func (t *term) planRound(elapsed time.Duration) healing.Plan {
	narrowing := t.currentNarrowing()
	surveyed, disks := t.survey()
	plan := healing.Next(surveyed, disks, narrowing)
	t.view(func(tab *table.Table, _ uint64) {
		if t.reports.settling(tab, silentAfter) {
			plan = healing.Plan{}
			return
		}
		if t.narrowing == narrowing { // otherwise a command is newer than the plan
			t.narrowing = narrowing.After(plan, elapsed, t.NarrowAfter)
		}
		t.progress.note(plan)
		// The plan's new copies are no longer in plan.Owed, and not yet in the table. So no debt falls before their commit.
		t.reports.owed = largerDebts(t.reports.owed, plan.Owed)
		plan.Changes = append(plan.Changes, t.reports.upkeep(tab)...)
	})
	return plan
}

// largerDebts returns a new map with the larger value for each disk.
func largerDebts(a, b map[slot.DiskID]uint64) map[slot.DiskID]uint64 {
	larger := map[slot.DiskID]uint64{}
	maps.Copy(larger, a)
	for id, blocks := range b {
		larger[id] = max(larger[id], blocks)
	}
	return larger
}

// upkeep releases forgotten disks, takes back discarded copies that are needed again, and bounds the open segments.
func (r *reportSet) upkeep(tab *table.Table) (changes []table.Change) {
	for id, at := range r.dismissed {
		if time.Since(at) > lateAfter {
			changes = append(changes, table.EndForget(id))
			delete(r.dismissed, id)
		}
	}
	for _, order := range tab.Discards {
		if r.disks[order.Disk].working() && needed(tab, order, r.works) {
			changes = append(changes, table.AddCopy{Segment: order.Segment, Disk: order.Disk, Shard: order.Shard})
		}
	}
	for _, id := range tab.OpenSegments[:max(0, len(tab.OpenSegments)-2*placement.OpenMax(len(tab.Disks)))] {
		changes = append(changes, table.CloseSegment(id))
	}
	return changes
}

// progress measures the speed of healing since its backlog last grew.
type progress struct {
	began       time.Time
	first, left uint64
}

func (p *progress) note(plan healing.Plan) {
	left := plan.HealableBlocks()
	if left > p.first || left == 0 || !plan.Pulling && p.first == left {
		p.began, p.first = time.Now(), left
	}
	p.left = left
}

// seconds estimates the time that a plan's healing takes. It returns 0 unless that healing is under way.
func (p *progress) seconds(plan healing.Plan) uint64 {
	if p.left == p.first || plan.HealableBlocks() == 0 || !plan.Pulling {
		return 0
	}
	return 1 + uint64(time.Since(p.began).Seconds()*float64(plan.HealableBlocks())/float64(p.first-p.left))
}

func (t *term) runCollector(ctx context.Context) {
	var rewritten slot.SegmentID
	for lastRewrite := time.Now(); ; {
		done := make(chan struct{})
		select {
		case done = <-t.collect:
		case <-time.After(roundInterval):
		case <-ctx.Done():
			return
		}
		var tab *table.Table
		var index uint64
		t.view(func(now *table.Table, applied uint64) { tab, index = now.Clone(), applied })
		t.collector.Round(ctx, tab, index)
		close(done)
		if time.Since(lastRewrite) >= rewriteInterval {
			var owners []slot.Owner
			if owners, rewritten = t.collector.Sparse(ctx, tab, rewritten); len(owners) > 0 {
				t.Rewrite(owners)
			}
			lastRewrite = time.Now()
		}
	}
}

// awaitCollector starts a round of the collector, and waits until the round or ctx ends.
func (t *term) awaitCollector(ctx context.Context) {
	done := make(chan struct{})
	select {
	case t.collect <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

var _ collector.Cluster = (*term)(nil)

// Summary implements collector.Cluster.
func (t *term) Summary(ctx context.Context, disk slot.DiskID, part slot.Part) ([]slot.Info, error) {
	var at pool.Location
	var down bool
	t.view(func(tab *table.Table, _ uint64) {
		l := locate(tab, disk, false)
		at, down = pool.Location{Disk: disk, Node: l.Node, Address: l.Address, Shard: part.Shard}, t.reports.down(disk)
	})
	if down {
		return nil, errors.New(errors.KindUnavailable, "disk %v does not work", disk)
	}
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	return t.Inspector.Summary(ctx, at, part.Segment)
}

// views reads a member's replica.
type views struct{ replica *raftstore.Node }

// Page implements collector.Views.
func (r views) Page(ctx context.Context, v blockstore.View, at filemap.PageAddr, minIndex uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	results, _, err := r.replica.LocalAt(v).ReadLocal(ctx, []blockstore.ReadSpan{at.Span()}, minIndex)
	if err != nil {
		return nil, err
	}
	return results[0].Data, nil
}

// EachPage implements collector.Cluster.
func (t *term) EachPage(ctx context.Context, v blockstore.View, minIndex uint64, f func(filemap.PageAddr) error) error {
	// A listing cannot wait for an index, so a read does.
	if _, err := t.Page(ctx, v, filemap.PageAt(1, filemap.Base), minIndex); err != nil {
		return err
	}
	for after := (*blockstore.ChunkID)(nil); ; {
		chunks, next, err := t.Replica.ChangesLocal(ctx, 0, v, after)
		if err != nil {
			return err
		}
		for _, c := range chunks {
			if layout.KindOfVDisk(c.VDisk) != layout.VDiskInode || !filemap.IsPage(c.Span().Block) {
				continue
			}
			for at := range filemap.Pages(c.Span(), c.Written) {
				if err := f(at); err != nil {
					return err
				}
			}
		}
		if next == nil {
			return nil
		}
		after = next
	}
}

// Snapshots implements collector.Views.
func (r views) Snapshots() (list []blockstore.View) {
	r.replica.View(func(s *blockstore.State, _ uint64) { list = s.Views() })
	return list
}

// RevivedAfter implements collector.Views.
func (r views) RevivedAfter(segment slot.SegmentID, index uint64) (revived bool) {
	r.replica.View(func(s *blockstore.State, _ uint64) {
		now := s.Pool().Segment(segment)
		revived = now != nil && now.Revived > index
	})
	return revived
}
