package replsync

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/tests/support/golden"
	"dfs/wal"
)

func TestScrubFileFormat(t *testing.T) {
	f := loadScrubFile(t.TempDir(), slog.Default())
	f.update(func(s *scrubState) {
		*s = scrubState{Position: scrubPosition{&blockstore.ChunkID{VDisk: 7, Chunk: 3}, 2},
			LastEnd: time.Unix(1e9, 0).UTC(), Error: "timed out"}
	})
	b, err := os.ReadFile(filepath.Join(f.dir, scrubFileName))
	must(t, err)
	golden.Check(t, "scrub-json-v1.hex", b)

	f.update(func(s *scrubState) { s.Lost = []wal.Addr{{VDisk: 7, Block: 770}} })
	b, err = os.ReadFile(filepath.Join(f.dir, scrubFileName))
	must(t, err)
	golden.Check(t, "scrub-json-lost-v1.hex", b)
}

func TestScrubIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		for state, want := range map[*scrubState]time.Duration{
			{}:                               0,
			{LastEnd: now.Add(-time.Hour)}:   23 * time.Hour,
			{LastEnd: now.AddDate(0, 0, -2)}: 0,
			{LastEnd: now.AddDate(1, 0, 0)}:  0,
			{LastEnd: now, Position: scrubPosition{After: new(blockstore.ChunkID)}}: 0,
		} {
			if got := state.dueIn(24 * time.Hour); got != want {
				t.Errorf("%+v is due in %v, want %v", state, got, want)
			}
		}
	})
}

// endlessDevice always has another chunk.
type endlessDevice struct{ blockstore.Device }

func (endlessDevice) ScrubNext(*blockstore.ChunkID, int) ([]blockstore.BadBlock, *blockstore.ChunkID, error) {
	return nil, &blockstore.ChunkID{VDisk: 1}, nil
}

// A node that loses power stores nothing at its end.
func TestRunningScrubStoresItsPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, log := t.TempDir(), slog.Default()
		s := &Scrubber{dev: endlessDevice{}, log: log, state: loadScrubFile(dir, log),
			limits: Limits{ScrubBytesPerSecond: 4 << 20}, waitReadable: func(context.Context, uint64) error { return nil }}
		ctx, cancel := context.WithCancel(t.Context())
		go s.resume(ctx)
		time.Sleep(2 * scrubSaveInterval)
		if loadScrubFile(dir, log).get().Position.After == nil {
			t.Error("no position is stored")
		}
		cancel()
		synctest.Wait()
	})
}
