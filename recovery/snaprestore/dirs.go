package snaprestore

import (
	"cmp"
	"context"
	stderrors "errors"
	"math"
	"path"
	"slices"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
)

// plannedIno stands for a directory that a dry run would make.
const plannedIno = math.MaxUint64

// leavesAlone reports whether a present directory keeps its attributes, as one that only leads to the restored path does.
func (r *Restorer) leavesAlone(d *directory) bool {
	return d.now != nil && (d.isAbove || r.opt.OnlyMissing)
}

// hasLostQuota reports whether a directory's quota has ended with its inode. Another directory may have taken its place
// already, as after an interrupted restore. A quota that was removed from the same inode is not lost.
func (d *directory) hasLostQuota() bool {
	isReplaced := d.now == nil || d.now.Ino != d.old.Ino && d.now.Quota.Limit.IsZero()
	return isReplaced && !d.old.Quota.Limit.IsZero()
}

// makeDirs gives each directory its permissions before any file returns to it.
func (r *Restorer) makeDirs(ctx context.Context) error {
	for _, d := range r.plan.dirs {
		if err := r.makeDir(ctx, d); err != nil {
			d.live = 0 // its files might be less protected than they were
			if err := r.failDir(d, err); err != nil {
				return err
			}
		} else if d.hasLostQuota() {
			lost := Quota{Path: d.path, Limit: d.old.Quota.Limit, returns: !r.leavesAlone(d)}
			r.report.MissingQuotas = append(r.report.MissingQuotas, lost)
		}
	}
	return nil
}

// restoreQuotas comes after the files, because no file can be linked or moved back across the border of a quota.
func (r *Restorer) restoreQuotas(ctx context.Context) error {
	if r.opt.SetQuota == nil {
		return nil
	}
	r.report.MissingQuotas = slices.DeleteFunc(r.report.MissingQuotas, func(q Quota) bool {
		if !q.returns || r.isDryRun() {
			return q.returns
		}
		err := r.opt.SetQuota(ctx, q)
		if err != nil {
			r.notice(q.Path, "has not got its quota back: "+err.Error())
		}
		return err == nil
	})
	return ctx.Err()
}

func (r *Restorer) failDir(d *directory, err error) error {
	if d.parent != nil {
		d.parent.differs.Store(true)
	}
	switch errors.KindOf(err) {
	case errors.KindExist, errors.KindNotExist, errors.KindNotEmpty, errors.KindNotDir, errors.KindStale:
		err = restoring.ErrChanged
	default:
	}
	if stderrors.Is(err, restoring.ErrInUse) {
		err = restoring.ErrChanged
	}
	return r.fail(d.path, err)
}

func (r *Restorer) makeDir(ctx context.Context, d *directory) error {
	if r.leavesAlone(d) {
		return r.checkSuccessor(ctx, d)
	}
	if d.now == nil {
		if err := r.mkdir(ctx, d); err != nil {
			return err
		}
	} else if same, err := r.sameAttributes(ctx, d.old, d.now); same || err != nil {
		return err
	}
	if err := r.setDirAttributes(ctx, d, restoring.Step{KeepTimes: true}); err != nil {
		return err
	}
	if d.now == nil {
		r.note(Change{Action: Restore, Path: d.path, IsDir: true, cost: newDirCost})
	} else {
		r.note(Change{Action: Restore, Path: d.path, IsDir: true, Replaces: true, OnlyAttributes: true})
	}
	return nil
}

// checkSuccessor keeps an undelete out of a directory that has taken the name of a more private one.
func (r *Restorer) checkSuccessor(ctx context.Context, d *directory) error {
	const group, others = 0o050, 0o005
	old, now := d.old, d.now
	switch {
	case !r.opt.isUndelete() || now.Ino == old.Ino:
		return nil
	case d.parent.live == 0:
		return errNoParent
	}
	oldACL, oldErr := r.old.accessACL(ctx, old)
	newACL, newErr := r.now.accessACL(ctx, now)
	if err := cmp.Or(oldErr, newErr); err != nil {
		return err
	}
	hadDenial := slices.ContainsFunc(oldACL, func(e layout.ACLEntry) bool {
		return e.Tag != layout.ACLOther && e.Perm&others != others
	})
	wasPrivate := old.Mode&(group|others) != group|others || hadDenial
	hasNewOwner := now.UID != old.UID && now.UID != 0
	hasNewGroup := now.GID != old.GID && now.Mode&group != 0
	hasNewRights := now.Mode&^old.Mode&(group|others) != 0
	hasNewACL := (newACL != nil || hadDenial) && !slices.Equal(oldACL, newACL) && now.Mode&(group|others) != 0
	if wasPrivate && (hasNewOwner || hasNewGroup || hasNewRights || hasNewACL) {
		return errLessPrivate
	}
	return nil
}

func (r *Restorer) mkdir(ctx context.Context, d *directory) error {
	switch {
	case d.parent.live == 0:
		return errNoParent
	case d.isTaken && !r.opt.Delete:
		return errOtherType
	case r.isDryRun():
		d.live = plannedIno
		return nil
	}
	made, err := r.server.Mkdir(ctx, nil, fs.Ino(d.parent.live), path.Base(d.path), 0o700)
	d.live = uint64(made.Attr.Ino)
	d.isChanged.Store(true)
	d.parent.isChanged.Store(true)
	return err
}

func (r *Restorer) setDirAttributes(ctx context.Context, d *directory, step restoring.Step) error {
	if r.isDryRun() {
		return nil
	}
	step.Old = d.old
	if d.parent != nil {
		step.At = restoring.Name{Dir: d.parent.live, Base: path.Base(d.path)}
	}
	return r.applyLast(ctx, restoring.Version{Ino: d.live}, step)
}

// finishDirs gives the old times to each directory that has just the old names. Programs take an unchanged mtime for an
// unchanged listing, so any other keeps its times.
func (r *Restorer) finishDirs(ctx context.Context) error {
	for _, d := range r.plan.dirs {
		if d.live == 0 || d.isAbove || r.leavesAlone(d) || d.differs.Load() {
			continue
		}
		if hasOldTime := d.now != nil && d.now.Mtime == d.old.Mtime && !d.isChanged.Load(); hasOldTime {
			continue
		}
		if err := r.setDirAttributes(ctx, d, restoring.Step{}); err != nil {
			if err := r.failDir(d, err); err != nil {
				return err
			}
		}
	}
	return nil
}
