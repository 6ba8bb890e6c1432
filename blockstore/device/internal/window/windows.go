package window

import (
	"fmt"
	"math/bits"

	"dfs/blockstore/device/internal/geom"
)

// Class is a size of window. Each class has files of its own.
// Class returns the window's class.
type Class uint8

const (
	Small Class = iota // 16 blocks: chunk 0 of every vdisk
	Large              // 256 blocks: every other chunk
	classes
)

// ClassOf returns the class for a chunk number.
func ClassOf(chunk uint64) Class {
	if chunk == 0 {
		return Small
	}
	return Large
}

// Blocks returns the number of slots in a window.
func (c Class) Blocks() uint64 {
	if c == Small {
		return geom.SmallBlocks
	}
	return geom.LargeBlocks
}

func (c Class) String() string {
	if c == Small {
		return "small"
	}
	return "large"
}

// ID names a window: the class in bit 63, the number below it.
type ID uint64

const (
	None         = ^ID(0)  // no window
	NumberMax    = 1 << 40 // windows of one class: 1 EiB of large ones
	fileBytesMax = 1 << 40 // of one data file: well below ext4's 16 TiB
	growBytes    = 1 << 30 // a data file's size is raised in steps of this
)

// MakeID names window n of class c.
func MakeID(c Class, n uint64) ID { return ID(uint64(c)<<63 | n) }

// Class returns the window's class.
func (w ID) Class() Class { return Class(w >> 63) }

// Number returns the window's number within its class.
func (w ID) Number() uint64 { return uint64(w) &^ (1 << 63) }

// place is where a window lies: file number, and byte offsets in the data and the checksum file.
type place struct {
	file      int
	data, sum int64
}

func (w ID) place() place {
	size := w.Class().Blocks() * blockSize
	perFile := uint64(fileBytesMax) / size
	n := w.Number() % perFile
	return place{
		file: int(w.Number() / perFile),
		data: int64(n * size),
		sum:  int64(n * w.Class().Blocks() * SumSize),
	}
}

// bitmap is the set of windows in use of one class, and which is the next to
// give out: always the lowest free one, so that files stay dense.
type bitmap struct {
	words []uint64
	hint  int // no word before it has a free bit
}

// take marks and returns the lowest free number.
func (b *bitmap) take() uint64 {
	for ; b.hint < len(b.words); b.hint++ {
		if w := b.words[b.hint]; w != ^uint64(0) {
			n := bits.TrailingZeros64(^w)
			b.words[b.hint] |= 1 << n
			return uint64(b.hint)*64 + uint64(n)
		}
	}
	b.words = append(b.words, 1)
	return uint64(b.hint) * 64
}

// mark takes number n; false if it is taken.
func (b *bitmap) mark(n uint64) bool {
	for uint64(len(b.words)) <= n/64 {
		b.words = append(b.words, 0)
	}
	if b.words[n/64]&(1<<(n%64)) != 0 {
		return false
	}
	b.words[n/64] |= 1 << (n % 64)
	return true
}

func (b *bitmap) has(n uint64) bool {
	return n/64 < uint64(len(b.words)) && b.words[n/64]&(1<<(n%64)) != 0
}

// release gives number n back.
func (b *bitmap) release(n uint64) {
	if !b.has(n) {
		panic(fmt.Sprintf("device: window %d given back twice", n))
	}
	b.words[n/64] &^= 1 << (n % 64)
	b.hint = min(b.hint, int(n/64))
}

// freeRuns calls f for each run [lo, hi) of free numbers below end.
func (b *bitmap) freeRuns(end uint64, f func(lo, hi uint64) error) error {
	for n := uint64(0); n < end; {
		if b.has(n) {
			if n%64 == 0 && b.words[n/64] == ^uint64(0) {
				n += 64
			} else {
				n++
			}
			continue
		}
		lo := n
		for n < end && !b.has(n) {
			if n/64 >= uint64(len(b.words)) {
				n = end
			} else if n%64 == 0 && b.words[n/64] == 0 {
				n = min(n+64, end)
			} else {
				n++
			}
		}
		if err := f(lo, n); err != nil {
			return err
		}
	}
	return nil
}
