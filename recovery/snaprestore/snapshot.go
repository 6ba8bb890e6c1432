package snaprestore

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/pool/slot"
	"dfs/wal"
)

// snapshot reads the files of one snapshot. Each method returns ErrSnapshotRemoved once that is gone.
type snapshot struct {
	store logical.Store
	view  blockstore.View
	tree  fsimage.Image

	dirPaths map[uint64]string // what pathOf has found
}

func newSnapshot(store logical.Store, view blockstore.View) snapshot {
	return snapshot{store: store, view: view, tree: fsimage.OfCluster(store.Reader.At(view), 0),
		dirPaths: map[uint64]string{layout.RootIno: "/"}}
}

const inodesAtOnce = 256

// inodeSet has inodes that were read together.
type inodeSet struct {
	found   map[uint64]*layout.Inode
	damaged map[uint64]error
}

// get returns nil for a free inode, and for the number 0.
func (s inodeSet) get(ino uint64) (*layout.Inode, error) { return s.found[ino], s.damaged[ino] }

// inodes reads some inodes. Damage to one of them does not hide the others.
func (s snapshot) inodes(ctx context.Context, inos []uint64) (inodeSet, error) {
	inos = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(inos))), func(ino uint64) bool { return ino == 0 })
	set := inodeSet{found: map[uint64]*layout.Inode{}, damaged: map[uint64]error{}}
	list, err := s.tree.Inodes(ctx, inos)
	for i, in := range list {
		set.found[inos[i]] = in
	}
	if !errors.Is(err, errors.KindCorrupt) {
		return set, removedMeanwhile(err)
	}
	for _, ino := range inos {
		switch in, err := s.tree.Inode(ctx, ino); {
		case err == nil:
			set.found[ino] = in
		case errors.Is(err, errors.KindCorrupt):
			set.damaged[ino] = err
		default:
			return set, removedMeanwhile(err)
		}
	}
	return set, nil
}

func (s snapshot) entries(ctx context.Context, dir *layout.Inode) (list []layout.Entry, _ error) {
	err := s.tree.List(ctx, dir)(func(e layout.Entry) error {
		list = append(list, e)
		return nil
	})
	return list, removedMeanwhile(err)
}

func (s snapshot) xattrs(ctx context.Context, in *layout.Inode) (list []restoring.Xattr, err error) {
	for x, err := range s.tree.Xattrs(ctx, in) {
		if err != nil {
			return nil, removedMeanwhile(err)
		}
		list = append(list, restoring.Xattr(x))
	}
	return list, nil
}

// accessACL returns nil if the mode alone says who may use the inode.
func (s snapshot) accessACL(ctx context.Context, in *layout.Inode) (layout.ACL, error) {
	acl, err := in.AccessACL(s.tree.Blocks(ctx, in))
	return acl, removedMeanwhile(err)
}

// zeroedFiles returns the files in which a repair had put zeros. A list that cannot be read names none.
func (s snapshot) zeroedFiles(ctx context.Context) (zeroed.List, error) {
	list, err := flow.Fetch(ctx, func(ctx context.Context) (zeroed.List, error) { return zeroed.In(ctx, s.tree).List() })
	if fsimage.IsUnreadable(err) {
		return nil, nil
	}
	return list, err
}

// target returns "" for a file that is no symbolic link.
func (s snapshot) target(ctx context.Context, in *layout.Inode) (string, error) {
	if !in.IsSymlink() {
		return "", nil
	}
	target, err := s.tree.Readlink(ctx, in)
	return target, removedMeanwhile(err)
}

// read returns the given blocks of a piece of a regular file, in order. A hole reads as zeros.
func (s snapshot) read(ctx context.Context, in *layout.Inode, piece uint64, blocks slot.Mask) ([]byte, error) {
	data := make([]byte, blocks.Count()*wal.BlockSize)
	if fsimage.IsInline(in) || blocks == 0 {
		if piece == 0 && blocks.Has(0) {
			copy(data, in.Inline)
		}
		return data, nil
	}
	err := s.store.Read(ctx, s.view, spansOf(in.Ino, piece, blocks), data)
	if errors.Is(err, errors.KindIO) { // its pool disks are down, but those of other files may work
		return nil, errors.New(errors.KindCorrupt, "%v", err)
	}
	return data, removedMeanwhile(err)
}

func spansOf(ino, piece uint64, blocks slot.Mask) []wal.Span {
	return zeroed.AppendPiece(nil, slot.Owner{Ino: ino, Piece: piece}, blocks)
}
