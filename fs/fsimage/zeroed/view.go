package zeroed

import (
	"context"
	"fmt"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

const readBlocksMax = 256

// View reads the list and its files. The file system may change meanwhile.
type View struct {
	ctx   context.Context
	image fsimage.Image
}

// In returns the View of an image that has Presence.
func In(ctx context.Context, image fsimage.Image) View { return View{ctx, image} }

// Inode returns nil if the inode is free or has no name.
func (v View) Inode(ino uint64) (*layout.Inode, error) {
	in, err := v.image.Inode(v.ctx, ino)
	if in == nil || in.Nlink == 0 {
		return nil, err
	}
	return in, nil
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
	if _, err := v.readList(file); fsimage.IsUnreadable(err) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.New(errors.KindForeign, "an ordinary user owns the list of zeroed files or its directory; "+
		"chown both to the owner of /, or move the list aside to give its files up: %s", Path)
}

// lookup takes a name that leads to a free inode as absent, because a repair reads the list before it removes that name.
func (v View) lookup(dir *layout.Inode, name string) (*layout.Inode, error) {
	if !dir.IsDir() {
		return nil, nil
	}
	e, err := v.image.Dir(v.ctx, dir).Lookup(name)
	if errors.Is(err, errors.KindNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return v.Inode(e.Ino)
}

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
	if fsimage.IsUnreadable(err) {
		return nil, fmt.Errorf("the list of zeroed files is unreadable: %w; take it from a snapshot or a backup, or "+
			"move it aside to give its files up: %s", err, Path)
	}
	for ino, e := range list {
		switch isZeroed, err := v.isZeroed(ino, e); {
		case fsimage.IsUnreadable(err): // nothing shows that the file was restored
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
	if fsimage.IsInline(file) {
		return decode(file.Inline)
	}
	var contents []byte
	for block, end := uint64(0), fsimage.BlocksFor(file.Size); block < end; block += readBlocksMax {
		data, err := v.image.ReadSpan(v.ctx, wal.Span{VDisk: file.Ino, Block: block, Count: min(readBlocksMax, end-block)})
		if err != nil {
			return nil, err
		}
		contents = append(contents, data...)
	}
	return decode(contents[:file.Size])
}

func (v View) isZeroed(ino uint64, e Entry) (bool, error) {
	in, err := v.Inode(ino)
	if in == nil || fsimage.IsInline(in) {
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
	before, err := v.image.Presence(v.ctx, span)
	if err != nil {
		return false, err
	}
	at := filemap.PageOf(slot.Owner{Ino: span.VDisk, Piece: span.Block / slot.PieceBlocks})
	page, err := v.image.ReadSpan(v.ctx, at.Span())
	if err != nil {
		return false, err
	}
	after, err := v.image.Presence(v.ctx, span)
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
