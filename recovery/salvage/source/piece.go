package source

import (
	"context"
	"encoding/binary"
	"iter"
	"math"
	"sync"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Piece is what can be read of 256 KiB of a file. A block that is in none of the masks is a hole.
type Piece struct {
	Number uint64
	Bytes  *[slot.PieceBytes]byte // valid for the blocks of Good, until the next piece
	Good   slot.Mask
	Zeros  slot.Mask // allocated, and never written
	Lost   slot.Mask
	Cause  string // of the loss
}

// The causes of a loss.
const (
	causeStore   = "the store's blocks are damaged"
	causeMap     = "its map into the pool is damaged"
	causePool    = "the pool disks lack the data, or have it damaged"
	causeNoDisks = "the data is in the pool, and no pool disk was given"
)

// Slots reads a slot's wanted blocks into their places, and returns those that it has found.
type Slots func(want slot.Info, into *[slot.PieceBytes]byte) (good slot.Mask)

var pieceBuffers = sync.Pool{New: func() any { return new([slot.PieceBytes]byte) }}

// Contents reads a regular file that is not inline.
type Contents struct {
	view   *View
	pool   Slots // nil without pool disks
	inode  *layout.Inode
	inPool *fsimage.Pieces
	// unseen counts the blocks that the inode has, and that no piece has had so far.
	unseen uint64
}

// Contents prepares one pass over a file. pool is nil if there are no pool disks.
func (v *View) Contents(ctx context.Context, in *layout.Inode, pool Slots) *Contents {
	return &Contents{view: v, pool: pool, inode: in, inPool: v.Pieces(ctx), unseen: fsimage.DataBlocks(in)}
}

// Unplaced returns, after the pass, how many of the file's blocks were neither read nor listed as lost. They seem to be
// holes. That happens if the inode is newer than the readable log, or if the chunk map is damaged.
func (c *Contents) Unplaced() uint64 { return c.unseen }

// Pieces yields the pieces in order. Blocks may lie beyond the file's size, as after fallocate.
func (c *Contents) Pieces() iter.Seq[Piece] {
	return func(yield func(Piece) bool) {
		buffer := pieceBuffers.Get().(*[slot.PieceBytes]byte)
		defer pieceBuffers.Put(buffer)
		for n := uint64(0); n < layout.DataBlocksMax/slot.PieceBlocks; n++ {
			if n*slot.PieceBytes >= c.inode.Size && c.unseen == 0 {
				return
			}
			p := c.read(n, buffer)
			blocks := p.Good | p.Zeros | p.Lost
			c.unseen -= min(c.unseen, uint64(blocks.Count()))
			if blocks == 0 {
				n = c.skipHoles(n+1) - 1
			} else if !yield(p) {
				return
			}
		}
	}
}

// skipHoles returns the first piece from n on that may have a block.
func (c *Contents) skipHoles(n uint64) uint64 {
	block, err := c.view.blocks.SkipAbsent(c.inode.Ino, n*slot.PieceBlocks)
	page, pageErr := c.view.blocks.SkipAbsent(c.inode.Ino, filemap.Block(n))
	if err != nil || pageErr != nil {
		return math.MaxUint64 // Unplaced reports the rest
	}
	next := block / slot.PieceBlocks
	if filemap.IsPage(page) {
		next = min(next, (page-filemap.Base)*filemap.PerPage)
	}
	return max(n, next)
}

func (c *Contents) read(n uint64, buffer *[slot.PieceBytes]byte) Piece {
	p := Piece{Number: n, Bytes: buffer}
	owner := slot.Owner{Ino: c.inode.Ino, Piece: n}
	pointer, isIntact := c.pointer(owner)
	if pointer.Mask != slot.Full {
		c.readStored(&p, pointer.Present())
	}
	p.Good &^= pointer.Present()
	switch {
	case !isIntact:
		p.Lost, p.Cause = WithinSize(c.inode.Size, n), causeMap
	case pointer.Mask == 0:
	case c.pool == nil:
		p.Lost, p.Cause = p.Lost|pointer.Mask, causeNoDisks
	default:
		good := c.pool(slot.Info{Ref: pointer.Ref, Owner: owner, Mask: pointer.Mask}, buffer)
		p.Good |= good
		if good != pointer.Mask {
			p.Lost, p.Cause = p.Lost|pointer.Mask&^good, causePool
		}
	}
	p.Zeros = pointer.Zeros
	p.Lost &^= p.Good | p.Zeros
	return p
}

// WithinSize returns the blocks of a piece that begin before the end of a file.
func WithinSize(size, piece uint64) slot.Mask {
	blocks := fsimage.BlocksFor(size)
	return slot.Run(0, int(min(slot.PieceBlocks, blocks-min(blocks, piece*slot.PieceBlocks))))
}

func (c *Contents) pointer(o slot.Owner) (_ filemap.Pointer, isIntact bool) {
	if c.inode.Flags&layout.FlagMapped == 0 {
		return filemap.Pointer{}, true
	}
	p, err := c.inPool.Pointer(o)
	return p, err == nil
}

// readStored reads the blocks that the store has. It first tries only those within the size, which is much cheaper for a
// small file.
func (c *Contents) readStored(p *Piece, pooled slot.Mask) {
	within := WithinSize(c.inode.Size, p.Number).Count()
	c.readBlocks(p, 0, within)
	if seen := p.Good | p.Lost | pooled; uint64(seen.Count()) < c.unseen {
		c.readBlocks(p, within, slot.PieceBlocks)
	}
}

func (c *Contents) readBlocks(p *Piece, from, to int) {
	first := p.Number * slot.PieceBlocks
	span := wal.Span{VDisk: c.inode.Ino, Block: first + uint64(from), Count: uint64(to - from)}
	if span.Count == 0 {
		return
	}
	var present [slot.PieceBlocks / 8]byte
	bad, err := c.view.blocks.Read(span, p.Bytes[from*wal.BlockSize:to*wal.BlockSize], present[:])
	var lost slot.Mask
	for _, b := range bad {
		lost |= 1 << (b.Block - first)
	}
	if err != nil {
		lost = slot.Run(from, to) & WithinSize(c.inode.Size, p.Number)
	} else {
		p.Good |= slot.Mask(binary.LittleEndian.Uint64(present[:])) << from &^ lost
	}
	if lost != 0 {
		p.Lost, p.Cause = p.Lost|lost, causeStore
	}
}
