package setup

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/node"
	"dfs/internal/node/poolleader"
	"dfs/internal/node/storage"
	"dfs/internal/pool/disk"
	"dfs/internal/pool/slot"
)

// findNewerDisk returns the path of a disk that is ahead of the store, or "". It skips a store or a disk that it cannot
// read, because the node makes the same test before it changes a disk.
func findNewerDisk(ctx context.Context, store string, disks []storage.Location) string {
	state, stored, err := node.Inspect(store)
	if err != nil || len(stored.OtherVoters) > 0 { // their logs may be longer
		return ""
	}
	table := state.Pool()
	if wasJustRecovered := len(table.Clusters) > 0 && !slices.Contains(table.Clusters, stored.Cluster); wasJustRecovered {
		return ""
	}
	limit := table.Frontier(stored.LastIndex)
	for _, d := range disks {
		if !d.Found {
			continue
		}
		if shown, err := readFrontier(ctx, d.Path, state); err == nil && shown.IsAheadOf(limit) {
			return d.Path
		}
	}
	return ""
}

// readFrontier unlocks an encrypted disk with its key from the state.
func readFrontier(ctx context.Context, path string, state *blockstore.State) (slot.Frontier, error) {
	ctx, cancel := context.WithTimeout(ctx, disk.HangAfter)
	defer cancel()
	opened, err := disk.Open(ctx, disk.OS{}, path, "")
	if err == nil && opened.IsLocked() {
		opened.Close()
		if err := disk.Unlock(ctx, path, poolleader.StoredKey(state, opened.Protection().KeyID)); err != nil {
			return slot.Frontier{}, err
		}
		opened, err = disk.Open(ctx, disk.OS{}, path, "")
	}
	if err != nil {
		return slot.Frontier{}, err
	}
	defer opened.Close()
	return opened.Frontier(ctx)
}

func errOldStore(data, newerDisk string) error {
	return errors.New(errors.KindStale, `the store in %s is older than its pool: %s holds data that the store does not know. Nothing was changed.
  If a newer store exists, such as a mirror's other half, mount it, and give it with --data.
  To go on without the newer files, repeat this command with --accept-old-store.`,
		escape.ShellWord(data), escape.ShellWord(newerDisk))
}
