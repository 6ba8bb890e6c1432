package poolleader

import (
	"context"

	"dfs/internal/pool/placement"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/internal/wire/poolpb"
)

// Space implements poolpb.PoolServer.
func (s poolService) Space(ctx context.Context, _ *poolpb.SpaceRequest) (out *poolpb.SpaceResponse, err error) {
	t, err := s.settled(ctx, lateAfter)
	if err != nil {
		return nil, err
	}
	held, stopped := t.collector.Status()
	t.view(func(tab *table.Table, _ uint64) {
		if out = t.roster.space(tab); stopped == "" && !tab.Recovered {
			out.Freeing = tab.DroppedBlocks - min(held, tab.DroppedBlocks)
		}
	})
	return out, nil
}

// space counts granted slots as available, and free slots too that the nodes have yet to punch.
func (r *roster) space(tab *table.Table) *poolpb.SpaceResponse {
	if !enabled(tab) {
		return &poolpb.SpaceResponse{}
	}
	out := &poolpb.SpaceResponse{Enabled: true, Used: tab.LiveBlocks + tab.DroppedBlocks + tab.Zeros}
	disks, free := r.conditions(tab), map[string]uint64{}
	for _, d := range tab.Disks {
		if c := disks[d.ID]; c.Working && d.State != table.DiskDraining {
			free[d.Node] += room(c.Size, tab.DiskBlocks[d.ID]) / slot.Blocks
			if report := r.disks[d.ID]; report.SharesStore {
				out.Shared = max(out.Shared, report.FreeBytes/slot.BlockSize)
			}
		}
	}
	if out.Writable = len(free) >= table.CopiesMin; !out.Writable {
		out.Shared = 0
		return out
	}
	slots, counted := placement.Usable(free, min(tab.Copies, len(free))), map[slot.SegmentID]bool{}
	for _, g := range tab.Grants {
		if !counted[g.Segment] {
			counted[g.Segment] = true
			slots += uint64(tab.Segment(g.Segment).Granted.Count())
		}
	}
	out.Available = slots*slot.PieceBlocks - min(slots*slot.PieceBlocks, tab.Zeros)
	return out
}
