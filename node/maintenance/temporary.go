package maintenance

import (
	"context"
	"log/slog"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/internal/wire/snapshotpb"
)

const abandonedPoll = time.Second

// RemoveAbandoned removes the temporary snapshots of ended sessions, until ctx ends. It spares those that this
// node uses. It is work for leading.Run.
func RemoveAbandoned(ctx context.Context, replica blockstore.Proposer, uses func(name string) bool, log *slog.Logger) {
	for retry.Sleep(ctx, abandonedPoll) == nil {
		var snapshots []blockstore.Snapshot
		replica.View(func(state *blockstore.State, _ uint64) { snapshots = abandoned(state) })
		for _, s := range snapshots {
			if uses(s.Name) {
				continue
			}
			if _, err := replica.Propose(ctx, blockstore.DeleteSnapshotCommand(s.View)); err != nil {
				break // the next leader or round tries again
			}
			log.Info("removed a temporary snapshot whose command has ended", "snapshot", s.Name)
		}
	}
}

func abandoned(state *blockstore.State) (list []blockstore.Snapshot) {
	for _, s := range state.Snapshots() {
		owner := snapshotpb.OwnerOf(s.Name)
		if _, live := state.Writer(blockstore.WriterID(owner)); owner != 0 && !live {
			list = append(list, s)
		}
	}
	return list
}
