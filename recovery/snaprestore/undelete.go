package snaprestore

import (
	"cmp"
	"context"
	stderrors "errors"
	"maps"
	"path"
	"slices"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
)

// Removal has the removed paths whose last version is in one snapshot.
//
// An undelete brings back one removal. Files of different ages, such as a database and an old journal, may not fit together.
type Removal struct {
	Before blockstore.Snapshot
	Paths  map[string]bool // for Options.Only
	Bytes  uint64          // as a quota counts them
}

// Removals is what the snapshots have of the removed files at or below a path.
type Removals struct {
	List []Removal // newest first
	// MovedOut counts the paths that were removed after a move to another place. A snapshot has them there.
	MovedOut int
	Copied   []string // the paths that count as moved, because they were copied just before their removal
	Taken    []Taken  // newest first
}

// Taken is a removed file that cannot return, because another file has its name.
type Taken struct {
	Path     string
	Snapshot string // has its last version
	OldPath  string // in that snapshot
	ByDir    bool
}

// FindRemovals compares snapshots, which are listed oldest first, with opt.Now. It fails with KindNotExist if it finds
// none, and then still returns the taken names.
func FindRemovals(ctx context.Context, opt Options, snapshots []blockstore.Snapshot) (Removals, error) {
	s := search{opt: opt, next: opt.Now, isDir: map[string]bool{}, inos: map[uint64]bool{},
		trashEntryAt: map[string]uint64{}}
	for i, before := range slices.Backward(snapshots) {
		if opt.Progress != nil {
			opt.Progress(len(snapshots)-1-i, len(snapshots))
		}
		err := s.add(ctx, before)
		if hasExpired(err) {
			continue
		} else if lacksPath := errors.Is(err, errors.KindNotExist); err != nil && !lacksPath {
			return Removals{}, err
		}
		s.next = before.View
	}
	switch {
	case len(s.found.List) > 0:
		return s.found, nil
	case len(s.found.Copied) > 0:
		return s.found, errors.New(errors.KindNotExist, "nothing was brought back: paths such as %q were copied just before "+
			"their removal, which counts as a move; to bring them back anyway, add --with-copied", s.found.Copied[0])
	case s.found.MovedOut > 0:
		return s.found, errors.New(errors.KindNotExist, "the files of %q were moved elsewhere before they were removed; "+
			"to find their last versions, run: dfs snapshot undelete --dry-run /", opt.Path)
	case len(s.found.Taken) > 0:
		return s.found, errors.New(errors.KindNotExist, "nothing was brought back: each removed file at or below %q has "+
			"been replaced by another one", opt.Path)
	}
	return Removals{}, errors.New(errors.KindNotExist, "no snapshot has a removed file at or below %q (a file that was "+
		"renamed or moved to a trash is not removed; of a renamed folder, give the new name); PATH starts at the root of dfs, without the mount point", opt.Path)
}

func hasExpired(err error) bool { return stderrors.Is(removedMeanwhile(err), ErrSnapshotRemoved) }

// search visits the snapshots, newest first. An older version or an older name of a file is no further removal.
type search struct {
	opt   Options
	found Removals
	next  blockstore.View // the one visited last

	// What the visited snapshots have, where they differ from the present.
	isDir        map[string]bool // by path
	inos         map[uint64]bool
	trashEntryAt map[string]uint64 // for the paths of isDir; see oldPath.trashEntry
}

// oldPath is a path of a snapshot that may differ from the present.
type oldPath struct {
	path      string
	dir       *directory // that has it
	ino       uint64
	isDir     bool
	isMissing bool
	isRenamed bool // the file has a new name in the same directory
	footprint      // of a missing one
	isRemoved bool // it is missing, and was not renamed
}

// add notes the removal that has followed a snapshot.
func (s *search) add(ctx context.Context, before blockstore.Snapshot) error {
	opt := s.opt
	opt.Old = before.View
	opt.Only = map[string]bool{} // makes it an undelete
	old, now := newSnapshot(opt.Store, opt.Old), newSnapshot(opt.Store, opt.Now)
	p, err := compare(ctx, old, now, opt, nil)
	if err != nil {
		return err
	}
	paths := p.oldPaths()
	s.reopenPaths(p, paths)
	missing := slices.DeleteFunc(slices.Clone(paths), func(o oldPath) bool { return !o.isMissing || s.hasNewerAt(o) })
	var inos []uint64
	for _, o := range missing {
		inos = append(inos, o.ino)
	}
	was, oldErr := old.footprints(ctx, inos)
	is, nowErr := now.footprints(ctx, inos)
	next, nextErr := is, nowErr
	if s.next != opt.Now {
		next, nextErr = s.inNext(ctx, inos)
	}
	if err := cmp.Or(oldErr, nowErr, nextErr); err != nil {
		return err
	}
	var left []oldPath // the removed paths, and those that have moved out of a removed directory
	for _, o := range missing {
		exists := is[o.ino].links > 0
		o.footprint = was[o.ino]
		switch {
		case exists && (was[o.ino].links == 1 || o.isRenamed):
			// It was moved. One of several names that has left its directory may have been, but it returns at no cost.
		case !exists && s.inos[o.ino]:
			// A newer snapshot has it under another name.
		case !exists && next[o.ino].links > 0:
			s.found.MovedOut++
		default:
			o.isRemoved = true
		}
		if o.isRemoved || o.dir.now == nil {
			left = append(left, o)
		}
	}
	if err := s.addRemoval(ctx, before, left); err != nil {
		return err
	}
	s.remember(paths)
	return s.addTaken(ctx, p, old, before.Name)
}

