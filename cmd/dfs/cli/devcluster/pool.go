package devcluster

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/node/storage"
)

// poolCopies leaves a cluster of three a node to heal to.
const poolCopies = 2

// diskArgs returns the flags that give n its pool disk, if the cluster has a pool.
func (s *State) diskArgs(n *Node) ([]string, error) {
	if !s.Pool {
		return nil, nil
	}
	if s.copied { // the node remembers the disk of the original
		if err := storage.ForgetPaths(n.Data); err != nil {
			return nil, err
		}
	}
	dir := filepath.Join(n.Data, "pool")
	return []string{"--disk", dir}, os.MkdirAll(dir, 0o700)
}

// enablePool waits for every node's disk, and enables the pool unless an earlier start has.
func enablePool(ctx context.Context, state *State) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	client, err := admin.Dial(ctx, strings.Split(state.Addresses(), ","), admin.Options{})
	if err != nil {
		return err
	}
	defer client.Close()
	for retry.Sleep(ctx, processPoll) == nil {
		pool, err := client.PoolStatus(ctx)
		if err != nil || pool.Enabled {
			return err
		}
		ready := slices.DeleteFunc(pool.Nodes, func(n admin.PoolNode) bool { return len(n.Disks) == 0 })
		if len(ready) >= len(state.Nodes) {
			_, err := client.EnablePool(ctx, admin.PoolSettings{Copies: poolCopies})
			return err
		}
	}
	return errors.New(errors.KindTimeout, "the nodes did not report their disks; see the logs in %s", state.data)
}
