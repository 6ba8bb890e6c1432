package main

import (
	"cmp"
	"context"
	"slices"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// poolNodes returns the nodes of the pool. Only a leader knows any.
func (o *operator) poolNodes(ctx context.Context, status *admin.Status) ([]admin.PoolNode, error) {
	if status.Leader == nil {
		return nil, nil
	}
	pool, err := o.client.PoolStatus(ctx)
	if err != nil {
		return nil, err
	}
	return pool.Nodes, nil
}

// nodesToScrub returns the nodes with pool disks, or only the one with that id.
func (o *operator) nodesToScrub(ctx context.Context, id string) ([]admin.PoolNode, error) {
	status, err := o.client.Status(ctx)
	if err != nil {
		return nil, err
	}
	pooled := func(n admin.Node) bool {
		return n.Details != nil && n.Details.ActiveFeatures.Has(blockstore.FeaturePool)
	}
	if status.Leader == nil && slices.ContainsFunc(status.Nodes, pooled) {
		return nil, errors.New(errors.KindUnavailable, "without a leader, pool disks are not checked (see: dfs status)")
	}
	nodes, err := o.poolNodes(ctx, status)
	skipped := func(n admin.PoolNode) bool { return n.ID != id && (id != "" || len(n.Disks) == 0) }
	return slices.DeleteFunc(nodes, skipped), err
}

// scrubDisks scrubs the pool disks of all these nodes at once.
func (o *operator) scrubDisks(ctx context.Context, nodes []admin.PoolNode) (first error) {
	type outcome struct {
		disks []admin.DiskScrub
		err   error
	}
	outcomes := make(chan outcome)
	for _, n := range nodes {
		go func() {
			disks, err := o.client.ScrubDisks(ctx, n)
			outcomes <- outcome{disks, err}
		}()
	}
	for done := range nodes {
		o.progress.show("checking pool disks: %d of %d nodes done", done, len(nodes))
		next := <-outcomes
		for _, d := range next.disks {
			o.printf("disk %s:%s: %s checked, %d bad slots, %d repaired\n",
				d.Node, d.Path, parse.SizeText(d.CheckedBytes), d.Bad, d.Repaired)
		}
		first = cmp.Or(first, next.err)
	}
	return first
}
