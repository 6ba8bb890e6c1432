package contents

import (
	"context"
	"slices"
	"sync"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/pool/table"
	"dfs/wal"
)

// Changes collects what one operation does to the blocks of its inodes. The zero value is empty.
type Changes struct {
	blocks []overlayBlock
	runs   []run
	trims  []wal.Span
	zeros  []wal.Span
	moved  []wal.Span // trims of blocks that stay valid in the cache
	events table.Events
	marks  []mark
	refs   []*blockcache.Frame
	bufs   []*[blockSize]byte
}

// overlayBlock is the operation's view of one block.
type overlayBlock struct {
	addr   wal.Addr
	old    []byte // content before, nil if not known
	absent bool   // known to be absent before
	data   []byte // content now; nil: unchanged
	freed  bool   // if data is set too, it is zeros, and the cache keeps them
	meta   bool

	repointed Pieces // of a map page
}

// run is whole blocks that go straight from the caller's buffer.
type run struct {
	addr wal.Addr
	data []byte
}

// mark is a change of the blocks [first, end), with their presence afterwards.
type mark struct {
	f              *File
	first, end     uint64
	present, zeros bool
	toEnd          bool // end is ignored
}

// zeroBlock is never written.
var zeroBlock [blockSize]byte

var bufPool = sync.Pool{New: func() any { return new([blockSize]byte) }}

// Scratch returns a block of unspecified content, which is valid until Reset.
func (c *Changes) Scratch() []byte {
	b := bufPool.Get().(*[blockSize]byte)
	c.bufs = append(c.bufs, b)
	return b[:]
}

// Reset releases what the operation holds, whether or not it was committed.
func (c *Changes) Reset(cache *blockcache.Cache) {
	if len(c.refs) > 0 {
		cache.Unref(c.refs...)
	}
	for _, b := range c.bufs {
		bufPool.Put(b)
	}
	c.blocks, c.runs, c.marks = emptied(c.blocks), emptied(c.runs), emptied(c.marks)
	c.trims, c.zeros, c.refs, c.bufs = c.trims[:0], c.zeros[:0], emptied(c.refs), emptied(c.bufs)
	c.moved, c.events = c.moved[:0], c.events[:0]
}

func emptied[T any](s []T) []T { return slices.Delete(s, 0, len(s)) }

// Assemble adds the changes to a record, which is valid until Reset.
func (c *Changes) Assemble(op *wal.Op) {
	op.Trims, op.Zeros = append(op.Trims, c.trims...), append(op.Zeros, c.zeros...)
	op.Trims = append(op.Trims, c.moved...)
	op.Sections.Append(wal.SectionPool, c.events)
	for _, r := range c.runs {
		for data := range slices.Chunk(r.data, blockSize) {
			op.Ranges = append(op.Ranges, wal.Range{Addr: r.addr, Data: data})
			r.addr.Block++
		}
	}
	for _, b := range c.blocks {
		switch {
		case b.freed:
			op.Trims = append(op.Trims, wal.Span{VDisk: b.addr.VDisk, Block: b.addr.Block, Count: 1})
		case b.data == nil:
		case b.absent || b.old != nil:
			op.Ranges = append(op.Ranges, layout.DiffRanges(b.addr, b.old, b.data)...)
		default:
			op.Ranges = append(op.Ranges, wal.Range{Addr: b.addr, Data: b.data})
		}
	}
}

// StoreDelta is how many more blocks of the store an inode's vdisk takes after a change. old is nil for a new inode.
func StoreDelta(old, in *layout.Inode) int64 {
	if old == nil {
		return int64(in.Blocks - in.Pooled)
	}
	return int64(in.Blocks-in.Pooled) - int64(old.Blocks-old.Pooled)
}

// Apply shows the changes to readers, after the log has accepted the record as part of gen.
func (c *Changes) Apply(cache *blockcache.Cache, gen wal.Gen) {
	for _, spans := range [...][]wal.Span{c.trims, c.zeros} {
		for _, s := range spans {
			cache.Drop(s.VDisk, s.Block, s.Block+s.Count)
		}
	}
	for _, r := range c.runs {
		cache.PutRun(r.addr, r.data, gen)
	}
	for _, b := range c.blocks {
		if b.freed && b.data == nil {
			cache.Drop(b.addr.VDisk, b.addr.Block, b.addr.Block+1)
		} else if b.data != nil {
			cache.Put(b.addr, b.data, gen, b.meta)
		}
	}
	for _, m := range c.marks {
		if m.zeros {
			m.f.zeroGen.Store(uint64(gen))
		}
		if m.toEnd {
			m.f.moves.invalidate(m.first, layout.DataBlocksMax)
			m.f.pres.trimmedFrom(m.first)
		} else {
			m.f.moves.invalidate(m.first, m.end)
			m.f.pres.mark(m.first, m.end, m.present)
		}
	}
}

// Metadata opens the blocks of f's directory entries, link target and extended attributes.
func (c *Changes) Metadata(ctx context.Context, f *File) layout.Blocks {
	return &vdisk{ctx, c, f, true}
}

// vdisk is an inode's vdisk as layout.Blocks, through the overlay.
type vdisk struct {
	ctx  context.Context
	c    *Changes
	f    *File
	meta bool
}

// lookup returns nil for a block that the operation has not used.
func (v *vdisk) lookup(block uint64) *overlayBlock {
	for i := range v.c.blocks {
		if b := &v.c.blocks[i]; b.addr == layout.DataAddr(v.f.ino, block) {
			return b
		}
	}
	return nil
}

// entry is lookup that adds a missing block.
func (v *vdisk) entry(block uint64) *overlayBlock {
	if b := v.lookup(block); b != nil {
		return b
	}
	v.c.blocks = append(v.c.blocks, overlayBlock{addr: layout.DataAddr(v.f.ino, block), meta: v.meta})
	return &v.c.blocks[len(v.c.blocks)-1]
}

// Get returns a block as the operation sees it.
func (v *vdisk) Get(block uint64) ([]byte, error) {
	b := v.lookup(block)
	switch {
	case b == nil:
		frame, err := v.f.frame(v.ctx, block, v.meta)
		if err != nil {
			return nil, err
		}
		v.c.refs = append(v.c.refs, frame)
		if err := v.f.verifyFrame(frame, block); err != nil {
			return nil, err
		}
		b = v.entry(block)
		b.old = frame.Data()
	case b.data != nil:
		return b.data, nil
	case b.freed || b.absent:
		return zeroBlock[:], nil
	}
	return b.old, nil
}

// Put replaces a block.
func (v *vdisk) Put(block uint64, data []byte) {
	b := v.entry(block)
	b.data, b.freed = data, false
}

// Free makes a block absent.
func (v *vdisk) Free(block uint64) {
	b := v.entry(block)
	b.data, b.freed = nil, true
}
