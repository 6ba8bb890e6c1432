package filerpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/pace"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// restoringReplica takes a millisecond for each read, and returns the mark of a restore.
type restoringReplica struct {
	Holdable
	blockstore.LocalReader
}

func (r restoringReplica) LocalAt(blockstore.View) blockstore.LocalReader { return r }

func (restoringReplica) ReadLocal(context.Context, []wal.Span, uint64) ([]blockstore.ReadResult, uint64, error) {
	time.Sleep(time.Millisecond)
	return []blockstore.ReadResult{{Data: (&layout.Super{Features: layout.FeatureRestoring}).Encode()}}, 0, nil
}

func TestPacedCheckSkipsARestore(t *testing.T) {
	_, err := (&Checker{replica: restoringReplica{}}).CheckPaced(t.Context(), 5, pace.Start())
	expect.Error(t, err, errors.KindNotSupported, "restore")
}

func TestPacedReadsTakeAFifthOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, reader := time.Now(), pacedSnapshots{restoringReplica{}, pace.Start()}.LocalAt(5)
		for range 1000 {
			_, _, err := reader.ReadLocal(t.Context(), nil, 0)
			expect.NoError(t, err)
		}
		if took := time.Since(began); took.Round(time.Second) != 5*time.Second {
			t.Errorf("a second of reads took %v", took)
		}
	})
}
