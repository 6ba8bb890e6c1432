package fs

import (
	"context"

	"dfs/fs/internal/allowance"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// quotaClient is a session's side of the leader's quotas: it gets and releases allowances, and asks for a quota's use.
type quotaClient struct {
	leader     quota.Leader // nil without Options.Quotas
	allowances *allowance.Stock
	waits      clusterWaits
}

func (q *quotaClient) enabled() bool { return q.leader != nil }

// cover gets allowances for a bill. KindQuota.
func (q *quotaClient) cover(ctx context.Context, bill *allowance.Bill) error {
	bctx, cancel := q.waits.bound(ctx)
	defer cancel()
	return q.waits.waited(ctx, q.allowances.Refill(bctx, bill), "asking for room in a quota")
}

// fits refuses an allocation of several steps that cannot fit, before it fills the quota.
func (q *quotaClient) fits(ctx context.Context, in *layout.Inode, blocks uint64) error {
	if in.Tree() == 0 || !q.enabled() || blocks <= contents.WindowBlocks {
		return nil
	}
	var bill allowance.Bill
	after := in.Charge()
	after.Use.Blocks += min(int64(blocks)-int64(contents.DataBlocks(in)), quota.LimitMax)
	bill.Add(in.Ino, in.Charge(), after)
	return q.cover(ctx, &bill)
}

// room is quota.Leader.Room. The index is 0 without quotas.
func (q *quotaClient) room(ctx context.Context, tree uint64) (_ quota.Room, index uint64, _ error) {
	if !q.enabled() {
		return quota.Room{}, 0, nil
	}
	bctx, cancel := q.waits.bound(ctx)
	defer cancel()
	room, index, err := q.leader.Room(bctx, tree)
	return room, index, q.waits.waited(ctx, err, "asking for a quota's use")
}

// release ends all allowances with an operation from newTx. ctx must end only with the session.
func (q *quotaClient) release(ctx context.Context, newTx func() *tx) error {
	return q.allowances.Release(ctx, func(events quota.Events) error {
		t := newTx()
		defer t.done()
		t.op.Sections.Append(wal.SectionQuota, events)
		_, err := t.submit(0)
		return err
	})
}
