package blockrpc

import (
	"context"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
)

// Diff is Changes for many pairs of views.
func (c *caller) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	ask := func(ctx context.Context, cc *grpc.ClientConn, wait uint32) (*blockpb.DiffResponse, error) {
		return blockpb.NewChunkMapClient(cc).Diff(ctx, diffRequest(q, wait))
	}
	to, hasLive := q.Newest()
	if hasLive {
		to = blockstore.Live
	}
	in, err := askForChanges(ctx, c, to, ask)
	if err != nil {
		return blockstore.DiffPage{}, err
	}
	page := blockstore.DiffPage{Next: chunkAt(in.Next), Changes: make([]blockstore.IntervalChange, len(in.Changes))}
	for i, m := range in.Changes {
		if i >= len(in.Intervals) || in.Intervals[i] >= uint32(len(q.Intervals)) {
			return blockstore.DiffPage{}, errors.New(errors.KindCorrupt, "a change of vdisk %d names no pair of views", m.Vdisk)
		}
		change, err := changeOf(m)
		if err != nil {
			return blockstore.DiffPage{}, err
		}
		page.Changes[i] = blockstore.IntervalChange{Change: change, Interval: int(in.Intervals[i])}
	}
	return page, nil
}

func diffRequest(q blockstore.DiffQuery, waitMillis uint32) *blockpb.DiffRequest {
	out := &blockpb.DiffRequest{After: cursorOf(q.After), WaitMillis: waitMillis}
	for _, t := range q.Intervals {
		out.Intervals = append(out.Intervals, &blockpb.DiffRequest_Interval{From: uint64(t.From), To: uint64(t.To)})
	}
	for _, r := range q.Ranges {
		out.Ranges = append(out.Ranges, &blockpb.DiffRequest_Range{Vdisk: r.VDisk, First: r.First, Last: r.Last})
	}
	return out
}

func diffQuery(in *blockpb.DiffRequest) blockstore.DiffQuery {
	q := blockstore.DiffQuery{After: chunkAt(in.After)}
	for _, t := range in.Intervals {
		q.Intervals = append(q.Intervals, blockstore.Interval{From: blockstore.View(t.From), To: blockstore.View(t.To)})
	}
	for _, r := range in.Ranges {
		q.Ranges = append(q.Ranges, blockstore.ChunkRange{VDisk: r.Vdisk, First: r.First, Last: r.Last})
	}
	return q
}

type chunkMapServer struct {
	blockpb.UnimplementedChunkMapServer
	blocks *blockServer
}

// Diff returns one page from this node's device.
func (m chunkMapServer) Diff(ctx context.Context, in *blockpb.DiffRequest) (*blockpb.DiffResponse, error) {
	q := diffQuery(in)
	err := q.Validate()
	if err != nil {
		return nil, err
	}
	if newest, hasLive := q.Newest(); hasLive {
		err = m.blocks.proveLeadership(ctx)
	} else {
		err = m.blocks.waitApplied(ctx, uint64(newest), in.WaitMillis)
	}
	if err != nil {
		return nil, err
	}
	page, err := m.blocks.s.opts.Replica.Diff(ctx, q)
	if err != nil {
		return nil, err
	}
	out := &blockpb.DiffResponse{Next: cursorOf(page.Next)}
	for _, c := range page.Changes {
		out.Changes = append(out.Changes, changeToWire(c.Change))
		out.Intervals = append(out.Intervals, uint32(c.Interval))
	}
	return out, nil
}
