package standby

import (
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// The log is applied in slices, and each slice is written to the disk before the next one begins. A small file costs a
// hard disk a seek, so a slice takes up to two seconds. Unpaced, an import would queue minutes of seeks in front of the
// log's next sync.
const sliceBytes = 1 << 20

const (
	// While no entry arrives for applyAfterIdle, slices follow each other.
	applyAfterIdle = 2 * time.Second
	// Otherwise the pause after a slice is yieldFactor times as long as that slice took, which leaves the disk to the writers.
	yieldFactor = 16
	// Less than a slice is applied after applyEvery at the latest.
	applyEvery = 30 * time.Second
)

// The parts of the log's room, in 32nds. The rest is for spare segments and the double-write area.
const (
	entriesParts  = 24
	redoParts     = 1 // of those: the entries that are applied and await a checkpoint
	copyRedoParts = 4 // the same during a copy
	segmentParts  = 1
	urgentParts   = 1 // with less room than this, slices follow each other
)

func (r *replica) parts(n int64) int64 { return r.logBytes / 32 * n }

func (r *replica) unappliedBytes() int64 { return r.stores.Entries.BytesSince(r.applier.Applied() + 1) }

// roomBytes grows with each applied entry, and not only at a checkpoint. So a full log slows the writers evenly.
func (r *replica) roomBytes() int64 {
	used := max(r.unappliedBytes()+r.parts(redoParts), r.stores.BytesSinceSnapshot())
	return max(0, r.parts(entriesParts)-used)
}

// cursor is the last entry that the applier or the copier has got.
type cursor struct {
	index, term uint64
	members     raft.Configuration
}

// applyLoop applies the standby's log until the run ends or fails.
func (r *replica) applyLoop(at *cursor) {
	for pause := time.Duration(0); r.awaitTurn(pause); {
		last, _ := r.stores.Entries.LastIndex()
		for isTurn := true; isTurn; {
			begun := time.Now()
			if err := r.applySlice(at, last); err != nil {
				r.fail(err)
				return
			}
			pause = min(yieldFactor*time.Since(begun), applyEvery)
			areWritersIdle := len(r.appended) == 0
			isTurn = at.index < last && !r.applier.Stopped() && (areWritersIdle || r.isUrgent())
		}
	}
}

func (r *replica) isUrgent() bool { return r.isDraft || r.roomBytes() < r.parts(urgentParts) }

// awaitTurn waits for entries, and then for their turn. It returns false when the run ends.
func (r *replica) awaitTurn(pause time.Duration) bool {
	paused := time.Now().Add(pause)
	select {
	case <-r.appended:
	case <-r.life.Done():
		return false
	}
	latest := time.After(applyEvery)
	isSliceDue := func() bool { return r.unappliedBytes() >= sliceBytes && time.Now().After(paused) }
	for !r.isUrgent() && !isSliceDue() {
		select {
		case <-r.appended:
			continue
		case <-r.life.Done():
			return false
		case <-time.After(applyAfterIdle):
		case <-latest:
		case <-r.hurry:
		}
		break
	}
	return true
}

// applySlice applies the next slice of the entries up to last. It may be empty.
func (r *replica) applySlice(at *cursor, last uint64) error {
	for bytes := 0; bytes < sliceBytes && at.index < last && !r.applier.Stopped(); {
		l := new(raft.Log)
		if err := r.stores.Entries.GetLog(at.index+1, l); err != nil {
			return errors.New(errors.KindCorrupt, "its log entry %d cannot be read: %w", at.index+1, err)
		}
		if l.Type == raft.LogConfiguration {
			at.members = raft.DecodeConfiguration(l.Data)
		}
		r.sync.Copier.Deliver(l)
		at.index, at.term = l.Index, l.Term
		bytes += bytesOf(l)
	}
	if !r.isDraft { // nobody waits for a draft
		if err := r.dev.Flush(); err != nil {
			return err
		}
	}
	if err := r.reclaim(); err != nil {
		return err
	}
	return r.checkpointIfDue(at) // also without new entries, since a copy may have ended with a full log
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
	isWanted := redoBytes >= r.parts(redoParts) || r.applier.CheckpointWanted()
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
