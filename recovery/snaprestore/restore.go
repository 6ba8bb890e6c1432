// Package snaprestore returns a file or a tree to its state in a snapshot, while mounts run.
//
// # Contract
//
// A restore compares two snapshots: the old one, and one that its caller has just taken of the present. It changes or
// removes a file only as the second has it, so that snapshot can undo all of it. The steps:
//
//  1. Walk both snapshots, and list what differs (plan.go). Rehearse the other steps, and refuse a restore that does not
//     fit (room.go), or that would replace an open file (open.go).
//  2. With Delete, remove what the old snapshot lacks, which frees quotas (additions.go).
//  3. Make the missing directories, and give each its owner and permissions (dirs.go).
//  4. Restore each file in the cheapest way that changes nothing outside the path (choice.go, files.go).
//  5. Move renamed directories back (renamed.go), remove those that are left over, and set the times and the quotas.
//
// A version that lacks data never takes the place of other contents. It returns only to a free name (losses.go).
//
// An undelete is a restore that finds its old snapshot, and brings back only what was removed (undelete.go). It goes
// by inodes: a name returns into its directory, wherever that is now (walk.go), and leads to its file, if that lives on.
// A move by copy is no removal (copied.go). What was emptied from a trash returns to where it was deleted (trash.go).
//
// A restore keeps no state. After an interruption, the next one finds less to do.
package snaprestore

import (
	"cmp"
	"context"
	stderrors "errors"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage/logical"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
)

// Options describes a restore.
type Options struct {
	Store    logical.Store
	Old, Now blockstore.View
	Path     string // from the root of dfs
	Delete   bool
	// OnlyMissing brings missing paths back, and changes no present one. It excludes Delete.
	OnlyMissing bool
	// Only, unless it is nil, narrows OnlyMissing to the paths of a Removal.
	Only map[string]bool
	// WithCopied lets FindRemovals count a move by copy as a removal.
	WithCopied bool
	// RefusesMix lets CheckRoom refuse a restore that puts old contents beside files that the old snapshot lacks.
	RefusesMix bool
	// ReplacesOpen lets the restore replace and remove files that programs have open.
	ReplacesOpen bool
	// Revives says that the cluster has the feature that lets a file point to a snapshot's slots again.
	Revives bool

	// The rest may be nil.
	Gaps *Gaps
	// Losses has the present files below Path that lack data: by path, a text that says what they lack.
	Losses map[string]string

	// SetQuota gives a directory its quota again.
	SetQuota func(context.Context, Quota) error

	// The calls do not overlap.
	Change   func(Change)          // after each change, or in a dry run in place of it
	Progress func(done, total int) // in files
	Notice   func(path, text string)
}

func (o Options) isUndelete() bool { return o.Only != nil }

// Action is what a restore does to a path.
type Action string

// The actions.
const (
	Restore Action = "restore" // without a copy of pooled data
	Copy    Action = "copy"    // pooled data takes its space a second time
	Remove  Action = "remove"
	Keep    Action = "keep" // the path stays, although the old snapshot lacks it or has another version
)

// Change is an action on one path.
type Change struct {
	Action Action
	Path   string
	From   string // the present path of a file or a directory that moves back
	IsDir  bool
	Bytes  uint64 // of data that is written
	Reason string // of a Copy
	// Replaces says that a present version ends, at Path or at From. With OnlyAttributes, its contents stay.
	Replaces, OnlyAttributes bool

	cost cost
}

// Failure is a path that is not whole, or not as in the snapshot.
type Failure struct {
	Path   string
	Reason string
	Mixed  bool // it has parts of both versions
	// LacksData says that the restore did not refuse the path, but the file there has lost or unreachable data.
	LacksData bool
}

// IsSkipped reports whether the restore has refused or failed to change the path, which is as it was.
func (f Failure) IsSkipped() bool { return !f.Mixed && !f.LacksData }

// Quota is the limit that a directory had in the old snapshot.
type Quota struct {
	Path  string
	Limit quota.Amount

	returns bool // false if its directory is left alone
}

// Report counts the paths of each action. Restored includes Copied and Replaced.
type Report struct {
	Restored, Replaced, Copied, Removed, Kept int
	Skipped                                   int       // of Failures
	WrittenBytes, CopiedBytes                 uint64    // in all, and for Copied
	Failures                                  []Failure // by path
	MissingQuotas                             []Quota   // which ended with their directories, and have not returned
}

// BroughtBack counts the restored paths that have replaced nothing.
func (r Report) BroughtBack() int { return r.Restored - r.Replaced }

// HasChanges reports whether a file may differ from what it was before the restore.
func (r Report) HasChanges() bool { return r.Restored+r.Removed+len(r.Failures) > 0 }

