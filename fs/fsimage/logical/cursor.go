package logical

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// cursor walks the store's own changes between two views.
type cursor struct {
	reader   blockstore.SnapshotReader
	from, to blockstore.View
	after    *blockstore.ChunkID
	wanted   func(wal.Span) bool // selects chunks; nil selects all
	rest     []blockstore.Change
	done     bool
}

// peek returns the next change, or nil at the end.
func (c *cursor) peek(ctx context.Context) (*blockstore.Change, error) {
	for len(c.rest) == 0 {
		if c.done {
			return nil, nil
		}
		if err := flow.Bounded(ctx, func(ctx context.Context) (err error) {
			c.rest, c.after, err = c.reader.Changes(ctx, c.from, c.to, c.after)
			return err
		}); err != nil {
			return nil, err
		}
		c.done = c.after == nil
		if c.wanted != nil {
			c.rest = slices.DeleteFunc(slices.Clone(c.rest), func(x blockstore.Change) bool { return !c.wanted(x.Span()) })
		}
	}
	return &c.rest[0], nil
}

// each calls f for the remaining changes, or only for those before a chunk.
func (c *cursor) each(ctx context.Context, before *blockstore.ChunkID, f func(blockstore.Change) error) error {
	for {
		next, err := c.peek(ctx)
		if next == nil || before != nil && next.Compare(*before) >= 0 {
			return err
		}
		c.rest = c.rest[1:]
		if err := f(*next); err != nil {
			return err
		}
	}
}

// HasBit reads a bitmap, LSB first. Bits past its end are clear.
func HasBit(bitmap []byte, i uint64) bool {
	return i/8 < uint64(len(bitmap)) && bitmap[i/8]>>(i%8)&1 != 0
}

// CountBits counts the set bits among count bits from first on.
func CountBits(bitmap []byte, first, count uint64) (set uint64) {
	for i := first; i < first+count; i++ {
		if HasBit(bitmap, i) {
			set++
		}
	}
	return set
}
