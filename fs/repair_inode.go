package fs

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"syscall"

	"dfs/fs/fsck"
	"dfs/fs/internal/correction"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const (
	// rebuildStep is how many blocks of a directory one record rewrites.
	rebuildStep = wal.RecordBytesMax / blockSize / 2
	// spareBase is an overflow block that no growing directory reaches.
	spareBase = (layout.OverflowBase + layout.XattrBase) / 2
)

// correctInode replaces an inode by what correction.Inode.Correct makes of it. The next check corrects the quotas.
func (r *repair) correctInode(ctx context.Context) (bool, error) {
	b, err := r.readStored(ctx, r.n.id(), layout.InodeAddr(r.Ino))
	if err != nil {
		return false, err
	}
	source, hints := b.data, correction.Hints{Ino: r.Ino, Type: r.Type, Unlinked: r.Unlinked}
	if r.Action == fsck.RebuildDir {
		if _, err := layout.DecodeInode(r.Ino, b.data); err == nil {
			return false, nil
		}
		source = r.newDir().Encode()
	}
	var in layout.Inode
	if !in.Checker().Recognize(source, hints) { // it was freed since the check
		return false, nil
	}
	disk, err := r.n.data.Inventory(ctx)
	if err != nil {
		return false, err
	}
	changes, err := in.Checker().Correct(source, hints, disk)
	if err != nil || len(changes.Put)+len(changes.Free) == 0 && bytes.Equal(in.Encode(), b.data) {
		return false, err
	}
	if err := r.putBuckets(ctx, disk.Present, &changes); err != nil {
		return false, err
	}
	for _, run := range changes.Free {
		r.t.op.Trims = append(r.t.op.Trims, wal.Span{VDisk: r.Ino, Block: run.First, Count: run.End - run.First})
	}
	r.t.delta -= int64(changes.Free.Count())
	r.ss.stampChange(&in, false)
	in.Change++
	r.t.replace(b, in.Encode())
	return true, r.commitStored(ctx, r.t)
}

// newDir returns an empty directory in place of a lost one. Its owner is unknown, so only the root is open to others.
func (r *repair) newDir() *layout.Inode {
	now, o := r.ss.now(), &r.ss.s.opts
	in := &layout.Inode{Ino: r.Ino, Mode: syscall.S_IFDIR | 0o700, UID: o.RootUID, GID: o.RootGID,
		Atime: now, Mtime: now, Ctime: now, Btime: now}
	if r.Ino == layout.RootIno {
		in.Mode = syscall.S_IFDIR | o.RootMode
	}
	in.NewDir(layout.RootIno, randomSeed())
	return in
}

// putBuckets writes a directory's new blocks, in the inode's record if they fit. Otherwise a crash could lose a name
// that has left its old block and not reached its new one. So then:
//
//  1. Write a spare copy of each new block, outside of all chains. A later repair finds the names there.
//  2. Write the blocks to their places.
//  3. Add the spares to the blocks that the inode's record frees.
func (r *repair) putBuckets(ctx context.Context, present correction.Runs, changes *correction.Changes) error {
	blocks := slices.Sorted(maps.Keys(changes.Put))
	inPlace := func(t *tx, block uint64) {
		t.replace(storedBlock{addr: layout.DataAddr(r.Ino, block), present: present.Has(block)}, changes.Put[block])
	}
	if len(blocks) <= rebuildStep {
		for _, block := range blocks {
			inPlace(r.t, block)
		}
		return nil
	}
	first := max(spareBase, present.Within(spareBase, layout.XattrBase-uint64(len(blocks))).End())
	spares := correction.Run{First: first, End: first}
	toSpare := func(t *tx, block uint64) {
		t.replace(storedBlock{addr: layout.DataAddr(r.Ino, spares.End)}, changes.Put[block])
		spares.End++
	}
	for _, write := range []func(*tx, uint64){toSpare, inPlace} {
		for step := range slices.Chunk(blocks, rebuildStep) {
			t := r.ss.newTx()
			t.kind = txUnchecked
			for _, block := range step {
				write(t, block)
			}
			err := r.commitStored(ctx, t)
			t.done()
			if err != nil {
				return errors.New(errors.KindOf(err), "rebuilding the directory, which needs %d KiB in the store meanwhile: %w",
					2*len(blocks)*blockSize>>10, err)
			}
		}
	}
	changes.Free = append(changes.Free, spares)
	return nil
}

// correctEntry makes a name agree with its inode, and a directory's ".." with its name.
func (r *repair) correctEntry(ctx context.Context) (bool, error) {
	e, err := r.ss.find(ctx, r.dir, r.Name)
	if err != nil || e.Ino != r.LeadsTo {
		return false, unlessGone(err)
	}
	in, err := r.ss.nodes.load(ctx, r.n)
	if err != nil || in.Nlink == 0 {
		return false, unlessGone(err)
	}
	if in.IsDir() && in.Parent != r.Dir {
		r.t.edit(r.n).Parent = r.Dir
	} else if e.Ino == r.Ino && e.Type == in.Mode&typeMask {
		return false, nil
	}
	d := r.t.dir(ctx, r.dir)
	if err := d.Replace(r.Name, r.Ino, in.Mode&typeMask); err != nil {
		return false, err
	}
	r.ss.stampChange(d.In, true)
	return true, r.t.commit(ctx)
}

// detachName changes no link count, and so frees nothing.
func (r *repair) detachName(ctx context.Context) (bool, error) {
	if e, err := r.ss.find(ctx, r.dir, r.Name); err != nil || e.Ino != r.Ino {
		return false, unlessGone(err)
	}
	return true, r.commitRemoval(ctx)
}