// Restorer is a planned restore.
type Restorer struct {
	opt      Options
	old, now snapshot
	plan     *plan
	zeroed   zeroed.List // of the old snapshot

	server *fs.Server // nil in a dry run
	live   restoring.Files

	mu              sync.Mutex
	report          Report
	filesDone       int
	need            *need             // nil except in a rehearsal
	victims         []victim          // of the rehearsal
	untouchedLosses map[string]string // the part of Options.Losses that is still true, and not reported
}

// Plan compares the snapshots. It fails with KindNotExist if there is nothing to restore at the path.
func Plan(ctx context.Context, opt Options) (*Restorer, error) {
	r := &Restorer{opt: opt, old: newSnapshot(opt.Store, opt.Old), now: newSnapshot(opt.Store, opt.Now)}
	var err error
	if r.plan, err = makePlan(ctx, r.old, r.now, opt); err == nil {
		r.zeroed, err = r.old.zeroedFiles(ctx)
	}
	return r, removedMeanwhile(err)
}

// Run makes the changes through a file server that has a session of its own, or none if server is nil. It can be called
// once. A failure of one path is in the report. An error ends the restore, and the report then says how far it came.
// After restoring.ErrOpen, nothing has changed.
func (r *Restorer) Run(ctx context.Context, server *fs.Server) (Report, error) {
	if server != nil {
		r.server, r.live = server, server.Restorer(r.opt.ReplacesOpen)
	}
	if r.opt.Gaps != nil {
		r.old.store.OutageLimit, r.now.store.OutageLimit = outageLimit, outageLimit
	}
	var err error
	if r.untouchedLosses, err = r.lossesAfterMoves(ctx); err != nil {
		return r.report, err
	}
	for _, step := range []func(context.Context) error{
		r.checkClosed, r.makeWay, r.makeDirs, r.restoreFiles, r.moveDirs, r.removeRest, r.finishDirs,
		r.restoreQuotas, r.noteUntouchedLosses,
	} {
		if err = step(ctx); err != nil {
			break
		}
	}
	slices.SortFunc(r.report.Failures, func(a, b Failure) int { return cmp.Compare(a.Path, b.Path) })
	return r.report, err
}

func (r *Restorer) isDryRun() bool { return r.server == nil }

func (r *Restorer) note(c Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.WrittenBytes += c.Bytes
	if r.need != nil {
		r.need.add(c)
	}
	if c.Replaces {
		r.report.Replaced++
	}
	if c.Action != Keep {
		delete(r.untouchedLosses, c.Path)
		delete(r.untouchedLosses, c.From)
	}
	switch c.Action {
	case Restore:
		r.report.Restored++
	case Copy:
		r.report.Restored++
		r.report.Copied++
		r.report.CopiedBytes += c.Bytes
	case Remove:
		r.report.Removed++
	case Keep:
		r.report.Kept++
	}
	if r.opt.Change != nil {
		r.opt.Change(c)
	}
}

func (r *Restorer) notice(path, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.opt.Notice != nil {
		r.opt.Notice(path, text)
	}
}

// mixedError is the failure of a step after the first.
type mixedError struct{ error }

func (e mixedError) Unwrap() error { return e.error }

// fail reports a path that could not be restored. It returns err if that is not about this path alone.
func (r *Restorer) fail(path string, err error) error {
	_, mixed := stderrors.AsType[mixedError](err)
	isLocal := concernsOnePath(err)
	if isLocal || mixed {
		r.addFailure(Failure{Path: path, Reason: err.Error(), Mixed: mixed})
	}
	if isLocal {
		return nil
	}
	return err
}

func (r *Restorer) addFailure(f Failure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Failures = append(r.report.Failures, f)
	if f.IsSkipped() {
		r.report.Skipped++
	}
	delete(r.untouchedLosses, f.Path)
}

// The failures that a dry run foresees, besides the flaws in losses.go.
var (
	errOtherType   = stderrors.New("a file and a directory cannot replace each other without --delete")
	errNoParent    = stderrors.New("its directory could not be restored")
	errLessPrivate = stderrors.New("it admits more users than the removed directory of that name: move it away, and try again")
)

func concernsOnePath(err error) bool {
	for _, refusal := range []error{restoring.ErrChanged, restoring.ErrInUse, restoring.ErrOpen, errOtherType, errNoParent,
		errLessPrivate, errStaleJournal, errZeroed, errLost, errUnreachable} {
		if stderrors.Is(err, refusal) {
			return true
		}
	}
	switch errors.KindOf(err) {
	case errors.KindQuota, errors.KindNoSpace, errors.KindCorrupt, errors.KindTooManyLinks, errors.KindCrossDevice:
		return true
	}
	return false
}

// ErrSnapshotRemoved ends a restore that can no longer read one of its two snapshots.
var ErrSnapshotRemoved = stderrors.New("a snapshot that the restore reads was removed meanwhile")

// removedMeanwhile converts the error of a read from a snapshot.
func removedMeanwhile(err error) error {
	if errors.Is(err, errors.KindStale) {
		return ErrSnapshotRemoved
	}
	return err
}
