// Package salvage copies files out of the disks of a cluster that does not run. Package source reads those disks.
//
//	DEST/salvage.json   what DEST is a copy of, so that a later run continues only the same copy
//	DEST/files/         the tree
//	DEST/by-inode/      the files without a name: all of them if there is neither a store nor a standby
//	DEST/unfinished/    the files that are being written
//
// # Contract
//
// A file gets its name only when it is whole and durable. So a later run skips the names that exist, whatever ended the
// run before. A file that lacks data gets PartialSuffix. Each run tries such a file again, and adds to what it has.
// Nothing else in DEST is replaced, and nothing outside DEST is written. Package destname changes the names that DEST
// does not take, in the same way in every run.
//
// A standby may be old or damaged, so a run with one also copies the files of a run without a store. It leaves out only
// those that have come out whole in the tree, and of which the disks have nothing later.
//
// One goroutine walks and makes directories, and several write files. Their names follow in batches, in the order of the
// walk, after one sync of DEST's file system. A directory gets its attributes after its last name.
package salvage

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/recovery/salvage/source"
)

// Options describes a run.
type Options struct {
	Store string // a member's data directory, or ""
	Disks []string
	// AcceptOldStore reads Store even if a standby on the disks is newer.
	AcceptOldStore bool
	// Key returns the recovery key or the passphrase. It is called for each locked directory.
	Key      func() (string, error)
	Path     string // of a file or tree; "" is the root
	Snapshot string // "" is the live file system
	Dest     string
	// DryRun reads the store, and of the pool disks only their lists of slots. It leaves Dest alone.
	DryRun   bool
	Reporter flow.Reporter
}

// Validate refuses options that contradict each other.
func (o Options) Validate() error {
	switch {
	case o.Dest == "":
		return errors.New(errors.KindInvalid, "DEST must be a path")
	case o.Store == "" && len(o.Disks) == 0:
		return errors.New(errors.KindInvalid, "name a member's data directory with --store, and each pool disk with --disk")
	}
	return nil
}

// ErrNoNames refuses a Path or a Snapshot.
var ErrNoNames = errors.New(errors.KindInvalid, "--path and --snapshot need --store, or a disk with a standby, because "+
	"pool data has no names")

func (o Options) needsNames() bool { return path.Clean("/"+o.Path) != "/" || o.Snapshot != "" }

// Run copies the files. The report is nil if the copy has not begun. Losses are in the report, and are no error.
func Run(ctx context.Context, opt Options) (_ *Report, err error) {
	if err := opt.Validate(); err != nil {
		return nil, err
	}
	if opt.Dest, err = filepath.Abs(opt.Dest); err != nil {
		return nil, err
	}
	scratch, err := checkDest(opt.Dest, append([]string{opt.Store}, opt.Disks...))
	if err != nil {
		return nil, err
	}
	t := newTally(opt)
	src, err := source.Open(ctx, source.Options{Store: opt.Store, Disks: opt.Disks, KeepsStore: opt.AcceptOldStore,
		Key: opt.Key, Scratch: scratch, Warnf: t.warnf})
	if err != nil {
		return nil, explainStop(err, opt.Dest)
	}
	defer func() { err = cmp.Or(err, src.Close()) }()
	c := &copier{tally: t, slots: src.Pool.Read}
	if opt.DryRun {
		c.slots = src.Pool.Survey
	}
	prepare := c.prepareTree
	switch {
	case src.Store == nil && opt.needsNames():
		return nil, ErrNoNames
	case src.Store == nil:
		prepare = c.preparePool
	case src.Standby != "":
		prepare = c.prepareStandby
	}
	from, walk, err := prepare(ctx, src, opt)
	if err != nil {
		return nil, err
	}
	if c.dest, err = openDest(opt.Dest, from, opt.DryRun); err != nil {
		return nil, explainStop(err, opt.Dest)
	}
	err = c.dest.fill(ctx, walk)
	if src.Standby != "" && !opt.needsNames() { // also after an error, which may be the standby's
		err = cmp.Or(err, c.dest.fill(ctx, c.pooledBesideTree(src)))
	}
	err = cmp.Or(err, c.dest.close())
	return t.finish(err == nil), explainStop(err, opt.Dest)
}

// explainStop says how to go on.
func explainStop(err error, dest string) error {
	switch {
	case errors.Is(err, errors.KindInterrupted):
		return errors.New(errors.KindInterrupted, "interrupted; the same command continues the copy")
	case isFull(err):
		return errors.New(errors.KindOf(err), "%s is full; make room, and the same command continues the copy, or copy "+
			"single trees elsewhere with --path", dest)
	}
	return err
}

// prepareTree finds the view and the path, so that a mistake in either leaves no DEST behind.
func (c *copier) prepareTree(ctx context.Context, src *source.Source, opt Options) (origin, walk, error) {
	store := src.Store
	snapshot, err := findSnapshot(store.State.Snapshots(), opt.Snapshot)
	if err != nil {
		return origin{}, nil, err
	}
	view := store.At(snapshot.View)
	if err := view.CheckSuperblock(ctx); errors.Is(err, errors.KindNotExist) {
		return origin{}, nil, err
	} else if err != nil {
		c.tally.warnf("no mount would accept this file system, so files may be missing: the superblock: %v", err)
	}
	if len(opt.Disks) == 0 {
		c.slots = nil
	}
	c.single = newSingle(view.Image, c.tally)
	w := &treeWalk{copier: c, view: view, nextInode: store.State.NextInode(), links: map[uint64]*file{}}
	if err := w.resolve(ctx, opt.Path); err != nil {
		return origin{}, nil, err
	}
	c.tally.describe(store, snapshot)
	from := origin{Cluster: store.Cluster(), Snapshot: snapshot.Name, View: snapshot.View}
	if store.DamagedChunks > 0 || store.Log.Obstacle != nil {
		from.DamagedStore = fmt.Sprintf("%s at entry %d", cmp.Or(store.Log.Node, "unnamed"), store.Log.Kept.Index)
	}
	return from, w.run, nil
}

// findSnapshot returns the zero Snapshot for the live view.
func findSnapshot(snapshots []blockstore.Snapshot, name string) (blockstore.Snapshot, error) {
	if name == "" {
		return blockstore.Snapshot{}, nil
	}
	var names []string
	for _, s := range snapshots {
		if s.Name == name {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return blockstore.Snapshot{}, errors.New(errors.KindNotExist, "the store has no snapshot %q; it has: %s",
		name, cmp.Or(strings.Join(names, ", "), "none"))
}

// describe reports what the store as a whole has and lacks.
func (t *tally) describe(store *source.Store, snapshot blockstore.Snapshot) {
	log := store.Log
	t.report.AsOf = cmp.Or(snapshot.Time, log.Kept.Time).UTC()
	for _, s := range store.State.Snapshots() {
		t.report.Snapshots = append(t.report.Snapshots, s.Name)
	}
	doubt := func(format string, args ...any) {
		reason := fmt.Sprintf(format, args...) + "; try another member's store, with a new DEST"
		t.lose(Loss{Path: "/", State: Uncertain, Reason: reason})
	}
	if store.DamagedChunks > 0 {
		doubt("%d entries of the store's chunk map are damaged, so a file may show older data", store.DamagedChunks)
	}
	if log.Obstacle != nil {
		doubt("%v, so the log's %s are left out, and what was changed after %s may be old, new or a mix",
			log.Obstacle, log.LostEntries(), timeText(log.Kept.Time))
	}
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return "the last checkpoint"
	}
	return t.UTC().Format(time.RFC3339)
}
