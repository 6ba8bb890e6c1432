package snaprestore

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fs/restoring"
)

// A rollback moves a renamed directory back, because mounts with --subdir and programs hold it by its inode. The walk
// compares such a directory with itself, at its old path. One that cannot move back is made anew, and its files move.

// compareWithMoves walks once more if directories were renamed, and again as long as some of those cannot move back.
func compareWithMoves(ctx context.Context, old, now snapshot, opt Options) (*plan, error) {
	p, err := compare(ctx, old, now, opt, nil)
	if err != nil || opt.OnlyMissing {
		return p, err
	}
	for movers := p.renamedDirs(); len(movers) > 0; {
		moved, err := compare(ctx, old, now, opt, movers)
		if err != nil {
			return nil, err
		}
		if err := moved.markNewer(ctx, old, now, movers); err != nil || moved.settleMoves(movers, opt.Delete) {
			return moved, err
		}
	}
	return p, nil
}

// renamedDirs returns the inodes of the directories whose old path has no directory now, and whose new path had none.
func (p *plan) renamedDirs() map[uint64]bool {
	isAdded, renamed := map[uint64]bool{}, map[uint64]bool{}
	for _, d := range p.addedDirs {
		isAdded[d.now.Ino] = true
	}
	for _, d := range p.dirs {
		if d.now == nil && isAdded[d.old.Ino] {
			renamed[d.old.Ino] = true
		}
	}
	return renamed
}

// settleMoves joins the two places of each mover. If some cannot move, it takes those out of movers, and reports false.
// A mover that has neither place goes along with its parent.
func (p *plan) settleMoves(movers map[uint64]bool, deletes bool) bool {
	count := len(movers)
	sources := map[uint64]*directory{}
	p.addedDirs = slices.DeleteFunc(p.addedDirs, func(d *directory) bool {
		if movers[d.now.Ino] {
			sources[d.now.Ino] = d
		}
		return movers[d.now.Ino]
	})
	for _, d := range p.moves {
		d.source = sources[d.now.Ino]
		delete(sources, d.now.Ino)
		if !d.canMoveBack(deletes) {
			delete(movers, d.now.Ino)
		}
	}
	maps.DeleteFunc(movers, func(ino uint64, _ bool) bool { return sources[ino] != nil })
	return len(movers) == count
}

// markNewer finds what a move could take along. Any of it may stay, even with Delete, because a restore can skip a file.
func (p *plan) markNewer(ctx context.Context, old, now snapshot, movers map[uint64]bool) error {
	for _, d := range p.addedDirs {
		if !movers[d.now.Ino] {
			d.parent.noteNewer()
		}
	}
	for _, n := range p.additions {
		n.dir.noteNewer()
	}
	for _, f := range p.files {
		for _, n := range f.names {
			if n.now != 0 {
				n.dir.noteNewer()
			}
		}
	}
	for _, d := range p.dirs {
		if !d.hasNewer || d.now == nil {
			continue
		}
		opens, err := d.mayHaveAdmittedMore(ctx, old, now)
		if err != nil {
			return err
		}
		for above := d; opens && above != nil; above = above.parent {
			above.opensNewer = true
		}
	}
	return nil
}

func (d *directory) noteNewer() {
	for ; d != nil && !d.hasNewer; d = d.parent {
		d.hasNewer = true
	}
}

// mayHaveAdmittedMore compares the old rights with the present ones. It holds if an ACL is damaged.
func (d *directory) mayHaveAdmittedMore(ctx context.Context, old, now snapshot) (bool, error) {
	oldACL, oldErr := old.accessACL(ctx, d.old)
	newACL, newErr := now.accessACL(ctx, d.now)
	if err := cmp.Or(oldErr, newErr); err != nil {
		return true, unlessDamage(err)
	}
	hadOtherOwners := d.old.UID != d.now.UID || d.old.GID != d.now.GID
	hadMoreRights := d.old.Mode&^d.now.Mode&0o777 != 0
	return hadOtherOwners || hadMoreRights || !slices.Equal(oldACL, newACL), nil
}

// canMoveBack also refuses to take newer files to another parent or under wider rights, where others might read them.
func (d *directory) canMoveBack(deletes bool) bool {
	if d.source == nil || d.source.inTheWay {
		return false
	}
	from, to := d.source.parent, d.parent
	for above := d; above != nil; above = above.parent {
		if above.isTaken && !deletes {
			return false
		}
	}
	exposesNewer := d.opensNewer || d.hasNewer && from != to
	for to.now == nil { // it will be made in its parent's quota
		to = to.parent
	}
	return !exposesNewer && from.now.Tree() == to.now.Tree()
}

// moveDirs comes after the files, so that no newer version shows at the old place. Each moves after those above it.
func (r *Restorer) moveDirs(ctx context.Context) error {
	for _, d := range r.plan.dirs {
		if d.source == nil {
			continue
		}
		from, err := r.now.pathOf(ctx, d.now.Ino)
		if err == nil {
			err = r.moveDir(ctx, d)
		}
		if err != nil {
			d.live = 0
			d.source.parent.differs.Store(true)
			if err := r.failDir(d, removedMeanwhile(err)); err != nil {
				return err
			}
			continue
		}
		d.parent.isChanged.Store(true)
		d.source.parent.isChanged.Store(true)
		r.note(Change{Action: Restore, Path: d.path, From: from, IsDir: true})
	}
	return nil
}

func (r *Restorer) moveDir(ctx context.Context, d *directory) error {
	switch {
	case d.parent.live == 0:
		return errNoParent
	case r.isDryRun():
		return nil
	}
	dir, base := fs.Ino(d.source.parent.now.Ino), path.Base(d.source.path)
	if e, err := r.server.Lookup(ctx, nil, dir, base); err != nil {
		return err
	} else if uint64(e.Attr.Ino) != d.now.Ino {
		return restoring.ErrChanged
	}
	return r.server.Rename(ctx, nil, dir, base, fs.Ino(d.parent.live), path.Base(d.path), unix.RENAME_NOREPLACE)
}

// lossesAfterMoves returns Options.Losses by the paths that the files have once their directories have moved back.
func (r *Restorer) lossesAfterMoves(ctx context.Context) (map[string]string, error) {
	movesTo := map[string]string{}
	for _, d := range r.plan.moves {
		from, err := r.now.pathOf(ctx, d.now.Ino)
		if err != nil {
			return nil, removedMeanwhile(err)
		}
		movesTo[from] = d.path
	}
	losses := map[string]string{}
	for at, text := range r.opt.Losses {
		losses[pathAfter(movesTo, at)] = text
	}
	return losses, nil
}

// pathAfter applies the move of the nearest directory at or above a path.
func pathAfter(movesTo map[string]string, at string) string {
	for dir := at; len(dir) > len("/"); dir = path.Dir(dir) {
		if to, moves := movesTo[dir]; moves {
			return to + strings.TrimPrefix(at, dir)
		}
	}
	return at
}
