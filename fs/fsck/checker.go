package fsck

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/bits"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// node is what is kept of an inode: small, for there are many.
type node struct {
	ino, blocks, size uint64
	parent            uint64 // of a directory: its ".."
	from              uint64 // a directory that names it, 0: none met
	tree              uint64 // the quota that is charged for it
	mode, nlink       uint32
	refs, subdirs     uint32 // names that lead to it; names in it that lead to directories
	xattrBlocks       uint32
	flags             layout.Flags
	state             nodeState
}

type nodeState uint16

const (
	damaged     nodeState = 1 << iota // the inode block does not decode: nothing else is said of it
	linked                            // reaches the root
	visiting                          // on the way up from some directory
	cutOff                            // does not reach the root
	hasVDisk                          // has present blocks
	unreadable                        // damaged, and its block does not fit its checksum
	namedInTree                       // has a name under the quota that is charged for it
	faulty                            // has a problem that CorrectInode removes
	misnamed                          // a name disagrees with its type or its ".."
	inLoop                            // a directory that is its own ancestor
	lacksBlocks                       // gets AcceptHoles, which also does the work of CorrectInode
)

func (n *node) typ() uint32 { return n.mode & syscall.S_IFMT }
func (n *node) dir() bool   { return n.typ() == syscall.S_IFDIR && n.state&damaged == 0 }

// orphanState is how an inode is listed.
type orphanState struct {
	unlinked, truncating bool
	writer, page         uint64 // where it was found last
}

// checker is one run of Check; the steps are its methods.
type checker struct {
	ctx     context.Context
	r       Reader
	o       Options
	rep     *Report
	nodes   nodeTable
	orphans map[uint64]orphanState
	repairs repairPlan
	maps    map[uint64]mapCounts // by inode: what the mapped inodes count
	pool    *poolCheck

	recounted     quota.Table
	hasNewFeature bool              // the superblock has an optional feature that this binary does not know
	xattrSums     map[uint64]uint64 // by inode: the sum of the block numbers of its large attributes
	scratch       [layout.BlockSize]byte
}

func (c *checker) problem(k Kind, ino uint64, format string, args ...any) {
	c.noteLoss(k, ino, format, args...)
	if len(c.rep.Problems) >= c.o.ProblemsMax {
		c.rep.Dropped++
		return
	}
	c.rep.Problems = append(c.rep.Problems, Problem{Kind: k, Ino: ino, Text: fmt.Sprintf(format, args...)})
}

// fault reports a problem that CorrectInode removes.
func (c *checker) fault(k Kind, n *node, format string, args ...any) {
	n.state |= faulty
	c.problem(k, n.ino, format, args...)
}

func (c *checker) progress(step string, done uint64) {
	if c.o.Progress != nil {
		c.o.Progress(step, done)
	}
}

// node finds an inode, nil if there is none.
func (c *checker) node(ino uint64) *node { return c.nodes.find(ino) }

// eachChunk calls f for the chunks with present blocks of the vdisks first..last.
func (c *checker) eachChunk(first, last uint64, f func(wal.Span) error) error {
	var after *blockstore.ChunkID
	if first > 0 {
		after = &blockstore.ChunkID{VDisk: first - 1, Chunk: math.MaxUint64}
	}
	for {
		if err := c.ctx.Err(); err != nil {
			return err
		}
		list, err := c.r.Chunks(c.ctx, after, 256)
		if err != nil {
			return err
		}
		for _, info := range list {
			if info.VDisk > last {
				return nil
			}
			if err := f(info.Span()); err != nil {
				return err
			}
		}
		if len(list) == 0 {
			return nil
		}
		after = &list[len(list)-1].ChunkID
	}
}

// eachBlock calls f for every present block of a span, with its content. A
// block that cannot be read is reported, and f called with nil.
func (c *checker) eachBlock(span wal.Span, f func(block uint64, data []byte)) error {
	data, present, err := c.r.Read(c.ctx, span)
	if errors.Is(err, errors.KindCorrupt) && span.Count > 1 {
		for i := range span.Count { // find out which
			if err := c.eachBlock(wal.Span{VDisk: span.VDisk, Block: span.Block + i, Count: 1}, f); err != nil {
				return err
			}
		}
		return nil
	}
	if errors.Is(err, errors.KindCorrupt) {
		c.rep.UsedBlocks++
		c.problem(BadBlock, 0, "%v", err)
		f(span.Block, nil)
		return nil
	}
	if err != nil {
		return err
	}
	for i := range span.Count {
		if present[i/8]>>(i%8)&1 != 0 {
			c.rep.UsedBlocks++
			f(span.Block+i, data[i*wal.BlockSize:(i+1)*wal.BlockSize])
		}
	}
	return nil
}

// countBlocks counts the present blocks of a span.
func (c *checker) countBlocks(span wal.Span) (present []byte, n uint64, err error) {
	present, err = c.r.Presence(c.ctx, span)
	for _, b := range present {
		n += uint64(bits.OnesCount8(b))
	}
	c.rep.UsedBlocks += n
	return present, n, err
}

func (c *checker) readBlock(a wal.Addr) ([]byte, error) {
	data, _, err := c.r.Read(c.ctx, wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1})
	return data, err
}

func (c *checker) readInode(ino uint64) (*layout.Inode, error) {
	data, err := c.readBlock(layout.InodeAddr(ino))
	if err != nil {
		return nil, err
	}
	return layout.DecodeInode(ino, data)
}

