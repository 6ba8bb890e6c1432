package fileserver_test

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/leading"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/pool/filemap"
	"dfs/pool/slot"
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

// A refused record can never be flushed, so the job's locks must not wait for that.
func TestAJobEndsAfterARefusedRecord(t *testing.T) {
	c := startSoloCluster(t)
	features := blockstore.FeaturePool | blockstore.FeatureRevival
	activate := blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(features), Writer: math.MaxUint64}
	c.await("the features", time.Minute, func() bool {
		result, err := c.node.Replica().Propose(t.Context(), activate)
		return err == nil && result.Err == nil
	})
	old := &layout.Inode{Mode: syscall.S_IFREG, Size: slot.BlockSize}
	toNoSlot := restoring.Piece{Pointer: filemap.Pointer{Ref: slot.Ref{Segment: 1}, Stored: 1, Mask: 1}}
	ended := make(chan error, 1)
	go func() {
		ended <- fileserver.RunJob(t.Context(), c.client, t.Name(), slog.New(slog.DiscardHandler), func(s *fs.Server) error {
			files := s.Restorer(false)
			draft, err := files.Create(t.Context(), layout.RootIno, restoring.Source{Old: old})
			if err != nil {
				return err
			}
			step := restoring.Step{Old: old, Contents: true, Pieces: []restoring.Piece{toNoSlot}}
			file, name := restoring.Version{Ino: draft.Ino}, restoring.Name{Dir: layout.RootIno, Base: "file"}
			return cmp.Or(files.Apply(t.Context(), file, step), files.Link(t.Context(), restoring.Placement{File: file, To: name}))
		})
	}()
	c.await("the end of the job", time.Minute, func() bool { return len(ended) > 0 })
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "cannot revive") {
		t.Errorf("the job has ended with: %v", err)
	}
}
