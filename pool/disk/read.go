package disk

import (
	"context"
	stderrors "errors"
	"math/bits"
	"os"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

const (
	gapBlocksMax  = 16      // between a head and the wanted blocks, which one read still covers
	folioBytesMax = 2 << 20 // the page cache evicts only whole folios
)

// buffer is a slot in memory.
type buffer struct {
	slot.Image
	disk *Disk
}

func (d *Disk) newBuffer() *buffer {
	if s, ok := d.buffers.Get().(*buffer); ok {
		return s
	}
	return d.bufferAt(make([]byte, ImageBytes))
}

func (d *Disk) bufferAt(image []byte) *buffer { return &buffer{slot.Image{Buffer: image}, d} }

func (s *buffer) release() { s.disk.buffers.Put(s) }

// Read reads a slot's head from a whole copy, and verifies those wanted blocks that the slot has. It fails with
// KindNotExist for an absent slot, and with KindCorrupt for a damaged or unreadable one. image is as for Write.
func (d *Disk) Read(ctx context.Context, ref slot.Ref, want slot.Mask, image []byte, wait Waiting) (slot.Head, error) {
	s, part := d.bufferAt(image), ref.Segment.Whole()
	if err := d.withFile(ctx, part, wait, func(f File) error { return s.read(f, part, ref.Slot, want) }); err != nil {
		return slot.Head{}, err
	}
	return s.Head, nil
}

// Prefetch starts reading slots with few seeks. The disk does not read ahead by itself, because a reader asks other
// copies for the slots that follow.
func (d *Disk) Prefetch(ctx context.Context, part slot.Part, slots slot.Set, wait Waiting) {
	_ = d.withFile(ctx, part, wait, func(f File) error { // Read reports any error
		prefetch(f, part.Shard, slots)
		return nil
	})
}

func prefetch(f File, shard slot.Shard, slots slot.Set) {
	for from, to := range runs(slots) {
		f.Prefetch(slotOffset(shard, from), int64(to-from)*imageBytes(shard))
	}
}

// withFile calls use without the copy's lock.
func (d *Disk) withFile(ctx context.Context, part slot.Part, wait Waiting, use func(File) error) error {
	return d.runAs(ctx, wait, func() error {
		c := d.acquire(part)
		defer d.release(c, false)
		f, err := c.fileForReading()
		if err != nil {
			return err
		}
		return use(f)
	})
}

// fileForReading takes the copy's lock only to open the file.
func (c *copyFile) fileForReading() (File, error) {
	if f := c.file(); f != nil {
		return f, nil
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	err := c.openFile()
	return c.file(), err
}

// read fills s with the head and the wanted rows of slot n. After an error, Head is the slot's head if that is intact,
// and zero otherwise.
func (s *buffer) read(f File, part slot.Part, n int, want slot.Mask) (err error) {
	s.Head = slot.Head{}
	want &= part.Shard.Rows(slot.Full)
	if err := s.fetch(f, slotOffset(part.Shard, n), want); err != nil {
		return err
	}
	if s.Head, err = decodeHead(part, n, s.Buffer); err != nil {
		return err
	}
	if bad := s.Check(want&s.Rows(), s.Row); bad != 0 {
		return errors.New(errors.KindCorrupt, "block %d of slot %v is damaged", bits.TrailingZeros64(uint64(bad)), s.Ref)
	}
	return nil
}

// fetch reads the head and the wanted rows of the slot at an offset. One read covers both, unless the gap between them
// is long, or longer than the rows. The head is often in the page cache, and then the gap would be read for nothing.
func (s *buffer) fetch(f File, off int64, want slot.Mask) error {
	first, end := 1+bits.TrailingZeros64(uint64(want)), 1+bits.Len64(uint64(want))
	if gap := first - 1; want == 0 || gap <= min(gapBlocksMax, end-first) {
		return s.fetchBlocks(f, off, 0, end)
	}
	f.Prefetch(off+int64(first*slot.BlockSize), int64((end-first)*slot.BlockSize)) // beside the head
	if err := s.fetchBlocks(f, off, 0, 1); err != nil {
		return err
	}
	return s.fetchBlocks(f, off, first, end)
}

// fetchBlocks reads the blocks [from, to) of the image. The head is block 0.
func (s *buffer) fetchBlocks(f File, off int64, from, to int) error {
	from, to = from*slot.BlockSize, to*slot.BlockSize
	return s.disk.checkRead(f.ReadAt(s.Buffer[from:to], off+int64(from)))
}

// checkRead counts an error of a read.
func (d *Disk) checkRead(err error) error {
	if err == nil {
		return nil
	}
	if stderrors.Is(err, os.ErrClosed) {
		return errors.New(errors.KindNotExist, "the copy was discarded")
	}
	d.mu.Lock()
	d.readErrors++
	d.nextProbe = time.Time{}
	tooMany := d.readErrors >= readErrorsMax
	d.mu.Unlock()
	if tooMany {
		_ = d.fail(err)
	}
	return errors.New(errors.KindCorrupt, "%w", err)
}

// evict makes the next read of the slots reach the disk.
func (c *copyFile) evict(slots slot.Set) {
	for from, to := range runs(slots) {
		start := c.offset(from) &^ (folioBytesMax - 1)
		c.file().Evict(start, (c.offset(to)-start+folioBytesMax-1)&^(folioBytesMax-1))
	}
}

// Verify reads a few slots from the disk itself. It returns those that are damaged or absent, and the bytes that were
// intact. The copy no longer holds the damaged slots, so Write replaces them. Read still serves their good blocks.
func (d *Disk) Verify(ctx context.Context, part slot.Part, slots slot.Set) (slot.Set, int, error) {
	var bad slot.Set
	var bytes int
	err := d.withContents(ctx, part, func(c *copyFile) error {
		before := c.held
		bytes = c.verify(slots)
		if c.held != before {
			c.writeSummary()
		}
		bad = slots.Minus(c.held).Minus(c.punched)
		return nil
	})
	if err != nil {
		return "", 0, err
	}
	return bad, bytes, nil
}

// verify marks those held slots as damaged that cannot be read, and returns the bytes of the others. It needs lock.
func (c *copyFile) verify(slots slot.Set) (bytes int) {
	s, held := c.disk.newBuffer(), slots.Intersect(c.held)
	defer s.release()
	c.evict(held)
	prefetch(c.file(), c.part.Shard, held)
	for n := range held.All() {
		if s.read(c.file(), c.part, n, slot.Full) == nil {
			bytes += s.Rows().Count() * slot.BlockSize
			continue
		}
		c.markDamaged(n)
	}
	return bytes
}

// markDamaged lets a write replace a held slot. It needs lock.
func (c *copyFile) markDamaged(n int) {
	c.setState(slot.SetOf(n), stateUnknown)
	c.damaged = c.damaged.Union(slot.SetOf(n))
}
