package snaprestore

import (
	"cmp"
	"context"
	stderrors "errors"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// Removal is the snapshot that an undelete restores from.
type Removal struct {
	Before blockstore.Snapshot
	// OtherPaths counts the removed paths that only other snapshots have.
	OtherPaths int
}

// FindRemoval chooses among snapshots, which are listed oldest first, and ignores opt.Old. If the path itself is gone, it
// takes the newest snapshot that has it. Otherwise it takes the last one before the removal that has freed the most, so
// that a temporary file which was removed later does not hide an rm -rf. It fails with KindNotExist if nothing is removed.
//
// An undelete never merges snapshots. Files of different ages, such as a database and an old journal, may not fit together.
func FindRemoval(ctx context.Context, opt Options, snapshots []blockstore.Snapshot) (Removal, error) {
	var best candidate
	counted := countedPaths{paths: map[string]bool{}, inos: map[uint64]bool{}}
	total := 0
	opt.OnlyMissing, opt.OnlyRemoved = true, true
	for i, s := range slices.Backward(snapshots) {
		if opt.Progress != nil {
			opt.Progress(len(snapshots)-1-i, len(snapshots))
		}
		opt.Old = s.View
		p, err := makePlan(ctx, newSnapshot(opt.Store, opt.Old), newSnapshot(opt.Store, opt.Now), opt)
		lacksPath := errors.Is(err, errors.KindNotExist)
		hasExpired := stderrors.Is(removedMeanwhile(err), ErrSnapshotRemoved)
		if lacksPath || hasExpired {
			continue
		} else if err != nil {
			return Removal{}, err
		}
		removed := p.removedPaths()
		paths, blocks := counted.add(removed)
		total += paths
		if isSettled := p.pathIsGone && best.paths > 0; !isSettled && blocks > best.blocks {
			best = candidate{snapshot: s, paths: len(removed), blocks: blocks}
		}
	}
	if best.paths == 0 {
		return Removal{}, errors.New(errors.KindNotExist, "no snapshot has a removed file at or below %q (a file that was "+
			"renamed or moved to a trash is not removed); PATH starts at the root of dfs, without the mount point", opt.Path)
	}
	return Removal{Before: best.snapshot, OtherPaths: max(0, total-best.paths)}, nil
}

// candidate is a snapshot that has removed paths.
type candidate struct {
	snapshot blockstore.Snapshot
	paths    int
	blocks   int64 // of those that no newer snapshot has
}

type removedPath struct {
	path   string
	ino    uint64
	blocks int64
}

// countedPaths has what newer snapshots have shown. An older version or an older name of a file is no further removal.
type countedPaths struct {
	paths map[string]bool
	inos  map[uint64]bool
}

// add returns the number and the size of the paths that are new.
func (c countedPaths) add(removed []removedPath) (paths int, blocks int64) {
	for _, r := range removed {
		if !c.paths[r.path] && !c.inos[r.ino] {
			paths++
			blocks += r.blocks
		}
	}
	for _, r := range removed { // afterwards, so that each hard link counts
		c.paths[r.path] = true
		c.inos[r.ino] = true
	}
	return paths, blocks
}

// removedPaths lists what a plan with OnlyRemoved brings back.
func (p *plan) removedPaths() (removed []removedPath) {
	for _, d := range p.dirs {
		if d.now == nil {
			removed = append(removed, removedPath{path: d.path, ino: d.old.Ino, blocks: 1})
		}
	}
	for _, f := range p.files {
		for _, n := range f.names {
			if n.now == 0 {
				removed = append(removed, removedPath{path: n.path(), ino: f.ino, blocks: f.blocks})
			}
		}
	}
	return removed
}

// keepOnlyRemoved drops from the plan what exists, under its old name or another one. A renamed file would return as a
// copy, for which a full pool has no room.
func (p *plan) keepOnlyRemoved(ctx context.Context, old, now snapshot) error {
	isMissing := func(n *name) bool { return n.now == 0 && !n.isTaken }
	for _, d := range p.dirs {
		d.isListed = false
	}
	files := slices.DeleteFunc(p.files, func(f *file) bool { return !slices.ContainsFunc(f.names, isMissing) })
	dirs := slices.DeleteFunc(p.dirs, func(d *directory) bool { return d.now != nil || d.isAbove || d.isTaken })
	p.files, p.dirs, p.additions, p.addedDirs = nil, nil, nil, nil
	var inos []uint64
	for _, f := range files {
		inos = append(inos, f.ino)
	}
	for _, d := range dirs {
		inos = append(inos, d.old.Ino)
	}
	was, oldErr := old.footprints(ctx, inos)
	is, nowErr := now.footprints(ctx, inos)
	if err := cmp.Or(oldErr, nowErr); err != nil {
		return err
	}
	for _, d := range dirs {
		if is[d.old.Ino].links == 0 {
			p.list(d)
		}
	}
	for _, f := range files {
		if links := is[f.ino].links; links > 0 && links >= was[f.ino].links {
			continue
		}
		f.blocks = max(1, was[f.ino].blocks)
		p.files = append(p.files, f)
		for _, n := range f.names {
			p.list(n.dir)
		}
	}
	return nil
}

// footprint is the number of an inode's names, and its size as a quota counts it.
type footprint struct {
	links  uint32
	blocks int64
}

// footprints leaves out the inodes that are free or damaged.
func (s snapshot) footprints(ctx context.Context, inos []uint64) (map[uint64]footprint, error) {
	const inodesAtOnce = 256
	all := map[uint64]footprint{}
	for batch := range slices.Chunk(inos, inodesAtOnce) {
		set, err := s.inodes(ctx, batch)
		if err != nil {
			return nil, err
		}
		for ino, in := range set.found {
			if in != nil {
				all[ino] = footprint{links: in.Nlink, blocks: in.Charge().Use.Blocks}
			}
		}
	}
	return all, nil
}
