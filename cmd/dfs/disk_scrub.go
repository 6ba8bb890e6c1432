package main

import (
	"cmp"
	"context"
	"slices"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// poolNodes returns the nodes of the pool, or only the one with that id. Only a leader knows them.
func (o *operator) poolNodes(ctx context.Context, id string) ([]admin.PoolNode, error) {
	status, err := o.client.Status(ctx)
	if err != nil {
		return nil, err
	}
	if status.Leader == nil {
		o.notice("the cluster has no leader, so pool disks are not checked")
		return nil, nil
	}
	pool, err := o.client.PoolStatus(ctx)
	if errors.Is(err, errors.KindNotSupported) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(pool.Nodes, func(n admin.PoolNode) bool {
		return n.ID != id && (id != "" || len(n.Disks) == 0)
	}), nil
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
