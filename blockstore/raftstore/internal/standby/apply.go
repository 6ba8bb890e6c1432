package standby

import (
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// Entries are applied once none has arrived for applyAfterIdle, but at least every applyEvery.
const applyAfterIdle, applyEvery = 2 * time.Second, 30 * time.Second

// An import has more unapplied entries than the log's room divided by importDivisor. Applying it costs a hard disk a seek
// for each small file, and the log's syncs would queue behind those. So it is applied only after a pause of applyEvery,
// or when the log has less than the room divided by checkpointDivisor left.
const importDivisor = 32

// cursor is the last entry that the applier or the copier has got.
type cursor struct {
	index, term uint64
	members     raft.Configuration
}

// applyLoop applies the standby's log until the run ends or fails.
func (r *replica) applyLoop(at *cursor) {
	for r.awaitTurn(at) {
		last, _ := r.stores.Entries.LastIndex()
		err := r.applyUpTo(at, last)
		if err == nil {
			err = r.reclaim()
		}
		if err == nil {
			err = r.checkpointIfDue(at) // also without new entries, since a copy may have ended with a full log
		}
		if err != nil {
			r.fail(err)
			return
		}
	}
}

// awaitTurn waits for entries, and then for the end of their burst. It returns false when the run ends.
func (r *replica) awaitTurn(at *cursor) bool {
	select {
	case <-r.appended:
	case <-r.life.Done():
		return false
	}
	latest := time.After(applyEvery)
	for !r.isDraft && r.stores.BytesSinceSnapshot() < r.logBytes/backlogDivisor-r.logBytes/checkpointDivisor {
		idle := applyAfterIdle
		if isImport := r.stores.Entries.BytesSince(at.index+1) >= r.logBytes/importDivisor; isImport {
			idle, latest = applyEvery, nil
		}
		select {
		case <-r.appended:
			continue
		case <-r.life.Done():
			return false
		case <-time.After(idle):
		case <-latest:
		case <-r.hurry:
		}
		break
	}
	return true
}

func (r *replica) applyUpTo(at *cursor, last uint64) error {
	for at.index < last && !r.applier.Stopped() {
		l := new(raft.Log)
		if err := r.stores.Entries.GetLog(at.index+1, l); err != nil {
			return errors.New(errors.KindCorrupt, "its log entry %d cannot be read: %w", at.index+1, err)
		}
		if l.Type == raft.LogConfiguration {
			at.members = raft.DecodeConfiguration(l.Data)
		}
		r.sync.Copier.Deliver(l)
		at.index, at.term = l.Index, l.Term
		if err := r.checkpointIfDue(at); err != nil {
			return err
		}
	}
	return nil
}

// reclaim frees the blocks of deleted snapshots.
func (r *replica) reclaim() (err error) {
	for more := !r.isDraft; more && err == nil && r.applier.Progress.Settled() && !r.applier.Stopped(); {
		more, err = r.dev.Reclaim()
	}
	return err
}

// checkpointIfDue makes the device durable at the cursor, and cuts the log before that entry. None is due during a copy,
// nor while the device is ahead of the cursor, as after a crash before a manifest was stored.
func (r *replica) checkpointIfDue(at *cursor) error {
	redoBytes := r.stores.BytesSinceSnapshot() - r.stores.Entries.BytesSince(at.index+1)
	isWanted := redoBytes >= r.logBytes/checkpointDivisor || r.applier.CheckpointWanted()
	if !isWanted || r.applier.Copying() || r.applier.Stopped() || r.applier.Applied() != at.index {
		return nil
	}
	c, err := r.applier.BeginCheckpoint()
	if err != nil {
		return errors.Ignore(err, errors.KindBusy) // a repair is making one
	}
	if err := c.Finish(); err != nil || at.index == r.stores.SnapshotIndex() {
		return errors.Ignore(err, errors.KindInvalid)
	}
	if err := r.storeManifest(&replsync.Manifest{Applied: c.Index, State: c.State}, at.term, at.members); err != nil {
		return err
	}
	return r.stores.Entries.DeleteRange(0, at.index-1)
}

// storeManifest does what raft does at a snapshot, so that a node can start from the directory.
func (r *replica) storeManifest(m *replsync.Manifest, term uint64, members raft.Configuration) error {
	_, peerCodec := raft.NewInmemTransport("") // raft asks a transport to encode the addresses
	sink, err := r.stores.Snapshots.Create(raft.SnapshotVersionMax, m.Applied, term, members, m.Applied, peerCodec)
	if err != nil {
		return err
	}
	if _, err := sink.Write(m.Encode()); err != nil {
		_ = sink.Cancel() // the next start removes what is left
		return err
	}
	if err := sink.Close(); err != nil {
		return err
	}
	r.stores.NoteSnapshot()
	return nil
}