// tables reads all inodes.
func (c *checker) tables() error {
	return c.eachChunk(layout.TableVDiskBit, math.MaxUint64, func(span wal.Span) error {
		if layout.KindOfVDisk(span.VDisk) != layout.VDiskTable {
			return c.unknown(span)
		}
		c.progress("inodes", uint64(c.nodes.count))
		return c.eachBlock(span, func(block uint64, data []byte) {
			ino, ok := layout.InodeAt(wal.Addr{VDisk: span.VDisk, Block: block})
			if !ok {
				c.problem(Ownerless, 0, "block %d of inode table %#x belongs to no inode", block, span.VDisk)
				return
			}
			if data == nil { // reported
				c.nodes.add(node{ino: ino, state: damaged | unreadable})
				c.repairs.add(Repair{Action: Salvage, Ino: ino, Unreadable: true})
				return
			}
			c.inode(ino, data)
		})
	})
}

// inode takes note of one inode.
func (c *checker) inode(ino uint64, data []byte) {
	in, err := layout.DecodeInode(ino, data)
	if err != nil {
		c.undecodable(ino, data, err)
		return
	}
	n := node{ino: ino, blocks: in.Blocks, size: in.Size, parent: in.Parent, mode: in.Mode, nlink: in.Nlink, flags: in.Flags}
	n.tree = in.Tree()
	in.XattrBlocks(func(first, count uint64) {
		n.xattrBlocks += uint32(count)
		for i := range count {
			c.xattrSums[ino] += first + i
		}
	})
	c.nodes.add(n)
	c.recount(in)
	if in.MapPages > 0 {
		c.maps[ino] = mapCounts{in.MapPages, in.Pooled}
	}
	c.checkFields(c.nodes.at(c.nodes.count-1), in, data)
	if in.Nlink == 0 {
		return
	}
	c.findNULs(in)
	switch {
	case in.IsDir():
		c.rep.Dirs++
	case in.IsRegular():
		c.rep.Files++
		c.rep.Bytes += in.Size
	case in.IsSymlink():
		c.rep.Symlinks++
	default:
		c.rep.Others++
	}
}

// checkFields looks for what the decoder of inodes lets pass.
func (c *checker) checkFields(n *node, in *layout.Inode, data []byte) {
	in.EncodeInto(c.scratch[:])
	if !bytes.Equal(c.scratch[:], data) {
		c.fault(BadInode, n, "it has bytes between its inline data and its attributes")
	}
	truncating := in.Flags&layout.FlagTruncating != 0 && in.Nlink > 0
	if truncating && (!in.IsRegular() || in.TrimFrom*layout.BlockSize < in.Size) {
		c.fault(BadInode, n, "it is marked for a truncation that would free blocks in use")
	}
	if in.Ino == layout.RootIno && (in.Quota.Within != 0 || in.Nlink == 0) {
		c.fault(BadInode, n, "the root is unlinked, or lies within another quota")
	}
	if in.Flags&layout.FlagClient == 0 {
		return
	}
	err := layout.CheckClient(in)
	if errors.Is(err, errors.KindTooNew) {
		c.unknownFormat()
	}
	if err != nil {
		c.fault(BadInode, n, "%v", err)
	}
}

// unknown counts and reports blocks of a vdisk that the layout does not know.
func (c *checker) unknown(span wal.Span) error {
	_, n, err := c.countBlocks(span)
	if err == nil && n > 0 {
		c.problem(Ownerless, 0, "vdisk %#x, blocks from %d on: %d present, but the layout knows no such vdisk", span.VDisk, span.Block, n)
	}
	return err
}

// fixedVDisks reads the orphan lists, and looks at what else is beside the inodes' vdisks.
func (c *checker) fixedVDisks() error {
	return c.eachChunk(layout.SuperVDisk, layout.TableVDiskBit-1, func(span wal.Span) error {
		switch layout.KindOfVDisk(span.VDisk) {
		case layout.VDiskSuper:
			return c.eachBlock(span, func(block uint64, _ []byte) {
				if block != 0 {
					c.problem(Ownerless, 0, "block %d of the superblock's vdisk is present", block)
				}
			})
		case layout.VDiskOrphans:
			return c.eachBlock(span, func(page uint64, data []byte) {
				c.orphanPage(layout.WriterOf(span.VDisk), page, data)
			})
		}
		return c.unknown(span)
	})
}

// orphanPage takes note of a page of a writer's orphan list. data is nil if the page is unreadable.
func (c *checker) orphanPage(writer, page uint64, data []byte) {
	list, err := layout.DecodeOrphans(writer, data)
	if errors.Is(err, errors.KindTooNew) {
		c.unknownFormat()
	}
	if err != nil {
		if data != nil {
			c.problem(BadOrphans, 0, "writer %d: %v", writer, err)
		}
		c.repairs.add(Repair{Action: CorrectOrphans, Writer: writer, Page: page})
		return
	}
	for _, o := range list {
		if o == (layout.Orphan{}) {
			continue
		}
		s := c.orphans[o.Ino]
		// Two lists may have it: who takes over a list frees that only when everything on it stands on the own one.
		if s.writer == writer && (o.Kind == layout.OrphanUnlinked && s.unlinked || o.Kind == layout.OrphanTruncating && s.truncating) {
			c.problem(BadOrphans, o.Ino, "listed twice by writer %d", writer)
			c.repairs.add(Repair{Action: CorrectOrphans, Ino: o.Ino, Writer: writer, Page: page})
		}
		s.writer, s.page = writer, page
		s.unlinked = s.unlinked || o.Kind == layout.OrphanUnlinked
		s.truncating = s.truncating || o.Kind == layout.OrphanTruncating
		// A free inode may be listed: who closes an unlinked file last frees it, and the list's owner clears the slot when it next looks.
		c.orphans[o.Ino] = s
	}
}
