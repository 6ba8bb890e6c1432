package snaprestore

import (
	"context"
	"path"
	"slices"

	"dfs/fs"
	"dfs/fs/restoring"
)

// An addition is a present name that the old snapshot lacks. With Delete, all additions go. Without, only two kinds do:
// the name of a file that moves back, and a renamed directory that this has emptied. With OnlyMissing, none does.

// makeWay removes the additions that no file can move back from, and those that have a name which the restore needs.
func (r *Restorer) makeWay(ctx context.Context) error {
	if !r.opt.Delete {
		return nil
	}
	early := slices.DeleteFunc(slices.Clone(r.plan.additions), func(n *name) bool { return !r.goesEarly(n) })
	if err := r.unlink(ctx, early); err != nil {
		return err
	}
	return r.removeDirs(ctx, func(d *directory) bool { return d.inTheWay })
}

func (r *Restorer) goesEarly(addition *name) bool {
	return r.opt.Delete && (addition.inTheWay || r.plan.byIno[addition.now] == nil)
}

// removeRest settles the additions that are left. One of a file that could not be restored stays.
func (r *Restorer) removeRest(ctx context.Context) error {
	var doomed []*name
	for _, n := range r.plan.additions {
		switch {
		case n.isGone || r.goesEarly(n):
		case r.opt.Delete && !r.plan.byIno[n.now].hasFailed:
			doomed = append(doomed, n)
		default:
			n.dir.differs.Store(true)
			r.note(Change{Action: Keep, Path: n.path()})
		}
	}
	if err := r.unlink(ctx, doomed); err != nil {
		return err
	}
	return r.removeDirs(ctx, func(d *directory) bool { return !r.opt.Delete || !d.inTheWay })
}

func (r *Restorer) unlink(ctx context.Context, names []*name) error {
	const namesAtOnce = 256
	for batch := range slices.Chunk(names, namesAtOnce) {
		inos := make([]uint64, len(batch))
		for i, n := range batch {
			inos[i] = n.now
		}
		now, err := r.now.inodes(ctx, inos)
		if err != nil {
			return err
		}
		for _, n := range batch {
			if err := r.unlinkOne(ctx, n, now); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Restorer) unlinkOne(ctx context.Context, n *name, now inodeSet) error {
	in, err := now.get(n.now)
	if err == nil && !r.isDryRun() {
		err = r.live.Unlink(ctx, restoring.Name{Dir: n.dir.now.Ino, Base: n.base}, restoring.VersionOf(in))
	}
	if err != nil {
		n.dir.differs.Store(true)
		return r.fail(n.path(), err)
	}
	n.isGone = true
	n.dir.isChanged.Store(true)
	r.noteVictim(n.now, n.path())
	r.note(Change{Action: Remove, Path: n.path(), cost: refund(in)})
	return nil
}

// removeDirs settles some added directories, each before its parent.
func (r *Restorer) removeDirs(ctx context.Context, isDue func(*directory) bool) error {
	for _, d := range slices.Backward(r.plan.addedDirs) {
		if !isDue(d) {
			continue
		}
		wasRenamed := r.plan.oldDirs[d.now.Ino] && d.now.Quota.Limit.IsZero() // a quota would end with it
		isDoomed := r.opt.Delete || wasRenamed && !r.opt.OnlyMissing
		if d.differs.Load() || !isDoomed {
			d.parent.differs.Store(true)
			r.note(Change{Action: Keep, Path: d.path, IsDir: true})
			continue
		}
		if err := r.rmdir(ctx, d); err != nil {
			if err := r.failDir(d, err); err != nil {
				return err
			}
			continue
		}
		d.parent.isChanged.Store(true)
		r.note(Change{Action: Remove, Path: d.path, IsDir: true, cost: refund(d.now)})
	}
	return nil
}

func (r *Restorer) rmdir(ctx context.Context, d *directory) error {
	if r.isDryRun() {
		return nil
	}
	return r.server.Rmdir(ctx, &fs.Caller{Takes: fs.Ino(d.now.Ino)}, fs.Ino(d.parent.now.Ino), path.Base(d.path))
}
