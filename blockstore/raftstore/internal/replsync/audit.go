package replsync

import (
	"context"
	"crypto/sha256"
	stderrors "errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/errors"
)

// lagWait is how long an Auditor waits for an index that another member has applied. A read gives up much sooner, and
// goes to the leader: an idle leader tells its followers late what is committed.
const lagWait = 15 * time.Second

// Host is what a repair needs of the node around the replica.
type Host interface {
	// IsFollower reports whether raft neither leads nor stands for election.
	IsFollower() bool
	// Checkpoint waits for a running copy, and then makes a checkpoint with a manifest.
	Checkpoint(ctx context.Context) error
	// BetweenCheckpoints calls f while no checkpoint is being made.
	BetweenCheckpoints(ctx context.Context, f func() error) error
}

// Auditor is a replica's part in a comparison. Its Source defers no log compaction, because a comparison may take days.
type Auditor struct {
	Source
	host Host
}

// Auditor returns the replica's Auditor.
func (r *Replica) Auditor(host Host) *Auditor {
	a := &Auditor{Source: *r.Source, host: host}
	a.keepLog = func() {}
	a.waitReadable = func(ctx context.Context, index uint64) error {
		bounded, cancel := context.WithTimeout(ctx, lagWait)
		defer cancel()
		_ = a.applier.Progress.Wait(bounded, func() bool { return a.applier.Applied() >= index }) // the next call words the error
		return r.Source.waitReadable(ctx, index)
	}
	return a
}

// State encodes the state machine as it is in memory, and returns its log index.
func (a *Auditor) State(ctx context.Context) (index uint64, state []byte, err error) {
	if err := a.waitReadable(ctx, 0); err != nil {
		return 0, nil, err
	}
	var encode func() ([]byte, error)
	a.applier.View(func(s *blockstore.State, applied uint64) { index, encode = applied, s.EncodeLater() })
	if state, err = encode(); err != nil { // damage has broken an invariant, which only EncodeLater checks
		a.applier.View(func(s *blockstore.State, applied uint64) { index, state = applied, s.Encode() })
	}
	return index, state, nil
}

// KeepLog defers log compaction, for the time from State to HashState or Repair.
func (a *Auditor) KeepLog() (release func()) { return a.copier.stores.Entries.HoldDeletes() }

// HashState returns the hash that a result of State has after the log entries up to index to. KindNotReached means that
// this replica lacks those entries.
func (a *Auditor) HashState(ctx context.Context, encoded []byte, from, to uint64) ([]byte, error) {
	if to < from {
		return nil, errors.New(errors.KindInvalid, "the state of index %d cannot go back to %d", from, to)
	}
	if err := a.waitReadable(ctx, to); err != nil {
		return nil, err
	}
	// A state that does not decode is hashed as it is, and so differs from every sound one.
	if state, err := blockstore.DecodeState(encoded); err == nil && to > from {
		if err := a.advance(state, from, to); err != nil {
			return nil, err
		}
		encoded = state.Encode()
	}
	hash := sha256.Sum256(encoded)
	return hash[:], nil
}

// advance applies the entries after from, up to to, which this replica has applied.
func (a *Auditor) advance(state *blockstore.State, from, to uint64) error {
	for index := from + 1; index <= to; index++ {
		var l raft.Log
		if err := a.copier.stores.Entries.GetLog(index, &l); stderrors.Is(err, raft.ErrLogNotFound) {
			return errors.New(errors.KindNotReached, "node %s no longer has log entry %d", a.node, index)
		} else if err != nil {
			return err
		}
		if !applier.IsCommand(&l) {
			continue
		}
		cmd, err := applier.DecodeEntry(&l)
		if err != nil {
			return err
		}
		if res, _ := state.Apply(index, cmd); stderrors.Is(res.Err, blockstore.ErrUndecodable) {
			return res.Err
		}
	}
	return nil
}

// Repair makes a follower take a sound replica's State, and copy just the given chunks from the addresses in
// sources. The copy goes on if ctx ends. A restart or a manifest turns it into an ordinary catch-up,
// which may leave the differences to the next comparison.
func (a *Auditor) Repair(ctx context.Context, index uint64, encoded []byte, chunks []blockstore.ChunkID, sources []string) error {
	state, err := blockstore.DecodeState(encoded)
	if err != nil {
		return err
	}
	if err := a.waitReadable(ctx, index); err != nil {
		return err
	}
	if a.copier.stores.SnapshotIndex() == 0 { // a start resumes a copy from the newest manifest
		if err := a.host.Checkpoint(ctx); err != nil {
			return err
		}
	}
	outvoted := slices.Compact(slices.SortedFunc(slices.Values(chunks), blockstore.ChunkID.Compare))
	goal := &copyGoal{index: index, state: state, majority: sources, outvoted: outvoted}
	if err := a.host.BetweenCheckpoints(ctx, func() error { return a.beginCopy(goal) }); err != nil {
		return err
	}
	return a.host.Checkpoint(ctx) // the last manifest may have the wrong state, and a leader sends it to others
}

// beginCopy brings goal to the applied index, and starts the copy there.
func (a *Auditor) beginCopy(goal *copyGoal) error {
	c := a.copier
	c.delivering.Lock()
	defer c.delivering.Unlock()
	applied := a.applier.Applied()
	if err := a.advance(goal.state, goal.index, applied); err != nil {
		return err
	}
	goal.index = applied
	goal.floor = applied
	c.mu.Lock()
	defer c.mu.Unlock()
	hasCopiedMeanwhile := !a.applier.Progress.Settled() || a.applier.Applied() != applied
	switch {
	case a.applier.Stopped():
		return applier.ErrStopped
	case hasCopiedMeanwhile, c.stores.SnapshotIndex() == 0:
		return errors.New(errors.KindNotReached, "node %s is catching up", a.node)
	case !a.host.IsFollower():
		return errors.New(errors.KindBusy, "node %s cannot copy while it leads or stands for election", a.node)
	}
	c.start(goal)
	return nil
}
