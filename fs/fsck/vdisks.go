package fsck

import (
	"bytes"
	"syscall"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/wal"
)

// regions counts the present blocks of one inode's vdisk by what they are for.
type regions struct {
	vdisk                       uint64
	data, overflow, xattr, none uint64
	pastEnd                     uint64 // data blocks past what the inode may have
	belowSize                   uint64 // data blocks of a file
	xattrSum                    uint64 // of their block numbers
	mapped                      mapScan
}

// inodeVDisks counts the blocks of every inode's vdisk and compares.
func (c *checker) inodeVDisks() error {
	var cur regions
	var n *node
	done := uint64(0)
	err := c.eachChunk(0, layout.MaxIno, func(span wal.Span) error {
		if span.VDisk == 0 {
			return c.unknown(span)
		}
		if span.VDisk != cur.vdisk {
			c.vdiskDone(n, cur)
			cur, n = regions{vdisk: span.VDisk}, c.node(span.VDisk)
			done++
			c.progress("vdisks", done)
		}
		return c.chunk(n, &cur, span)
	})
	if err != nil {
		return err
	}
	c.vdiskDone(n, cur)
	for n := range c.nodes.all { // inodes that should have blocks and have none
		if n.state&(hasVDisk|damaged) == 0 {
			c.vdiskDone(n, regions{vdisk: n.ino})
		}
	}
	return nil
}

// chunk counts one chunk of an inode's vdisk, and looks at file data past the end.
func (c *checker) chunk(n *node, cur *regions, span wal.Span) error {
	present, _, err := c.countBlocks(span)
	if err != nil {
		return err
	}
	if n != nil && n.flags&layout.FlagMapped != 0 && span.Block < layout.DataBlocksMax {
		cur.mapped.noteStored(span, present)
	}
	for i := range span.Count {
		if present[i/8]>>(i%8)&1 == 0 {
			continue
		}
		switch block := span.Block + i; {
		case block >= layout.XattrEnd:
			cur.none++
		case block >= layout.XattrBase:
			cur.xattr++
			cur.xattrSum += block
		case block >= layout.OverflowBase:
			cur.overflow++
		case filemap.IsPage(block):
			if err := c.mapPage(&cur.mapped, span.VDisk, block); err != nil {
				return err
			}
		case block >= layout.DataBlocksMax:
			cur.none++
		default:
			cur.data++
			if n != nil && n.typ() == syscall.S_IFLNK && n.nlink > 0 && n.flags&layout.FlagInline == 0 && block == 0 {
				if err := c.checkTargetBlock(n); err != nil {
					return err
				}
			}
			if n == nil || n.typ() != syscall.S_IFREG || n.state&damaged != 0 {
				continue
			}
			if block < n.sizeInBlocks() {
				cur.belowSize++
			}
			if err := c.pastEnd(n, cur, block); err != nil {
				return err
			}
		}
	}
	return nil
}

// pastEnd looks at a data block of a file that may reach past the file's end: it
// must hold zeros there (it was allocated ahead), or the file is being truncated.
func (c *checker) pastEnd(n *node, cur *regions, block uint64) error {
	if n.flags&layout.FlagTruncating != 0 {
		return nil
	}
	if n.flags&layout.FlagInline != 0 {
		cur.pastEnd++
		return nil
	}
	if (block+1)*layout.BlockSize <= n.size || c.o.SkipData {
		return nil
	}
	data, _, err := c.r.Read(c.ctx, wal.Span{VDisk: n.ino, Block: block, Count: 1})
	if errors.Is(err, errors.KindCorrupt) {
		c.problem(BadBlock, n.ino, "block %d: %v", block, err)
		if block*layout.BlockSize >= n.size {
			c.repairs.add(Repair{Action: ZeroPastEnd, Ino: n.ino, Page: block})
		}
		return nil
	}
	if err != nil {
		return err
	}
	tail := uint64(0)
	if block*layout.BlockSize < n.size {
		tail = n.size % layout.BlockSize
	}
	if len(bytes.TrimLeft(data[tail:], "\x00")) > 0 {
		c.fault(StaleData, n, "block %d holds bytes past the end of the file (%d bytes)", block, n.size)
	}
	return nil
}

func (n *node) sizeInBlocks() uint64 { return fsimage.BlocksFor(n.size) }

// vanished returns how many blocks a file lacks by its count. A file without a hole has lost no data.
func (n *node) vanished(r regions, stored uint64) uint64 {
	present := stored + r.mapped.pooled
	if n.typ() != syscall.S_IFREG || n.flags&layout.FlagInline != 0 || r.mapped.damaged || n.blocks <= present {
		return 0
	}
	if hasHole := r.belowSize+r.mapped.belowSize < n.sizeInBlocks(); hasHole {
		return n.blocks - present
	}
	return 0
}

// vdiskDone compares what is present in a vdisk with its inode (nil: none).
func (c *checker) vdiskDone(n *node, r regions) {
	total := r.data + r.overflow + r.xattr + r.none + r.mapped.pages
	if n == nil {
		if total > 0 {
			c.problem(Ownerless, 0, "vdisk %d has %d blocks, but inode %d is free", r.vdisk, total, r.vdisk)
			c.repairs.add(Repair{Action: Salvage, Ino: r.vdisk})
		}
		return
	}
	if n.state&damaged != 0 {
		return
	}
	n.state |= hasVDisk
	if vanished := n.vanished(r, total); vanished > 0 {
		n.state |= lacksBlocks
		c.problem(BlockCount, n.ino, "%d of its blocks have vanished, and read as zeros", vanished)
		c.repairs.add(Repair{Action: AcceptHoles, Ino: n.ino})
	} else if total += c.mapDone(n, r.mapped); total != n.blocks {
		c.fault(BlockCount, n, "it counts %d blocks, %d are present", n.blocks, total)
	}
	if r.xattr != uint64(n.xattrBlocks) && n.flags&layout.FlagTruncating == 0 {
		c.fault(Misplaced, n, "its extended attributes have %d blocks, %d are present", n.xattrBlocks, r.xattr)
	} else if r.xattrSum != c.xattrSums[n.ino] && n.flags&layout.FlagTruncating == 0 {
		c.fault(Misplaced, n, "its extended attributes have other blocks than are present")
	}
	misplaced := r.none + r.pastEnd
	switch typ := n.typ(); {
	case n.flags&layout.FlagTruncating != 0: // some are gone, some not yet
		misplaced = r.none
	case typ == syscall.S_IFREG:
		misplaced += r.overflow
	case typ == syscall.S_IFDIR: // the walk of the directory tells more
		if n.flags&layout.FlagInline != 0 {
			misplaced += r.data + r.overflow
		} else if want := n.size / layout.BlockSize; r.data+r.overflow != want {
			c.fault(Misplaced, n, "the directory has %d blocks, %d are present", want, r.data+r.overflow)
		}
	case typ == syscall.S_IFLNK:
		misplaced += r.overflow
		want := uint64(1)
		if n.flags&layout.FlagInline != 0 {
			want = 0
		}
		if r.data != want {
			c.fault(Misplaced, n, "the symlink's target has %d blocks, %d are present", want, r.data)
		}
	default:
		misplaced += r.data + r.overflow
	}
	if misplaced > 0 {
		c.fault(Misplaced, n, "%d blocks are where such an inode has none", misplaced)
	}
}
