package device

import (
	"crypto/sha256"
	"math"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// BadBlock is blockstore's.
type BadBlock = blockstore.BadBlock

// PresenceMax is the greatest Count of a Presence call.
const PresenceMax = 1 << 20

func checkSpan(s wal.Span, countMax uint64, present []byte) error {
	if !geom.SpanValid(s) || s.Count > countMax {
		return errors.New(errors.KindInvalid, "device: cannot read %d blocks from %d on", s.Count, s.Block)
	}
	if uint64(len(present)) < (s.Count+7)/8 {
		return errors.New(errors.KindInvalid, "device: %d bytes cannot tell the presence of %d blocks", len(present), s.Count)
	}
	return nil
}

// viewReader reads one view. A read checks that the view exists before it begins, and again after it has seen the map:
// until then a deletion may have freed the view's blocks.
type viewReader struct {
	d    *Device
	view blockstore.View
}

// At is blockstore.ViewDevice's.
func (d *Device) At(v blockstore.View) blockstore.ViewReader { return viewReader{d, v} }

func (r viewReader) check() error { return r.d.chunks.Snapshots().Check(r.view) }

func (r viewReader) enter() error {
	if err := r.d.enterComplete(); err != nil {
		return err
	}
	err := r.check()
	if err != nil {
		r.d.leave()
	}
	return err
}

// Read reads span into dst (its bytes exactly) and checks every block; absent ones are zeros. present gets a bit for
// each block, LSB first. Each chunk is read as of one index; blocks that do not fit are in
// bad, in order, and their bytes in dst undefined.
func (d *Device) Read(span wal.Span, dst, present []byte) (bad []BadBlock, err error) {
	return viewReader{d, blockstore.Live}.Read(span, dst, present)
}

func (r viewReader) Read(span wal.Span, dst, present []byte) (bad []BadBlock, err error) {
	if err := checkSpan(span, uint64(len(dst)/blockSize), present); err != nil {
		return nil, err
	}
	if uint64(len(dst)) != span.Count*blockSize {
		return nil, errors.New(errors.KindInvalid, "device: a read of %d blocks into %d bytes", span.Count, len(dst))
	}
	if err := r.enter(); err != nil {
		return nil, err
	}
	defer r.d.leave()
	clear(present)
	if span.Count == 0 {
		return nil, nil
	}
	lo, hi := geom.ChunkSpan(span)
	for n, done := lo, 0; n <= hi; n++ {
		p := geom.PieceIn(span, n)
		b, err := r.d.chunks.ReadPiece(r.view, p, dst[done*blockSize:(done+p.Hi-p.Lo)*blockSize], present, done)
		if err != nil {
			return nil, err
		}
		bad = append(bad, b...)
		done += p.Hi - p.Lo
	}
	return bad, nil
}

// Peek is blockstore.Device's.
func (d *Device) Peek(a wal.Addr, dst []byte) (present bool, err error) {
	return d.At(blockstore.Live).Peek(a, dst)
}

func (r viewReader) Peek(a wal.Addr, dst []byte) (present bool, err error) {
	if len(dst) != blockSize {
		return false, errors.New(errors.KindInvalid, "device: a look at a block with %d bytes", len(dst))
	}
	if err := r.d.enter(); err != nil {
		return false, err
	}
	defer r.d.leave()
	return r.d.chunks.Peek(r.view, a, dst)
}

// SkipAbsent returns the first block at or after block that may be present: no block before it is, from block on. MaxUint64
// if there is none.
func (d *Device) SkipAbsent(vdisk, block uint64) (uint64, error) {
	return d.At(blockstore.Live).SkipAbsent(vdisk, block)
}

func (r viewReader) SkipAbsent(vdisk, block uint64) (uint64, error) {
	if err := r.enter(); err != nil {
		return 0, err
	}
	defer r.d.leave()
	there, err := r.d.chunks.ListVisible(r.view, geom.ChunkOf(vdisk, block), geom.ChunkOf(vdisk, math.MaxUint64), 1)
	if err != nil {
		return 0, err
	}
	if len(there) == 0 {
		return math.MaxUint64, r.check()
	}
	return max(block, geom.ChunkFirst(there[0].ID.Chunk)), r.check()
}

// Presence sets a bit of present for each block of span (at most PresenceMax) that is present, LSB first.
func (d *Device) Presence(span wal.Span, present []byte) error {
	return d.At(blockstore.Live).Presence(span, present)
}

func (r viewReader) Presence(span wal.Span, present []byte) error {
	if err := checkSpan(span, PresenceMax, present); err != nil {
		return err
	}
	if err := r.enter(); err != nil {
		return err
	}
	defer r.d.leave()
	clear(present)
	if span.Count == 0 {
		return nil
	}
	return r.d.chunks.Presence(r.view, span, present)
}

// ReadChunk returns a chunk's content, checked. Bad blocks are left out of it and listed. A chunk that
// is not there has no present block and LastIndex 0.
func (d *Device) ReadChunk(id blockstore.ChunkID) (blockstore.ChunkData, []BadBlock, error) {
	if err := d.enterComplete(); err != nil {
		return blockstore.ChunkData{}, nil, err
	}
	defer d.leave()
	if id.Chunk > geom.ChunkMax {
		return blockstore.ChunkData{}, nil, errors.New(errors.KindInvalid, "device: there is no chunk %d", id.Chunk)
	}
	return d.chunks.ReadChunk(id)
}

// ChunkHash returns a hash of a chunk's presence and data, the same on every replica whose chunk
// has the same content, and the chunk's last index. KindCorrupt if a block of it is bad.
func (d *Device) ChunkHash(id blockstore.ChunkID) (hash [32]byte, last uint64, err error) {
	c, bad, err := d.ReadChunk(id)
	if err != nil {
		return hash, 0, err
	}
	if len(bad) > 0 {
		return hash, 0, errors.New(errors.KindCorrupt, "block %d of vdisk %d is damaged here: let the scrubber repair it first", bad[0].Block, bad[0].VDisk)
	}
	h := sha256.New()
	h.Write(c.Present)
	h.Write(c.Data)
	h.Sum(hash[:0])
	return hash, c.LastIndex, nil
}

// Prefetch starts the disk's reads of a short span and does not wait for them. It is a hint for a Read that follows.
func (d *Device) Prefetch(span wal.Span) {
	if !geom.SpanValid(span) || span.Count == 0 || span.Count >= window.DirectReadMin/blockSize ||
		d.enterComplete() != nil {
		return
	}
	defer d.leave()
	for n, last := geom.ChunkSpan(span); n <= last; n++ {
		d.chunks.PrefetchPiece(geom.PieceIn(span, n))
	}
}
