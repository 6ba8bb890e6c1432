package poolleader

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// Locate implements poolpb.PoolServer.
func (s poolService) Locate(ctx context.Context, in *poolpb.LocateRequest) (*poolpb.LocateResponse, error) {
	if len(in.Segments) > listMax {
		return nil, errors.New(errors.KindInvalid, "one call locates at most %d segments", listMax)
	}
	if in.Current {
		if _, err := s.current(ctx); err != nil {
			return nil, err
		}
		if err := s.opt.Replica.ProveLeadership(ctx); err != nil {
			return nil, err
		}
	}
	out, listed := &poolpb.LocateResponse{}, map[slot.DiskID]bool{}
	s.opt.Replica.View(func(state *blockstore.State, applied uint64) {
		out.Index = applied
		for _, segment := range requested(state.Pool(), in) {
			out.Segments = append(out.Segments, segment.AppendTo(nil))
			for _, c := range segment.Copies {
				if !listed[c.Disk] {
					listed[c.Disk], out.Disks = true, append(out.Disks, locate(state.Pool(), c.Disk, false))
				}
			}
		}
	})
	if t := s.term.Load(); t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, d := range out.Disks {
			id := slot.DiskID(d.Disk)
			d.Down = t.reports.down(id)
			if d.Down {
				d.DownSeconds = uint64(t.reports.since(t.reports.disks[id].worked).Seconds())
			}
		}
	}
	return out, nil
}

func requested(tab *table.Table, in *poolpb.LocateRequest) (list []*table.Segment) {
	if in.Newest > 0 {
		list = tab.SegmentsAfter(0)
		return list[max(0, len(list)-int(min(in.Newest, listMax))):]
	}
	if in.List {
		list = tab.SegmentsAfter(slot.SegmentID(in.After))
		return list[:min(len(list), listMax)]
	}
	for _, id := range in.Segments {
		if s := tab.Segment(slot.SegmentID(id)); s != nil {
			list = append(list, s)
		}
	}
	return list
}

func locate(tab *table.Table, id slot.DiskID, down bool) *poolpb.Location {
	d, _ := tab.Disk(id)
	n, _ := tab.Node(d.Node)
	return &poolpb.Location{Disk: uint64(id), Node: n.ID, Address: n.Address, Down: down}
}
