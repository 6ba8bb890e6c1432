package restore

import (
	"context"
	"maps"
	"path"
	"slices"
	"syscall"

	"dfs/backup/archive"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/fs/partial"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// name is an entry with its path.
type name struct {
	layout.Entry
	path string
}

// mendNames keeps programs from taking a file for whole that the backup has left out, or of which it has lost data.
// The first kind goes, and the second is renamed. The directories must be in the store.
func (r *restore) mendNames(ctx context.Context) error {
	if len(r.leftOut.Inodes)+len(r.result.Lost) == 0 {
		return nil
	}
	if err := r.target.flush(ctx); err != nil {
		return err
	}
	image := fsimage.OfCluster(r.target.Store, r.target.Store.LastIndex())
	names := map[*layout.Inode][]name{}
	err := image.Walk(ctx, func(p string, dir *layout.Inode, e layout.Entry) error {
		if r.leftOut.Has(e.Ino) {
			r.report.Noticef("%q is not restored, because the backup has left it out", p)
		} else if len(r.result.Lost[e.Ino]) == 0 || e.Type != syscall.S_IFREG {
			return nil
		}
		names[dir] = append(names[dir], name{e, p})
		return nil
	}, r.noteDamagedDir)
	if errors.Is(err, errors.KindCorrupt) {
		r.noteDamagedDir("/", err)
	} else if err != nil {
		return err
	}
	for dir, names := range names {
		err := r.mendDir(ctx, dir, image.Blocks(ctx, dir), names)
		if errors.Is(err, errors.KindCorrupt) {
			r.noteDamagedDir(path.Dir(names[0].path), err)
		} else if err != nil {
			return err
		}
	}
	return r.removeLeftOutInodes(ctx)
}

// removeLeftOutInodes also removes those whose names lie in a damaged directory, and stay for fsck.
func (r *restore) removeLeftOutInodes(ctx context.Context) error {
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
	r.report.Noticef("%q is damaged, and may still name files that were left out or lack data (%v); "+
		"run dfs fsck --repair", dir, err)
}

// mendDir writes nothing if the directory is damaged.
func (r *restore) mendDir(ctx context.Context, dir *layout.Inode, stored layout.Blocks, names []name) error {
	edit := &editedBlocks{stored: stored, read: map[uint64][]byte{}, changed: map[uint64][]byte{}}
	entries := layout.OpenDir(dir, edit)
	for _, n := range names {
		if err := entries.Remove(n.Name); errors.Is(err, errors.KindNotExist) {
			return errors.New(errors.KindCorrupt, "directory %d lists %q in the wrong place", dir.Ino, n.Name)
		} else if err != nil {
			return err
		}
		if r.leftOut.Has(n.Ino) {
			continue
		}
		taken, err := partial.TakeName(n.Name, func(name string) error { return entries.Insert(name, n.Ino, n.Type) })
		if err != nil {
			return err
		}
		if taken != n.Name+partial.Suffix {
			r.report.Noticef("%q lacks data, and gets the name %q", n.path, taken)
		}
	}
	var steps []step
	for _, block := range slices.Sorted(maps.Keys(edit.changed)) {
		steps = append(steps, blockStep(wal.Addr{VDisk: dir.Ino, Block: block}, edit.changed[block]))
	}
	return r.target.replace(ctx, append(steps, blockStep(layout.InodeAddr(dir.Ino), dir.Encode())))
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
