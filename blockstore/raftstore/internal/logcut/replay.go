package logcut

import (
	stderrors "errors"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
)

// Replay applies entries to a copy of a checkpoint's state, to find the one that would stop a node.
type Replay struct {
	checkpoint uint64
	state      *blockstore.State
}

// NewReplay begins at the device's last checkpoint.
func NewReplay(dev blockstore.Device) (*Replay, error) {
	index, meta := dev.Meta()
	if index == 0 {
		return &Replay{state: blockstore.NewState()}, nil
	}
	state, err := blockstore.DecodeState(meta)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the state in the checkpoint (index %d) cannot be read: %w", index, err)
	}
	return &Replay{checkpoint: index, state: state}, nil
}

// State returns the state after the entries so far.
func (r *Replay) State() *blockstore.State { return r.state }

// Apply takes the next entry. It fails with KindTooNew if a newer dfs has written it, and else with a cutplan.Damage.
func (r *Replay) Apply(l *raft.Log) error {
	if l.Index <= r.checkpoint {
		return nil
	}
	// A flipped bit in a record can look like a new version. But a new format follows the activation of its feature,
	// which stands in a command's head, under a checksum.
	if err := raftlog.VerifyEntry(l); err != nil {
		return unappliable(l, err)
	}
	if !applier.IsCommand(l) {
		return nil
	}
	cmd, err := blockstore.DecodeCommand(l.Data)
	if err == nil {
		result, _ := r.state.Apply(l.Index, cmd)
		undecodable, stops := stderrors.AsType[*blockstore.UndecodableError](result.Err)
		if !stops {
			return nil
		}
		err = undecodable.Cause
	}
	if errors.Is(err, errors.KindTooNew) {
		return errors.New(errors.KindTooNew, "log entry %d is not damaged, but needs a newer dfs: %w", l.Index, err)
	}
	return unappliable(l, err)
}

func unappliable(l *raft.Log, cause error) error {
	return cutplan.Damage{Cause: errors.New(errors.KindCorrupt, "log entry %d cannot be applied: %w", l.Index, cause)}
}
