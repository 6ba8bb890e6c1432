package selfcheckrpc

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/selfcheck"
)

func TestSenderRetriesAndMergesRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasLeader atomic.Bool
		var records atomic.Int32
		s := Start(nil, Options{Machine: "box1"})
		s.send = func(_ context.Context, f selfcheck.Failure) error {
			if !hasLeader.Load() || f.Machine != "box1" {
				return io.EOF
			}
			records.Add(1)
			return nil
		}
		for _, step := range []struct {
			name      string
			hasLeader bool
			reports   int
			records   int32
		}{
			{name: "without a leader", reports: 10},
			{name: "a leader appears", hasLeader: true, records: 1},
			{name: "it fails again", hasLeader: true, reports: 10, records: 2},
			{name: "before Close", reports: 1, records: 2},
		} {
			hasLeader.Store(step.hasLeader)
			for range step.reports {
				s.Report(selfcheck.Failure{Check: selfcheck.Parity})
				time.Sleep(time.Second)
			}
			time.Sleep(time.Hour)
			if got := records.Load(); got != step.records {
				t.Errorf("%s: %d records, want %d", step.name, got, step.records)
			}
		}
		began := time.Now()
		s.Close()
		if took := time.Since(began); took != closeWait {
			t.Errorf("Close took %v", took)
		}
	})
}
