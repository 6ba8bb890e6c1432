package source

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// openCopiesMax bounds the open files.
const openCopiesMax = 256

// Pool is the given pool disks. It is safe for concurrent use, but reads one slot at a time: more would make hard disks
// seek, and the kernel reads ahead on all of them anyway.
type Pool struct {
	disks  []poolDisk
	copies map[slot.SegmentID][]*segmentCopy // in the order in which to read them
	coder  *stripe.Coder
	warnf  func(format string, args ...any)

	mu     sync.Mutex
	open   []*segmentCopy
	images [][]byte // one for each copy of a slot
}

type segmentCopy struct {
	disk.OfflineCopy
	reader *disk.CopyReader // nil while the file is closed
	held   *slot.Set        // nil until Survey needs it
}

func newPool(warnf func(format string, args ...any)) *Pool {
	return &Pool{copies: map[slot.SegmentID][]*segmentCopy{}, coder: stripe.NewCoder(), warnf: warnf}
}

func (p *Pool) add(d poolDisk) {
	p.disks = append(p.disks, d)
	for _, c := range d.Copies {
		copies := append(p.copies[c.Segment], &segmentCopy{OfflineCopy: c})
		slices.SortStableFunc(copies, func(a, b *segmentCopy) int { // data shards come before their parity
			return cmp.Or(a.Shard.Compare(b.Shard), b.ID.Compare(a.ID))
		})
		p.copies[c.Segment] = copies
	}
}

// Close closes the open copies.
func (p *Pool) Close() error {
	for _, c := range p.open {
		_ = c.reader.Close() // it was only read
		c.reader = nil
	}
	p.open = nil
	return nil
}

// openCopy warns of a failure, which would otherwise pass for lost data. The text is the same for all files of a disk.
func (p *Pool) openCopy(c disk.OfflineCopy) (*disk.CopyReader, error) {
	r, err := c.Open()
	if err != nil {
		p.warnf("some files in %s cannot be opened: %v", filepath.Dir(c.Path), errors.Unwrap(err))
	}
	return r, err
}

// summaryOf is empty for a copy that cannot be opened.
func (p *Pool) summaryOf(c disk.OfflineCopy) []slot.Info {
	r, err := p.openCopy(c)
	if err != nil {
		return nil
	}
	defer func() { _ = r.Close() }() // it was only read
	return r.Summary()
}

// Read is a Slots. It reads copies until it has the wanted blocks, and decodes those that no data shard has intact.
func (p *Pool) Read(want slot.Info, into *[slot.PieceBytes]byte) (good slot.Mask) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := assembly{want: want, into: into, coder: p.coder}
	for i, c := range p.copies[want.Segment] {
		if i == len(p.images) {
			p.images = append(p.images, make([]byte, disk.ImageBytes))
		}
		if found, err := p.readRows(c, want, p.images[i]); err == nil {
			a.add(c.Shard, found, p.images[i])
		}
		if a.good == want.Mask {
			break
		}
	}
	return a.good
}

// readRows reads the rows that have a wanted block in any shard, because decoding needs whole rows.
func (p *Pool) readRows(c *segmentCopy, want slot.Info, image []byte) (_ disk.Remains, err error) {
	if c.reader == nil {
		if len(p.open) == openCopiesMax {
			_ = p.Close() // never fails
		}
		if c.reader, err = p.openCopy(c.OfflineCopy); err != nil {
			return disk.Remains{}, err
		}
		p.open = append(p.open, c)
	}
	width := c.Shard.Width()
	return c.reader.ReadRows(want.Slot, slot.ShardOf(width, width).Rows(want.Mask), image)
}

// Survey is a Slots that reads no data, and leaves the buffer alone. It returns the blocks that Read will find if the
// slots in the copies' summaries are intact.
func (p *Pool) Survey(want slot.Info, _ *[slot.PieceBytes]byte) (good slot.Mask) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var holders []slot.Shard
	for _, c := range p.copies[want.Segment] {
		if c.held == nil {
			c.held = new(slotsOf(p.summaryOf(c.OfflineCopy)))
		}
		if c.held.Has(want.Slot) {
			holders = append(holders, c.Shard)
		}
	}
	holders = slices.Compact(holders)
	for _, block := range want.Mask.All() {
		if isWithinReach(block, want.Mask, holders) {
			good |= 1 << block
		}
	}
	return good
}

func slotsOf(summary []slot.Info) slot.Set {
	slots := make([]int, len(summary))
	for i, held := range summary {
		slots[i] = held.Slot
	}
	return slot.SetOf(slots...)
}

// isWithinReach reports whether one of the shards has a block, or enough of them have its row. The blocks outside stored
// count as zeros.
func isWithinReach(block int, stored slot.Mask, shards []slot.Shard) bool {
	for width := 1; width <= slot.WidthMax; width++ {
		if slices.Contains(shards, slot.ShardOf(width, block%width)) {
			return true
		}
		known := 0
		for index := range width + slot.ParityMax {
			isZeros := index < width && !stored.Has(block-block%width+index)
			if isZeros || slices.Contains(shards, slot.ShardOf(width, index)) {
				known++
			}
		}
		if known >= width {
			return true
		}
	}
	return false
}
