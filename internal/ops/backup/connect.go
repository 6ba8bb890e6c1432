package backup

import (
	"context"
	"time"

	"dfs/blockstore/blockrpc"
	"dfs/internal/net/cluster"
	"dfs/internal/ops/backup/flow"
	"dfs/internal/pool/poolrpc"
)

// HedgeAfter is how long a backup's reader should wait for a replica before it also asks another. A backup keeps the
// disks busy, so its reads queue. Repeating them early would only add to the queues.
const HedgeAfter = time.Second

// Connector opens new connections to a cluster.
type Connector func(context.Context) (_ Cluster, disconnect func(), _ error)

// Connect sets Reader and Pool. The caller calls disconnect before it closes cl.
func (c *Cluster) Connect(ctx context.Context, cl *cluster.Cluster) (disconnect func(), err error) {
	patient := blockrpc.ClientOptions{HedgeMin: HedgeAfter, HedgeMax: HedgeAfter}
	if c.Reader, err = blockrpc.NewSnapshotReader(cl, patient); err != nil {
		return nil, err
	}
	client := poolrpc.Dial(cl, poolrpc.Options{})
	if err := flow.Bounded(ctx, func(ctx context.Context) error {
		space, err := client.Space(ctx)
		if space.Enabled {
			c.Pool = client
		}
		return err
	}); err != nil {
		client.Close()
		return nil, err
	}
	return client.Close, nil
}
