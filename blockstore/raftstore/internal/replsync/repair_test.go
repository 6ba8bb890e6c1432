package replsync

import (
	"testing"
	"testing/synctest"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// TestRepairAsACopyBegins: a replacement for a damaged block may arrive after a copy has begun. The device refuses it,
// which must not stop the replica.
func TestRepairAsACopyBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestReplica(t)
		must(t, r.dev.PutChunk(emptyChunk(blockstore.ChunkID{VDisk: 7, Chunk: 2})))
		bad := blockstore.BadBlock{VDisk: 7, Block: 256}
		if err := r.Repairer.putRepair(bad, PeerBlock{}, "s:1"); !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("a repair during a copy: %v", err)
		}
		if synctest.Wait(); len(r.fatal) > 0 {
			t.Errorf("it stops the replica: %v", <-r.fatal)
		}
	})
}

// TestChangedBehindAHold: a held replica takes no block from a chunk that its source has changed since.
func TestChangedBehindAHold(t *testing.T) {
	r := &Repairer{fetcher: &fixedSource{applied: 9}}
	must(t, r.checkUnchanged(t.Context(), "s:1", blockstore.BadBlock{LastIndex: 9}))
	if err := r.checkUnchanged(t.Context(), "s:1", blockstore.BadBlock{LastIndex: 8}); !errors.Is(err, errors.KindNotReached) {
		t.Errorf("a chunk that has changed: %v", err)
	}
}
