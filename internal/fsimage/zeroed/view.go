package zeroed

import (
	"context"
	"fmt"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/fsimage"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

const readBlocksMax = 256

// View reads the list and its files from the blocks of a file system, without locks.
type View struct {
	Read     func(wal.Span) ([]byte, error) // absent blocks are zeros
	Presence func(wal.Span) (bitmap []byte, err error)
}

// LiveView returns the View of a store at minIndex or later.
func LiveView(ctx context.Context, minIndex uint64,
	read func(context.Context, []wal.Span, uint64) ([]blockstore.ReadResult, uint64, error),
	presence func(context.Context, wal.Span, uint64) ([]byte, uint64, error)) View {
	return View{
		Read: func(span wal.Span) ([]byte, error) {
			results, _, err := read(ctx, []wal.Span{span}, minIndex)
			if err != nil {
				return nil, err
			}
			return results[0].Data, nil
		},
		Presence: func(span wal.Span) ([]byte, error) {
			bitmap, _, err := presence(ctx, span, minIndex)
			return bitmap, err
		},
	}
}

// IsUnreadable reports whether an error comes from what is stored, so that a retry would not help.
func IsUnreadable(err error) bool {
	return errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign) || errors.Is(err, errors.KindTooNew)
}

// Inode returns nil if the inode is free or has no name.
func (v View) Inode(ino uint64) (*layout.Inode, error) {
	at := layout.InodeAddr(ino)
	block, err := v.Read(wal.Span{VDisk: at.VDisk, Block: at.Block, Count: 1})
	if err != nil {
		return nil, err
	}
	in, err := layout.DecodeInode(ino, block)
	if errors.Is(err, errors.KindNotExist) || err == nil && in.Nlink == 0 {
		return nil, nil
	} else if err != nil { // the decoder may return an invalid inode with its error
		return nil, err
	}
	return in, err
}

// Find returns the inode at the list's path, or nil.
func (v View) Find() (*layout.Inode, error) {
	file, _, err := v.find()
	return file, err
}

// find also reports whether an ordinary user owns the file or its directory, and so could have forged the list.
func (v View) find() (in *layout.Inode, userOwned bool, _ error) {
	root, err := v.Inode(layout.RootIno)
	if root == nil {
		return nil, false, err
	}
	in = root
	for _, name := range []string{Dir, Name} {
		if in, err = v.lookup(in, name); in == nil {
			return nil, false, err
		}
		if in.UID != 0 && in.UID != root.UID {
			userOwned = true
		}
	}
	return in, userOwned, nil
}

// checkUserFile fails if an ordinary user's file is a list, as after a chown. Any other file counts as no list.
func (v View) checkUserFile(file *layout.Inode) error {
	if _, err := v.readList(file); IsUnreadable(err) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.New(errors.KindForeign, "an ordinary user owns the list of zeroed files or its directory; "+
		"chown both to the owner of /, or move the list aside to give its files up: %s", Path)
}

func (v View) lookup(dir *layout.Inode, name string) (*layout.Inode, error) {
	if !dir.IsDir() {
		return nil, nil
	}
	e, err := layout.OpenDir(dir, dirBlocks{v, dir.Ino}).Lookup(name)
	if errors.Is(err, errors.KindNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return v.Inode(e.Ino)
}

// dirBlocks is a layout.Blocks that is only read.
type dirBlocks struct {
	view View
	ino  uint64
}

func (d dirBlocks) Get(block uint64) ([]byte, error) {
	return d.view.Read(wal.Span{VDisk: d.ino, Block: block, Count: 1})
}
func (dirBlocks) Put(uint64, []byte) {}
func (dirBlocks) Free(uint64)        {}

// List is Find and then Load.
func (v View) List() (List, error) {
	file, err := v.Find()
	if err != nil {
		return nil, err
	}
	return v.Load(file)
}

// Load returns the entries whose files count as zeroed now. file is the result of Find.
func (v View) Load(file *layout.Inode) (List, error) {
	if file == nil {
		return List{}, nil
	}
	if _, userOwned, err := v.find(); err != nil {
		return nil, err
	} else if userOwned {
		return List{}, v.checkUserFile(file)
	}
	if file.MapPages > 0 {
		return nil, errors.New(errors.KindForeign, "the list of zeroed files has left the store; run: dfs pool keep %s", Path)
	}
	list, err := v.readList(file)
	if IsUnreadable(err) {
		return nil, fmt.Errorf("the list of zeroed files is unreadable: %w; take it from a snapshot or a backup, or "+
			"move it aside to give its files up: %s", err, Path)
	}
	for ino, e := range list {
		switch isZeroed, err := v.isZeroed(ino, e); {
		case IsUnreadable(err): // nothing shows that the file was restored
		case err != nil:
			return nil, err
		case !isZeroed:
			delete(list, ino)
		}
	}
	return list, err
}

func (v View) readList(file *layout.Inode) (List, error) {
	if !file.IsRegular() || file.Size > bytesMax {
		return nil, errors.New(errors.KindForeign, "dfs has not written it")
	}
	if file.Flags&layout.FlagInline != 0 {
		return decode(file.Inline)
	}
	var contents []byte
	for block, end := uint64(0), fsimage.BlocksFor(file.Size); block < end; block += readBlocksMax {
		data, err := v.Read(wal.Span{VDisk: file.Ino, Block: block, Count: min(readBlocksMax, end-block)})
		if err != nil {
			return nil, err
		}
		contents = append(contents, data...)
	}
	return decode(contents[:file.Size])
}

func (v View) isZeroed(ino uint64, e Entry) (bool, error) {
	in, err := v.Inode(ino)
	if in == nil || in.Flags&layout.FlagInline != 0 {
		return false, err
	}
	for _, run := range e.Blocks {
		for block, end := run.Block, min(run.Block+run.Count, fsimage.BlocksFor(in.Size)); block < end; {
			count := min(end-block, readBlocksMax-block%readBlocksMax)
			if found, err := v.hasHole(wal.Span{VDisk: ino, Block: block, Count: count}); found || err != nil {
				return found, err
			}
			block += count
		}
	}
	return false, nil
}

// hasHole looks at blocks that share a map page. Allocated zeros count as holes. It asks the store before and after the
// map, because a block may move in either direction meanwhile.
func (v View) hasHole(span wal.Span) (bool, error) {
	before, err := v.Presence(span)
	if err != nil {
		return false, err
	}
	page, err := v.Read(filemap.PageOf(slot.Owner{Ino: span.VDisk, Piece: span.Block / slot.PieceBlocks}).Span())
	if err != nil {
		return false, err
	}
	after, err := v.Presence(span)
	if err != nil {
		return false, err
	}
	for i := range span.Count {
		block := span.Block + i
		p, err := filemap.Get(page, slot.Owner{Ino: span.VDisk, Piece: block / slot.PieceBlocks})
		if err != nil {
			return false, err
		}
		isStored := (before[i/8]|after[i/8])>>(i%8)&1 != 0
		if !isStored && !p.Mask.Has(int(block%slot.PieceBlocks)) {
			return true, nil
		}
	}
	return false, nil
}
