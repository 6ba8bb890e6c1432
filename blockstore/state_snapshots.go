package blockstore

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"dfs/internal/base/errors"
	"dfs/wal"
)

// SnapshotNameBytesMax is the greatest length of a snapshot's name.
const SnapshotNameBytesMax = 128

// snapshotTable is the part of the State that FeatureSnapshots adds.
//
// The state cannot know whether an overwritten block is still part of a snapshot. So each record is charged for the
// worst case, and the leader replaces the estimate with the replicas' measurement from time to time (CmdSetHeld).
//
// Invariant: while a snapshot exists, held is at least the number of blocks that only snapshots need.
type snapshotTable struct {
	list    []Snapshot // oldest first
	held    uint64     // blocks
	charged uint64     // the sum of all charges; dates a measurement
	deleted uint64     // the log index of the last deletion
}

// CheckSnapshotName returns an error of KindInvalid or KindNameTooLong unless name can be a snapshot's. The state
// machine applies it, so the rules never change.
func CheckSnapshotName(name string) error {
	refuse := func(why string) error {
		return errors.New(errors.KindInvalid, "%q cannot be a snapshot's name: %s", name, why)
	}
	switch {
	case len(name) > SnapshotNameBytesMax:
		return errors.New(errors.KindNameTooLong, "a snapshot's name has at most %d bytes, not %d", SnapshotNameBytesMax, len(name))
	case name == "" || name == "." || name == "..":
		return refuse("it must be usable as a directory's name")
	case strings.Contains(name, "/"):
		return refuse("it contains a slash")
	case !utf8.ValidString(name):
		return refuse("it is not valid UTF-8")
	case strings.ContainsFunc(name, func(r rune) bool { return r < 0x20 || 0x7f <= r && r < 0xa0 }):
		return refuse("it contains a control character")
	case strings.Trim(name, " ") != name:
		return refuse("it begins or ends with a space")
	}
	return nil
}

// CreateSnapshotCommand returns the command that takes a snapshot. Its Result.Index is the snapshot's View. A repeated
// command with the same name and time returns the first result.
func CreateSnapshotCommand(name string, now time.Time) Command {
	return Command{Kind: CmdCreateSnapshot, Name: name, Value: uint64(now.UnixNano())}
}

// DeleteSnapshotCommand returns the command that removes a snapshot. The command succeeds if the snapshot is gone already.
func DeleteSnapshotCommand(v View) Command { return Command{Kind: CmdDeleteSnapshot, Value: uint64(v)} }

// HeldMeasurement is what a replica stores beyond the live blocks, at one point of the log.
type HeldMeasurement struct {
	Blocks  uint64
	Charged uint64 // State.Charged at that point
}

// SetHeldCommand returns the command that replaces the estimate of State.Held with a measurement.
func SetHeldCommand(m HeldMeasurement) Command {
	return Command{Kind: CmdSetHeld, Count: m.Blocks, Value: m.Charged}
}

// Snapshots lists the snapshots, oldest first.
func (s *State) Snapshots() []Snapshot { return slices.Clone(s.snapshots.list) }

// Views lists the views of the snapshots, oldest first.
func (s *State) Views() []View {
	views := make([]View, len(s.snapshots.list))
	for i := range views {
		views[i] = s.snapshots.list[i].View
	}
	return views
}

// Held is the number of blocks that the replicas store beyond the live ones. It is an upper bound while records
// arrive, and exact at rest.
func (s *State) Held() uint64 { return s.snapshots.held }

// Charged is the sum of all additions to Held by records.
func (s *State) Charged() uint64 { return s.snapshots.charged }

// LastDeletion is the log index at which a snapshot was last deleted, or 0.
func (s *State) LastDeletion() uint64 { return s.snapshots.deleted }

// inodeLimit bounds the inode numbers that are given out. With snapshots, a mount needs the upper 16 bits to name a view.
func (s *State) inodeLimit() uint64 {
	if s.features.Has(FeatureSnapshots) {
		return 1 << 48
	}
	return InodeMax
}

// applySnapshotCommand applies CmdCreateSnapshot, CmdDeleteSnapshot or CmdSetHeld.
func (s *State) applySnapshotCommand(index uint64, cmd *Command) Result {
	res, t := Result{Index: index, Err: s.Require(FeatureSnapshots)}, &s.snapshots
	switch {
	case res.Err != nil:
	case cmd.Kind == CmdCreateSnapshot:
		return t.create(Snapshot{View: View(index), Name: cmd.Name, Time: time.Unix(0, int64(cmd.Value)).UTC(),
			UsedBlocks: s.used, NextInode: s.nextInode, NextWriter: s.nextWriter})
	case cmd.Kind == CmdDeleteSnapshot:
		if i := slices.IndexFunc(t.list, func(x Snapshot) bool { return x.View == View(cmd.Value) }); i >= 0 {
			t.list, t.deleted = slices.Delete(t.list, i, i+1), index
		}
	case cmd.Value > t.charged || cmd.Count > reservedMax:
		res.Err = errors.New(errors.KindInvalid, "blockstore: a measurement of %d held blocks at charge %d cannot be "+
			"right at charge %d", cmd.Count, cmd.Value, t.charged)
	default:
		t.held = min(cmd.Count+(t.charged-cmd.Value), reservedMax)
	}
	return res
}

func (t *snapshotTable) create(snap Snapshot) Result {
	res := Result{Index: uint64(snap.View), Err: CheckSnapshotName(snap.Name)}
	i := slices.IndexFunc(t.list, func(x Snapshot) bool { return x.Name == snap.Name })
	switch {
	case res.Err != nil:
	case i >= 0 && t.list[i].Time.Equal(snap.Time):
		res.Index = uint64(t.list[i].View)
	case i >= 0:
		res.Err = errors.New(errors.KindExist, "there is a snapshot named %q already", snap.Name)
	case len(t.list) >= SnapshotsMax:
		res.Err = errors.New(errors.KindTooManyFiles, "there are %d snapshots already, which is the limit: remove one "+
			"with dfs snapshot rm", len(t.list))
	default:
		t.list = append(t.list, snap)
	}
	return res
}

// charge counts the old blocks that rec may leave to the snapshots: those that it overwrites and those that it frees.
func (t *snapshotTable) charge(rec *wal.Record) {
	if len(t.list) == 0 {
		return
	}
	n := uint64(max(0, rec.BlocksWritten()-rec.AllocDelta))
	t.held = min(t.held+n, reservedMax)
	t.charged += n
}
