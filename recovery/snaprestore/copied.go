package snaprestore

import (
	"cmp"
	"context"
	"path"
	"slices"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/fsimage/diff"
)

// No directory can be renamed across the border of a quota or of a mount. So mv and the shares copy it, and remove the
// original, though mv may rename the files in it. That may have made it private, so an undelete must not publish it again.

// arrival is a name of a file that was made between two snapshots.
type arrival struct {
	ino, dir uint64
	inNewDir bool
}

// nameIn is a name in a directory.
type nameIn struct {
	dir  uint64
	base string
}

// namedLooks stands for a file's contents, as in rsync. With an empty base, it stands for any name.
type namedLooks struct {
	looks
	base string
}

// arrivals indexes the files that were made between two snapshots.
type arrivals struct {
	old, next snapshot
	byName    map[nameIn]uint64
	byLooks   map[namedLooks]arrival
	renamed   map[uint64]arrival // older files that are in new directories
}

// findCopied returns those paths that the next snapshot has as new copies, and the removed directories that have lost
// nothing else. A copy that was edited since counts if it lies in the copy of its directory. Directories come first in
// paths, each after its parent.
func (s *search) findCopied(ctx context.Context, before blockstore.View, paths []oldPath) (map[string]bool, error) {
	if s.opt.WithCopied || len(paths) == 0 {
		return nil, nil
	}
	a := arrivals{old: newSnapshot(s.opt.Store, before), next: newSnapshot(s.opt.Store, s.next),
		byName: map[nameIn]uint64{}, byLooks: map[namedLooks]arrival{}, renamed: map[uint64]arrival{}}
	if err := a.load(ctx, paths); err != nil {
		return nil, err
	}
	isCopied := map[string]bool{}
	copyOf := map[uint64]uint64{} // by the removed directory
	for _, o := range paths {
		found, err := a.findCopy(ctx, o)
		if err != nil {
			return nil, err
		} else if found.ino == 0 {
			continue
		}
		isCopied[o.path] = true
		if o.dir.now == nil && found.inNewDir {
			copyOf[o.dir.old.Ino] = found.dir
		}
		for d := o.dir; d.now == nil; d = d.parent {
			isCopied[d.path] = true
		}
	}
	for _, o := range paths {
		if ino := a.byName[nameIn{copyOf[o.dir.old.Ino], path.Base(o.path)}]; ino != 0 {
			isCopied[o.path] = true
			copyOf[o.ino] = cmp.Or(copyOf[o.ino], ino)
		} else if o.isRemoved && !isCopied[o.path] {
			for d := o.dir; d.now == nil; d = d.parent {
				delete(isCopied, d.path)
			}
		}
	}
	return isCopied, nil
}

// load lists the directories that have changed, unless no changed file looks like a removed one.
func (a arrivals) load(ctx context.Context, removed []oldPath) error {
	differ, err := diff.New(ctx, a.old.store.Reader, a.old.view, a.next.view)
	if err != nil {
		return err
	}
	is, err := a.next.footprints(ctx, differ.Touched())
	isSeen := map[looks]bool{}
	for _, f := range is {
		isSeen[f.looks] = true
	}
	if err != nil || !slices.ContainsFunc(removed, func(o oldPath) bool { return isSeen[o.looks] }) {
		return err
	}
	was, err := a.old.footprints(ctx, differ.Touched())
	if err != nil {
		return err
	}
	isNew := func(ino uint64) bool { return is[ino].links > 0 && was[ino].links == 0 }
	for _, ino := range differ.Touched() {
		if is[ino].looks.fileType != syscall.S_IFDIR || is[ino].links == 0 {
			continue
		}
		dir, err := a.next.tree.Inode(ctx, ino)
		if err != nil {
			return err
		}
		entries, err := a.next.entries(ctx, dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			found := arrival{ino: e.Ino, dir: ino, inNewDir: isNew(ino)}
			if isNew(e.Ino) {
				a.byName[nameIn{ino, e.Name}] = e.Ino
				a.byLooks[namedLooks{is[e.Ino].looks, e.Name}] = found
				a.byLooks[namedLooks{looks: is[e.Ino].looks}] = found
			} else if found.inNewDir {
				a.renamed[e.Ino] = found
			}
		}
	}
	return nil
}

// findCopy returns the zero arrival if there is none. It reads the data only of a copy that has another name.
func (a arrivals) findCopy(ctx context.Context, o oldPath) (arrival, error) {
	if o.isDir || !o.isRemoved {
		return a.renamed[o.ino], nil
	}
	if found, exists := a.byLooks[namedLooks{o.looks, path.Base(o.path)}]; exists {
		return found, nil
	}
	found, exists := a.byLooks[namedLooks{looks: o.looks}]
	if !exists || o.looks.size == 0 {
		return arrival{}, nil
	}
	was, oldErr := a.old.tree.Inode(ctx, o.ino)
	is, nextErr := a.next.tree.Inode(ctx, found.ino)
	if err := cmp.Or(oldErr, nextErr); err != nil {
		return arrival{}, err
	}
	if same, err := ContentsComparer(a.old.store, a.old.view, a.next.view)(ctx, was, is); !same {
		return arrival{}, err
	}
	return found, nil
}
