package contents

import (
	"fmt"
	"iter"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/wal"
)

// verifyFrame ends the session if a cached block has changed by itself.
func (f *File) verifyFrame(frame *blockcache.Frame, block uint64) error {
	if frame.IsIntact(layout.DataAddr(f.ino, block)) {
		return nil
	}
	return f.ss.FailCheck(fmt.Errorf("the cached block %d of inode %d does not match its checksum", block, f.ino))
}

// Verify decodes the changed directory blocks and pointers of an inode. It returns only damage that is new.
func (c *Changes) Verify(in *layout.Inode) error {
	for i := range c.blocks {
		b := &c.blocks[i]
		var err error
		switch {
		case b.addr.VDisk != in.Ino || b.data == nil:
		case in.IsDir() && b.addr.Block < layout.XattrBase:
			err = b.verifyEntries(in)
		case filemap.IsPage(b.addr.Block):
			err = b.verifyPointers()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *overlayBlock) verifyEntries(dir *layout.Inode) error {
	err := dir.Checker().CheckDirBlock(b.data)
	if err != nil && b.old != nil && dir.Checker().CheckDirBlock(b.old) != nil {
		return nil
	}
	return err
}

func (b *overlayBlock) verifyPointers() error {
	type encoded = [filemap.PointerBytes]byte
	old := b.old
	if old == nil {
		old = zeroBlock[:]
	}
	for i := range filemap.PerPage {
		if off := i * filemap.PointerBytes; encoded(old[off:]) == encoded(b.data[off:]) {
			continue
		}
		if _, err := filemap.Get(b.data, filemap.PageAddr{Addr: b.addr}.Owner(i)); err != nil {
			return err
		}
	}
	return nil
}

// ownerOf returns the inode to which a block belongs. For a block of no inode, the result is no inode's number.
func ownerOf(vdisk, block uint64) uint64 {
	if ino, ok := layout.InodeAt(wal.Addr{VDisk: vdisk, Block: block}); ok {
		return ino
	}
	return vdisk
}

// VerifyAddresses refuses a record that changes a block whose owner it may not change.
func VerifyAddresses(op *wal.Op, mayChange func(owner uint64) bool) error {
	for owner := range Owners(op) {
		if !mayChange(owner) {
			return fmt.Errorf("an operation would change inode %d, which it has not locked", owner)
		}
	}
	return nil
}

// Owners yields the owner of each range and span of a record.
func Owners(op *wal.Op) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, r := range op.Ranges {
			if !yield(ownerOf(r.VDisk, r.Block)) {
				return
			}
		}
		for _, spans := range [...][]wal.Span{op.Trims, op.Zeros} {
			for _, s := range spans {
				if !yield(ownerOf(s.VDisk, s.Block)) {
					return
				}
			}
		}
	}
}
