package standby

import (
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// usageEvery is the least time between two measurements of the standby's size.
const usageEvery = time.Second

// append touches the disk only if there are entries, or if something has changed since the last measurement.
func (r *replica) append(entries []*raft.Log) (Status, error) {
	if err := r.failed.Load(); err != nil {
		return Status{}, *err
	}
	if len(entries) > 0 {
		if err := r.store(entries); err != nil {
			return Status{}, err
		}
	}
	copied := r.sync.Copier.Progress()
	now := Status{Steps: r.applier.Applied() + copied.ChunksListed + copied.ChunksDone, RoomBytes: r.roomBytes(),
		IsWhole: !r.isDraft || r.applier.Progress.Settled(), UsedBytes: r.status.UsedBytes}
	now.Synced, _ = r.stores.Entries.LastIndex()
	if len(entries) > 0 || now.RoomBytes == 0 {
		chans.Wake(r.appended)
	}
	if now != r.status && time.Since(r.measured) >= usageEvery {
		usage, err := r.dev.Usage()
		if err != nil {
			return Status{}, err
		}
		now.UsedBytes = usage.Used + uint64(r.stores.Entries.DiskBytes())
		r.measured = time.Now()
		r.status = now
	}
	return now, nil
}

// store verifies and syncs entries. Their term comes first, because a node refuses a log without one.
func (r *replica) store(entries []*raft.Log) error {
	for _, l := range entries {
		if err := raftlog.VerifyEntry(l); err != nil {
			return errors.New(errors.KindCorrupt, "log entry %d has arrived damaged: %w", l.Index, err)
		}
	}
	if term := entries[len(entries)-1].Term; term > r.term {
		if err := r.stores.SetTerm(term); err != nil {
			return err
		}
		r.term = term
	}
	return r.stores.Entries.StoreLogs(entries)
}
