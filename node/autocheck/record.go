package autocheck

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/checkpb"
	"dfs/node/catalog"
)

var recordKind = catalog.Kind[checkrecord.Record]{
	Prefix: checkrecord.Key, Magic: checkrecord.Magic, Format: checkrecord.Version,
	Validate: func(r checkrecord.Record) error { return r.Schedule.Validate() },
	Remedy:   "no check runs until you set the schedule with dfs autocheck --every 7d",
}

// In returns the record that a replica has.
func In(replica catalog.Viewer) (checkrecord.Record, error) {
	e := load(replica)
	return e.Value, e.Err
}

func load(replica catalog.Viewer) catalog.Entry[checkrecord.Record] {
	e := recordKind.Get(replica, "")
	if e.Version == 0 {
		e.Value.Schedule = checkrecord.Weekly()
	}
	replica.View(func(s *blockstore.State, _ uint64) {
		if err := s.Require(blockstore.FeatureCatalog | blockstore.FeatureSnapshots); err != nil {
			e.Err = err
		}
	})
	return e
}

// update changes the record, unless ctx has ended.
func (r *Runner) update(ctx context.Context, change func(*checkrecord.Record)) error {
	for {
		e := load(r.Replica)
		if e.Err != nil {
			return e.Err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		change(&e.Value)
		err := recordKind.Put(ctx, r.Replica, "", e.Value, e.Version)
		if !errors.Is(err, errors.KindStale) {
			return err
		}
	}
}

// noteFsck records a result, unless a later state has been checked meanwhile. Data on disks that are off is no damage,
// and status reports it already.
func (r *Runner) noteFsck(ctx context.Context, result *checkpb.FsckResult) error {
	isUnreachable := func(kind string) bool { return fsck.Kind(kind) == fsck.UnreachableData }
	kinds := slices.DeleteFunc(slices.Clone(result.Kinds), isUnreachable)
	if len(kinds) == 0 && (len(result.Kinds) > 0 || result.Omitted > 0) {
		return errors.New(errors.KindAgain, "some files are on pool disks that do not work")
	}
	var applied uint64
	r.Replica.View(func(_ *blockstore.State, index uint64) { applied = index })
	if result.Index > applied {
		return errors.New(errors.KindInvalid, "the log has no index %d yet", result.Index)
	}
	return r.update(ctx, func(record *checkrecord.Record) {
		f := &record.Fsck
		if result.Index < f.Index {
			return
		}
		f.Index, f.Ended = result.Index, time.Now()
		f.Problems = uint64(len(kinds)) + result.Omitted
		if f.Problems > 0 {
			f.First = shortLine(kinds[0])
			return
		}
		f.First = ""
		f.SoundIndex, f.SoundAt = f.Index, f.Ended
	})
}

// endComparison makes findings the last result.
func endComparison(c *checkrecord.Compare, findings checkrecord.Findings) {
	*c = checkrecord.Compare{Attempts: c.Attempts, Findings: findings, Ended: time.Now()}
}
