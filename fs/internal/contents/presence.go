package contents

import (
	"context"
	"encoding/binary"
	"math/bits"
	"sync"

	"dfs/internal/base/errors"
)

// presence is what is known of which data blocks are present in the store or in the pool, so
// that a record can carry its exact AllocDelta.
//
// Invariant: a chunk in the map tells the present blocks as of the last committed
// operation. A chunk that is not in it, and begins at or after absentFrom, has none. Any other is asked of
// the store, whose answer is right because no pending record touches that chunk: chunks are forgotten
// only once the inode is durable.
type presence struct {
	mu         sync.Mutex
	chunks     map[uint64]*presenceChunk
	absentFrom uint64 // in blocks
}

// presenceChunkBlocks is the number of blocks of a chunk (128 MiB of a file).
const presenceChunkBlocks = 1 << 15

// presenceChunk has a bit for each block. It ends after the last word that ever had a bit set, so a small file costs one word.
type presenceChunk []uint64

func (c *presenceChunk) word(i uint64) uint64 {
	if i >= uint64(len(*c)) {
		return 0
	}
	return (*c)[i]
}

// grow makes room for the bits below to.
func (c *presenceChunk) grow(to uint64) {
	if missing := int(to+63)/64 - len(*c); missing > 0 {
		*c = append(*c, make([]uint64, missing)...)
	}
}

const unknownFrom = ^uint64(0)

// reset forgets everything, except that no block from absentFrom on is present.
func (p *presence) reset(absentFrom uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.chunks, p.absentFrom = nil, absentFrom
}

// chunkLocked returns chunk i, or nil if it is not known.
func (p *presence) chunkLocked(i uint64) *presenceChunk {
	if c := p.chunks[i]; c != nil || i*presenceChunkBlocks < p.absentFrom {
		return c
	}
	return p.addLocked(i, new(presenceChunk))
}

func (p *presence) addLocked(i uint64, c *presenceChunk) *presenceChunk {
	if p.chunks == nil {
		p.chunks = map[uint64]*presenceChunk{}
	}
	if old := p.chunks[i]; old != nil {
		return old
	}
	p.chunks[i] = c
	return c
}

// presenceOf returns chunk i, asking the store if need be.
func (f *File) presenceOf(ctx context.Context, i uint64) (*presenceChunk, error) {
	f.pres.mu.Lock()
	c := f.pres.chunkLocked(i)
	f.pres.mu.Unlock()
	if c != nil {
		return c, nil
	}
	bitmap, err := f.askPresence(ctx, i*presenceChunkBlocks, (i+1)*presenceChunkBlocks)
	if err != nil {
		return nil, err
	}
	if len(bitmap) < presenceChunkBlocks/8 {
		return nil, errors.New(errors.KindIO, "the store answered a short presence bitmap of inode %d", f.ino)
	}
	c = new(presenceChunk)
	for j := range uint64(presenceChunkBlocks / 64) {
		if w := binary.LittleEndian.Uint64(bitmap[j*8:]); w != 0 {
			c.grow((j + 1) * 64)
			(*c)[j] = w
		}
	}
	f.pres.mu.Lock()
	defer f.pres.mu.Unlock()
	return f.pres.addLocked(i, c), nil
}

// SkipHoles returns the first block of [block, end) that may be present, or end. It keeps nothing that it learns from
// the store, so its cost does not depend on the size of a hole.
func (f *File) SkipHoles(ctx context.Context, block, end uint64) (uint64, error) {
	for block < end {
		i := block / presenceChunkBlocks
		if c := f.pres.chunkIfKnown(i); c != nil {
			base := i * presenceChunkBlocks
			if b := c.next(block-base, presenceChunkBlocks, true); b < presenceChunkBlocks {
				return min(base+b, end), nil
			}
			block = base + presenceChunkBlocks
			continue
		}
		known := f.pres.nextKnown(i, end)
		if f.pres.knownAbsent(block) {
			block = known
			continue
		}
		next, err := f.askNext(ctx, block)
		if err != nil {
			return 0, err
		}
		if next < known {
			return next, nil
		}
		block = known
	}
	return end, nil
}

// present counts the present blocks of [first, end). Their chunks are known afterwards.
func (f *File) present(ctx context.Context, first, end uint64) (total uint64, err error) {
	for first < end {
		c, err := f.presenceOf(ctx, first/presenceChunkBlocks)
		if err != nil {
			return 0, err
		}
		base := first - first%presenceChunkBlocks
		total += c.count(first-base, end-base)
		first = base + presenceChunkBlocks
	}
	return total, nil
}

// find returns the first block of [first, end) with the given presence, or end. The chunks up to that block are known
// afterwards.
func (f *File) find(ctx context.Context, first, end uint64, present bool) (uint64, error) {
	for first < end {
		c, err := f.presenceOf(ctx, first/presenceChunkBlocks)
		if err != nil {
			return 0, err
		}
		base := first - first%presenceChunkBlocks
		stop := min(end-base, presenceChunkBlocks)
		if first = base + c.next(first-base, stop, present); first < base+stop {
			return first, nil
		}
	}
	return end, nil
}

