package restore

import (
	"context"
	"maps"
	"path"
	"slices"

	"dfs/backup/archive"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// removeLeftOut removes the names and inodes of the files that the backup has left out, which would read as zeros.
// The directories must be in the store. A name in a damaged directory stays for fsck, but its inode goes.
func (r *restore) removeLeftOut(ctx context.Context) error {
	if len(r.leftOut.Inodes) == 0 {
		return nil
	}
	if err := r.target.flush(ctx); err != nil {
		return err
	}
	image := fsimage.OfCluster(r.target.Store, r.target.Store.LastIndex())
	paths := map[*layout.Inode][]string{}
	err := image.Walk(ctx, func(p string, dir *layout.Inode, e layout.Entry) error {
		if r.leftOut.Has(e.Ino) {
			paths[dir] = append(paths[dir], p)
			r.report.Noticef("%q is not restored, because the backup has left it out", p)
		}
		return nil
	}, r.noteDamagedDir)
	if errors.Is(err, errors.KindCorrupt) {
		r.noteDamagedDir("/", err)
	} else if err != nil {
		return err
	}
	for dir, paths := range paths {
		err := r.target.removeNames(ctx, dir, image.Blocks(ctx, dir), paths)
		if errors.Is(err, errors.KindCorrupt) {
			r.noteDamagedDir(path.Dir(paths[0]), err)
		} else if err != nil {
			return err
		}
	}
	trims := make([]step, len(r.leftOut.Inodes))
	for i, ino := range r.leftOut.Inodes {
		trims[i] = blockStep(layout.InodeAddr(ino), nil)
	}
	if err := r.target.replace(ctx, trims); err != nil {
		return err
	}
	return r.target.flush(ctx)
}

func (r *restore) noteDamagedDir(dir string, err error) {
	r.report.Noticef("%q is damaged, and may still name files that were left out (%v); run dfs fsck --repair", dir, err)
}

// removeNames writes nothing if the directory is damaged.
func (l *loader) removeNames(ctx context.Context, dir *layout.Inode, stored layout.Blocks, paths []string) error {
	edit := &editedBlocks{stored: stored, read: map[uint64][]byte{}, changed: map[uint64][]byte{}}
	entries := layout.OpenDir(dir, edit)
	for _, p := range paths {
		name := path.Base(p)
		if err := entries.Remove(name); errors.Is(err, errors.KindNotExist) {
			return errors.New(errors.KindCorrupt, "directory %d lists %q in the wrong place", dir.Ino, name)
		} else if err != nil {
			return err
		}
	}
	var steps []step
	for _, block := range slices.Sorted(maps.Keys(edit.changed)) {
		steps = append(steps, blockStep(wal.Addr{VDisk: dir.Ino, Block: block}, edit.changed[block]))
	}
	return l.replace(ctx, append(steps, blockStep(layout.InodeAddr(dir.Ino), dir.Encode())))
}

// blockStep writes one block, or trims it if data is nil.
func blockStep(a wal.Addr, data []byte) step {
	s := step{Kind: archive.Data, VDisk: a.VDisk, Block: a.Block, Count: 1, Data: data}
	if data == nil {
		s.Kind = archive.Trim
	}
	return s
}

// replace writes ascending steps whose blocks have not changed since the last flush.
func (l *loader) replace(ctx context.Context, steps []step) error {
	steps, err := l.countPresent(ctx, steps)
	for i := 0; i < len(steps) && err == nil; i++ {
		err = l.write(ctx, steps[i])
	}
	return err
}

// editedBlocks is a layout.Blocks that keeps the changes in memory.
type editedBlocks struct {
	stored  layout.Blocks
	read    map[uint64][]byte
	changed map[uint64][]byte // nil for a freed block
}

func (b *editedBlocks) Get(block uint64) (_ []byte, err error) {
	if b.read[block] == nil {
		b.read[block], err = b.stored.Get(block)
	}
	return b.read[block], err
}

func (b *editedBlocks) Put(block uint64, data []byte) {
	b.read[block] = data
	b.changed[block] = data
}

func (b *editedBlocks) Free(block uint64) {
	b.read[block] = make([]byte, wal.BlockSize)
	b.changed[block] = nil
}
