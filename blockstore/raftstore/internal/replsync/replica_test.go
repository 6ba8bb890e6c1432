package replsync

import (
	"context"
	stderrors "errors"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/tests/support/expect"
	"dfs/wal"
	"dfs/wal/seglog"
)

var must = expect.NoError

// fixedSource is a source that has applied an index, and whose chunks all changed last at that index.
type fixedSource struct {
	Fetcher
	applied uint64
}

func (s *fixedSource) AppliedIndex(context.Context, string) (uint64, error) { return s.applied, nil }

func (s *fixedSource) FetchChunk(_ context.Context, _ string, id blockstore.ChunkID, _ uint64) (blockstore.ChunkData, uint64, error) {
	return blockstore.ChunkData{ChunkID: id, LastIndex: s.applied}, s.applied, nil
}

// testReplica is a Replica on a real device and real stores, without raft.
type testReplica struct {
	*Replica
	dev    *device.Device
	source *fixedSource
	fatal  chan error
}

func newTestReplica(t *testing.T) *testReplica {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	dev, err := device.Open(filepath.Join(dir, "blocks"), device.Options{NodeID: "a", ClusterID: "c", Create: true, Logger: log, NoDirect: true})
	must(t, err)
	stores, err := raftlog.OpenStores(raftlog.Config{Dir: dir, Kind: raftlog.KindSeg, Seg: seglog.Options{SegmentBytes: 1 << 20},
		Logger: log, SnapshotLogger: hclog.NewNullLogger()})
	must(t, err)
	t.Cleanup(func() { must(t, stderrors.Join(stores.Close(), dev.Close())) })
	r := &testReplica{dev: dev, source: new(fixedSource), fatal: make(chan error, 1)}
	a, err := applier.New(dev, log, func(err error) { r.fatal <- err }, t.Context().Done())
	must(t, err)
	commit := func(change func() error) error { return change() }
	r.Replica, err = New(t.Context(), Config{Dir: dir, Device: dev, Fetcher: r.source, Applier: a, Stores: stores, Logger: log,
		Discovery: &identity.Discovery{Self: identity.NewSelf(dir, &identity.Record{Node: "a"}, commit)}, Commit: commit})
	must(t, err)
	return r
}

// logWrite fills the log with the commands that lead up to a write of one block, and returns the write's index.
func (r *testReplica) logWrite(t *testing.T) (index uint64) {
	state, token := blockstore.NewState(), blockstore.Token{'x'}
	log := func(cmd blockstore.Command) blockstore.Result {
		index++
		must(t, r.Copier.stores.Entries.StoreLog(&raft.Log{Index: index, Term: 1, Data: cmd.Encode()}))
		res, _ := state.Apply(index, cmd)
		must(t, res.Err)
		return res
	}
	writer := log(blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: token, Name: "x", TTLMilli: 10000}).Writer
	log(blockstore.Command{Kind: blockstore.CmdBeginEpoch, Epoch: 1})
	log(blockstore.Command{Kind: blockstore.CmdAttachWriter, Writer: writer, Token: token, Epoch: 1})
	record := &wal.Record{Ranges: []wal.Range{{VDisk: 7, Data: make([]byte, wal.BlockSize)}}}
	log(blockstore.Command{Kind: blockstore.CmdWrite, Writer: writer, Token: token, Epoch: 1, Seq: 1, Record: record.AppendTo(nil)})
	return index
}

// newPull returns a pull whose goal is an empty state at index from, while raft has delivered entries up to to.
func (r *testReplica) newPull(t *testing.T, from, to uint64) *pull {
	must(t, r.Copier.mark.begin(0))
	p := &pull{copier: r.Copier, goal: &copyGoal{index: from, state: blockstore.NewState()}}
	r.Copier.goal, r.Copier.deferred = p.goal, to
	return p
}

// TestMarkOfTheNextCopy: the mark of a finished copy is removed while the next copy begins, whose mark must stay.
func TestMarkOfTheNextCopy(t *testing.T) {
	f := &markFile{dir: t.TempDir(), commit: func(change func() error) error { return change() }}
	must(t, f.set(Mark{}))
	var second atomic.Bool
	clearing, resume := make(chan struct{}), make(chan struct{})
	f.commit = func(change func() error) error {
		if !second.Swap(true) {
			close(clearing)
			<-resume
		}
		return change()
	}
	done := make(chan error, 2)
	go func() { done <- f.clear(0) }()
	<-clearing
	next := Mark{Copying: true, Floor: 7}
	go func() { done <- f.set(next) }()
	select {
	case err := <-done: // set has overtaken clear
		done <- err
	case <-time.After(50 * time.Millisecond):
	}
	close(resume)
	must(t, stderrors.Join(<-done, <-done))
	inMemory, _ := f.get()
	if m, err := LoadMark(f.dir); err != nil || m == nil || *m != next || inMemory != next {
		t.Errorf("the file has %+v (%v), and memory %+v", m, err, inMemory)
	}
}

// TestPullEndsWithTheNode: a copy without a working source is not retried after the node has closed.
func TestPullEndsWithTheNode(t *testing.T) {
	c := newTestReplica(t).Copier
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c.life, c.sources.leader, c.sources.peers = ctx, func() string { return "" }, func() []string { return nil }
	c.goal = new(copyGoal)
	if _, err := c.pullFromAny(c.goal); err != context.Canceled {
		t.Errorf("the pull ended with %v", err)
	}
}