func (c *presenceChunk) count(from, to uint64) uint64 {
	total := uint64(0)
	c.words(from, to, func(w *uint64, mask uint64) { total += uint64(bits.OnesCount64(*w & mask)) })
	return total
}

func (c *presenceChunk) set(from, to uint64, v bool) {
	if v {
		c.grow(to)
	}
	c.words(from, to, func(w *uint64, mask uint64) {
		if v {
			*w |= mask
		} else {
			*w &^= mask
		}
	})
}

func (c *presenceChunk) words(from, to uint64, f func(w *uint64, mask uint64)) {
	for to = min(to, 64*uint64(len(*c))); from < to; {
		w := from / 64
		end := min(to, (w+1)*64)
		mask := ^uint64(0) << (from % 64)
		if end%64 != 0 {
			mask &= 1<<(end%64) - 1
		}
		f(&(*c)[w], mask)
		from = end
	}
}

// next is the first bit at or after from, below to, that is v; to if none.
func (c *presenceChunk) next(from, to uint64, v bool) uint64 {
	for from < to {
		w := c.word(from / 64)
		if !v {
			w = ^w
		}
		if w &= ^uint64(0) << (from % 64); w != 0 {
			return min(to, from/64*64+uint64(bits.TrailingZeros64(w)))
		}
		from = (from/64 + 1) * 64
	}
	return to
}

// mark notes a committed change of [first, end), whose chunks are known.
func (p *presence) mark(first, end uint64, v bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for first < end {
		base := first - first%presenceChunkBlocks
		if c := p.chunkLocked(first / presenceChunkBlocks); c != nil {
			c.set(first-base, min(end-base, presenceChunkBlocks), v)
		}
		first = base + presenceChunkBlocks
	}
}

// trimmedFrom notes that no block at or after first is present any more.
func (p *presence) trimmedFrom(first uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range p.chunks {
		if first <= i*presenceChunkBlocks {
			delete(p.chunks, i)
		} else if from := first; from < (i+1)*presenceChunkBlocks {
			c.set(from-i*presenceChunkBlocks, presenceChunkBlocks, false)
		}
	}
	p.absentFrom = min(p.absentFrom, first)
}

// presenceKeep is how many chunks of one inode are kept while it is in use (64 GiB of a file).
const presenceKeep = 512

// LimitMemory drops the bitmaps of a durable inode, locked exclusive by the caller, if they are many.
func (f *File) LimitMemory() {
	p := &f.pres
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.chunks) > presenceKeep {
		p.chunks, p.absentFrom = nil, unknownFrom
	}
}

// knownAbsent reports whether a block is known to be absent, asking nobody.
func (p *presence) knownAbsent(block uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := block / presenceChunkBlocks
	if c := p.chunks[i]; c != nil {
		b := block % presenceChunkBlocks
		return c.word(b/64)>>(b%64)&1 == 0
	}
	return i*presenceChunkBlocks >= p.absentFrom
}

// Holes counts the absent blocks of the bytes [off, end).
func (f *File) Holes(ctx context.Context, off, end uint64) (uint64, error) {
	present, err := f.countPresent(ctx, off/blockSize, BlocksFor(end))
	return BlocksFor(end) - off/blockSize - present, err
}

// countPresent counts the present blocks of [first, end) without keeping what it learns.
func (f *File) countPresent(ctx context.Context, first, end uint64) (total uint64, err error) {
	for first < end {
		i := first / presenceChunkBlocks
		stop := min(end, (i+1)*presenceChunkBlocks)
		if c := f.pres.chunkIfKnown(i); c != nil {
			total += c.count(first-i*presenceChunkBlocks, stop-i*presenceChunkBlocks)
			first = stop
			continue
		}
		if f.pres.knownAbsent(first) { // and all behind it that are in no chunk
			first = f.pres.nextKnown(i, end)
			continue
		}
		stop = min(f.pres.nextKnown(i, end), first+1<<20)
		bitmap, err := f.askPresence(ctx, first, stop)
		if err != nil {
			return 0, err
		}
		there := uint64(0)
		for _, b := range bitmap {
			there += uint64(bits.OnesCount8(b))
		}
		total += there
		if first = stop; there == 0 {
			if first, err = f.SkipHoles(ctx, first, end); err != nil {
				return 0, err
			}
		}
	}
	return total, nil
}

func (p *presence) chunkIfKnown(i uint64) *presenceChunk {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.chunks[i]
}

// nextKnown is the first block after chunk i that is in a known chunk or at absentFrom, at most end.
func (p *presence) nextKnown(i, end uint64) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := end
	for j := range p.chunks {
		if j > i {
			next = min(next, j*presenceChunkBlocks)
		}
	}
	if a := p.absentFrom; a != unknownFrom && a > i*presenceChunkBlocks {
		next = min(next, (a+presenceChunkBlocks-1)/presenceChunkBlocks*presenceChunkBlocks)
	}
	return next
}
