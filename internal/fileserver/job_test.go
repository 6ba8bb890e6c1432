package fileserver_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/leading"
	"dfs/internal/fileserver"
)

// oneTerm is a replica that leads from the start, and closes after the given time.
type oneTerm time.Duration

func (length oneTerm) WatchLeadership(context.Context) <-chan blockstore.Leadership {
	changes := make(chan blockstore.Leadership, 1)
	changes <- blockstore.Leadership{Self: true, Term: 1}
	time.AfterFunc(time.Duration(length), func() { close(changes) })
	return changes
}

// The next leader would wait a whole lease for a session that is left. The terms end all over the start of a job.
func TestAJobLeavesNoSessionWheneverItsTermEnds(t *testing.T) {
	c := startSoloCluster(t)
	log := slog.New(slog.DiscardHandler)
	var start time.Duration
	for range 2 { // the first job also waits for a leader, and makes the file system
		began := time.Now()
		noError(t, fileserver.RunJob(t.Context(), c.client, t.Name(), log, func(*fs.Server) error {
			start = time.Since(began)
			return nil
		}))
	}
	const steps = 100
	for step := range time.Duration(steps) {
		var err error
		leading.Run(t.Context(), oneTerm(start*step/steps), func(term context.Context, _ uint64) {
			err = fileserver.RunJob(term, c.client, t.Name(), log, func(*fs.Server) error {
				<-term.Done()
				return term.Err()
			})
		})
		var writers []blockstore.WriterInfo // the node's orphan collector may be among them
		c.node.Replica().View(func(s *blockstore.State, _ uint64) { writers = s.Writers() })
		if slices.ContainsFunc(writers, func(w blockstore.WriterInfo) bool { return w.Name == t.Name() }) {
			t.Fatalf("a term that ended %d%% into the start has left a session: %v", step, err)
		}
	}
}