func (s *search) addRemoval(ctx context.Context, before blockstore.Snapshot, paths []oldPath) error {
	isCopied, err := s.findCopied(ctx, before.View, paths)
	if unlessDamage(err) != nil && !hasExpired(err) {
		return err
	}
	removal := Removal{Before: before, Paths: map[string]bool{}}
	for _, o := range paths {
		switch {
		case !o.isRemoved:
		case isCopied[o.path]:
			s.found.Copied = append(s.found.Copied, o.path)
		default:
			removal.Paths[o.path] = true
			removal.Bytes += uint64(o.blocks) * quota.BlockSize
		}
	}
	for _, later := range s.found.List { // it may have an older version, from a trash
		maps.DeleteFunc(later.Paths, func(at string, _ bool) bool { return removal.Paths[at] })
	}
	s.found.List = slices.DeleteFunc(append(s.found.List, removal), func(r Removal) bool { return len(r.Paths) == 0 })
	return nil
}

// inNext finds no inode in a snapshot that has expired.
func (s *search) inNext(ctx context.Context, inos []uint64) (map[uint64]footprint, error) {
	found, err := newSnapshot(s.opt.Store, s.next).footprints(ctx, inos)
	if hasExpired(err) {
		return nil, nil
	}
	return found, err
}

// addTaken notes the files that the next snapshot lacks, and whose names now lead to other contents.
func (s *search) addTaken(ctx context.Context, p *plan, old snapshot, snapshotName string) error {
	var names []*name
	var oldInos, nowInos []uint64
	for _, f := range p.files {
		for _, n := range f.names {
			if n.isTaken || n.now != 0 && n.now != f.ino {
				names = append(names, n)
				oldInos = append(oldInos, f.ino)
				nowInos = append(nowInos, n.now)
			}
		}
	}
	was, oldErr := old.inodes(ctx, oldInos)
	is, nowErr := newSnapshot(s.opt.Store, s.opt.Now).inodes(ctx, nowInos)
	next, nextErr := s.inNext(ctx, oldInos)
	if err := cmp.Or(oldErr, nowErr, nextErr); err != nil {
		return err
	}
	for _, n := range names {
		if next[n.old].links > 0 || looksEqual(was.found[n.old], is.found[n.now]) {
			continue
		}
		dir, err := old.pathOf(ctx, n.dir.old.Ino)
		if err != nil {
			return err
		}
		taken := Taken{Path: n.path(), Snapshot: snapshotName, OldPath: path.Join(dir, n.base), ByDir: n.isTaken}
		s.found.Taken = append(s.found.Taken, taken)
	}
	return nil
}

func (s *search) remember(paths []oldPath) {
	for _, o := range paths {
		s.inos[o.ino] = true
		if _, isKnown := s.isDir[o.path]; !isKnown {
			s.isDir[o.path] = o.isDir
			s.trashEntryAt[o.path] = o.trashEntry()
		}
	}
}

// hasNewerAt reports whether a visited snapshot has the path, or has a file in place of a directory above it.
func (s *search) hasNewerAt(o oldPath) bool {
	for d := o.dir; d != nil; d = d.parent {
		if isDir, isKnown := s.isDir[d.path]; isKnown && !isDir && d.now == nil {
			return true
		}
	}
	_, isKnown := s.isDir[o.path]
	return isKnown
}

func (p *plan) oldPaths() (paths []oldPath) {
	for _, d := range p.dirs {
		isMissing := d.now == nil && !d.isAbove && !d.isTaken
		paths = append(paths, oldPath{path: d.path, dir: d.parent, ino: d.old.Ino, isDir: true, isMissing: isMissing})
	}
	for _, f := range p.files {
		for _, n := range f.names {
			isRenamed := slices.ContainsFunc(f.elsewhere, func(other *name) bool { return other.dir == n.dir })
			paths = append(paths, oldPath{path: n.path(), dir: n.dir, ino: f.ino, isMissing: n.now == 0 && !n.isTaken,
				isRenamed: isRenamed})
		}
	}
	return paths
}

// keepOnly drops from the plan all but some missing paths, the directories above them, and their present hard links.
func (p *plan) keepOnly(paths map[string]bool) {
	isWanted := func(n *name) bool { return paths[n.path()] }
	dirs, files := p.dirs, p.files
	p.files, p.dirs, p.additions, p.addedDirs = nil, nil, nil, nil
	for _, d := range dirs {
		d.isListed = false
	}
	for _, d := range dirs {
		if paths[d.path] {
			p.list(d)
		}
	}
	for _, f := range files {
		if !slices.ContainsFunc(f.names, isWanted) {
			continue
		}
		f.names = slices.DeleteFunc(f.names, func(n *name) bool { return n.now == 0 && !isWanted(n) })
		p.files = append(p.files, f)
		for _, n := range f.names {
			p.list(n.dir)
		}
	}
}

// footprint is the number of an inode's names, its size as a quota counts it, and its looks.
type footprint struct {
	links  uint32
	blocks int64
	looks  looks
}

// looks is what mv and cp -a give a copy, and what a move across a quota's border therefore keeps.
type looks struct {
	fileType uint32
	size     uint64
	mtime    layout.Time
}

// footprints leaves out the inodes that are free or damaged.
func (s snapshot) footprints(ctx context.Context, inos []uint64) (map[uint64]footprint, error) {
	all := map[uint64]footprint{}
	for batch := range slices.Chunk(inos, inodesAtOnce) {
		set, err := s.inodes(ctx, batch)
		if err != nil {
			return nil, err
		}
		for ino, in := range set.found {
			if in != nil {
				all[ino] = footprint{links: in.Nlink, blocks: in.Charge().Use.Blocks,
					looks: looks{in.Mode & syscall.S_IFMT, in.Size, in.Mtime}}
			}
		}
	}
	return all, nil
}
