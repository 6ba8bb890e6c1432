package device

import (
	"crypto/sha256"
	"math"
	"math/bits"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/internal/pagemem"
	"dfs/wal"
)

// BadBlock is blockstore's.
type BadBlock = blockstore.BadBlock

// PresenceMax is the greatest Count of a Presence call.
const PresenceMax = 1 << 20

func checkSpan(s wal.Span, countMax uint64, present []byte) error {
	if !spanValid(s) || s.Count > countMax {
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

func (r viewReader) check() error { return r.d.snapshots.Load().check(r.view) }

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
	lo, hi := chunkSpan(span)
	for n, done := lo, 0; n <= hi; n++ {
		p := pieceIn(span, n)
		b, err := r.readPiece(p, dst[done*blockSize:(done+p.hi-p.lo)*blockSize], present, done)
		if err != nil {
			return nil, err
		}
		bad = append(bad, b...)
		done += p.hi - p.lo
	}
	return bad, nil
}

// Peek is blockstore.Device's.
func (d *Device) Peek(a wal.Addr, dst []byte) (present bool, err error) {
	return d.At(blockstore.Live).Peek(a, dst)
}

func (r viewReader) Peek(a wal.Addr, dst []byte) (present bool, err error) {
	d := r.d
	if len(dst) != blockSize {
		return false, errors.New(errors.KindInvalid, "device: a look at a block with %d bytes", len(dst))
	}
	if err := d.enter(); err != nil {
		return false, err
	}
	defer d.leave()
	v := view{p: pieceAt(a), data: dst}
	err = v.read(d, r.view)
	return err == nil && v.sums[0] != sumAbsent && !v.failed[0], err
}

// readPiece reads p into dst and sets its bits in present from bit `from` on.
func (r viewReader) readPiece(p piece, dst, present []byte, from int) ([]BadBlock, error) {
	v := view{p: p, data: dst}
	err := v.read(r.d, r.view)
	if err == nil {
		err = v.snapshots.check(r.view)
	}
	if err != nil {
		return nil, err
	}
	for i := range v.sums[:p.hi-p.lo] {
		if v.sums[i] != sumAbsent {
			present[(from+i)/8] |= 1 << ((from + i) % 8)
		}
	}
	return v.check(), nil
}

// view is a piece as it was at one moment: what its checksums said while its data was read.
type view struct {
	p      piece
	data   []byte // of the piece
	medium bool   // read from the disk itself

	stack      entry
	layers     int // the read saw the layers below this one
	snapshots  *snapshotSet
	prefetched []extent            // still to be read
	sums       [largeBlocks]uint32 // entry i is slot p.lo+i
	failed     [largeBlocks]bool   // the disk could not read it
}

// read fills v under the chunk's lock. What is absent becomes zeros. The result is valid only if v.snapshots has at.
func (v *view) read(d *Device, at blockstore.View) error {
	c, err := d.lockShared(v.p.id)
	if err != nil {
		return err
	}
	defer d.unlockShared(c)
	return v.readLayers(d, c, 0, c.entry.seenBy(at))
}

// check compares the data with the checksums.
func (v *view) check() (bad []BadBlock) {
	block := chunkFirst(v.p.id.Chunk) + uint64(v.p.lo)
	for i := range v.p.hi - v.p.lo {
		if v.sums[i] == sumAbsent {
			continue
		}
		f := unfit
		if !v.failed[i] {
			f = compareSum(v.sums[i], blockSum(v.p.id.VDisk, block+uint64(i), v.data[i*blockSize:(i+1)*blockSize]))
		}
		if f != fits {
			birth := v.stack.layer(v.stack.provider(v.layers, v.p.lo+i)).birth
			bad = append(bad, BadBlock{
				Addr:      wal.Addr{VDisk: v.p.id.VDisk, Block: block + uint64(i)},
				LastIndex: v.stack.last, Suspect: f == fitsInPart, Sum: v.sums[i],
				View: v.snapshots.oldestSeeing(birth), Layer: birth,
			})
		}
	}
	return bad
}

// Fits tells whether data is what a damaged block held when its checksum was made: that is as good a judgement as the check of a read. Of a
// block that was changed in part after it had rotted, the sum that it ought to have is known while the device is open (suspects.go).
func (d *Device) Fits(bad BadBlock, data []byte) bool {
	if len(data) != blockSize {
		return false
	}
	sum := blockSum(bad.VDisk, bad.Block, data)
	if bad.Suspect || bad.Sum == sumLost {
		id := chunkOf(bad.VDisk, bad.Block)
		return d.suspects.fingerprint(layerID{id, bad.Layer}, int(bad.Block-chunkFirst(id.Chunk))).matches(data, sum)
	}
	return sum == bad.Sum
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
	there, err := r.d.listVisible(r.view, chunkOf(vdisk, block), blockstore.ChunkID{VDisk: vdisk, Chunk: chunkMax}, 1)
	if err != nil {
		return 0, err
	}
	if len(there) == 0 {
		return math.MaxUint64, r.check()
	}
	return max(block, chunkFirst(there[0].id.Chunk)), r.check()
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
	d := r.d
	defer d.leave()
	clear(present)
	if span.Count == 0 {
		return nil
	}
	lo, hi := chunkSpan(span)
	there, err := d.list(blockstore.ChunkID{VDisk: span.VDisk, Chunk: lo}, blockstore.ChunkID{VDisk: span.VDisk, Chunk: hi}, int(hi-lo+1))
	if err != nil {
		return err
	}
	for _, l := range there {
		p := pieceIn(span, l.id.Chunk)
		c, err := d.lockShared(l.id)
		if err != nil {
			return err
		}
		slots := c.entry.visible(c.entry.seenBy(r.view)).and(slotRange(p.lo, p.hi))
		d.unlockShared(c)
		for slot := range slots.all {
			i := chunkFirst(l.id.Chunk) + uint64(slot) - span.Block
			present[i/8] |= 1 << (i % 8)
		}
	}
	return r.check()
}

// ReadChunk returns a chunk's content, checked. Bad blocks are left out of it and listed. A chunk that
// is not there has no present block and LastIndex 0.
func (d *Device) ReadChunk(id blockstore.ChunkID) (blockstore.ChunkData, []BadBlock, error) {
	if err := d.enterComplete(); err != nil {
		return blockstore.ChunkData{}, nil, err
	}
	defer d.leave()
	if id.Chunk > chunkMax {
		return blockstore.ChunkData{}, nil, errors.New(errors.KindInvalid, "device: there is no chunk %d", id.Chunk)
	}
	n := chunkBlocks(id.Chunk)
	v := view{p: piece{id: id, hi: n}, data: pagemem.Make(n * blockSize)}
	if err := v.read(d, blockstore.Live); err != nil {
		return blockstore.ChunkData{}, nil, err
	}
	c, bad := v.pack()
	if len(c.Data) == 0 && len(bad) == 0 {
		c.LastIndex = 0 // only snapshots may have the chunk
	}
	return c, bad, nil
}

// pack checks the view of a whole chunk, and moves its good blocks to the front of its data.
func (v *view) pack() (blockstore.ChunkData, []BadBlock) {
	id, n, buf := v.p.id, v.p.hi, v.data
	bad := v.check()
	c := blockstore.ChunkData{Present: make([]byte, (n+7)/8)}
	c.ChunkID, c.LastIndex = id, v.stack.last
	keep, skip := 0, bad
	for i := range n {
		if len(skip) > 0 && skip[0].Block == chunkFirst(id.Chunk)+uint64(i) {
			skip = skip[1:]
			continue
		}
		if v.sums[i] == sumAbsent {
			continue
		}
		c.Present[i/8] |= 1 << (i % 8)
		if keep != i {
			copy(buf[keep*blockSize:], buf[i*blockSize:(i+1)*blockSize])
		}
		keep++
	}
	c.Data = buf[:keep*blockSize]
	return c, bad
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

func hasBit(b []byte, i int) bool { return b[i/8]&(1<<(i%8)) != 0 }

// countBits counts the bits set in b.
func countBits(b []byte) int {
	n := 0
	for _, x := range b {
		n += bits.OnesCount8(x)
	}
	return n
}
