package poolleader

import (
	"context"
	"slices"

	"dfs/internal/wire/poolpb"
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// lags reports whether writers should avoid the disk. That begins before its node has confirmed that it is slow.
func (d diskReport) lags() bool { return d.GetSpeed() != poolpb.Speed_SPEED_NORMAL }

func (d diskReport) slow() bool { return d.working() && d.Speed == poolpb.Speed_SPEED_SLOW }

// recallFromLagging recalls the grants on the disks that have just begun to lag, unless a new grant would need the same
// disk. It acts once on each such disk, so a writer that has to use that disk is not interrupted again and again.
func (t *term) recallFromLagging(ctx context.Context) {
	t.mu.Lock()
	lagging := t.reports.beganToLag
	t.reports.beganToLag = nil
	t.mu.Unlock()
	// A grant that was placed before the report is in the table once its request releases granting.
	if len(lagging) == 0 || t.granting.Acquire(ctx, 1) != nil {
		return
	}
	t.granting.Release(1)
	segments := map[slot.SegmentID]bool{}
	t.view(func(tab *table.Table, _ uint64) {
		request, err := t.reports.request(tab, &poolpb.GrantRequest{Slots: slot.PerSegment})
		if err != nil {
			return
		}
		next, found := placement.Choose(request)
		isLeft := func(c table.Copy) bool {
			return slices.Contains(lagging, c.Disk) && !slices.Contains(next.Disks, c.Disk)
		}
		for id, s := range grantedSegments(tab) {
			segments[id] = found && slices.ContainsFunc(s.Copies, isLeft)
		}
	})
	t.recall(func(g table.Grant) bool { return segments[g.Segment] })
}
