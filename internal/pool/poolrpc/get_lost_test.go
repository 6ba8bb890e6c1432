package poolrpc

import (
	"context"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
)

// Of two data shards and their parity, some are forgotten. The node of the first one that is left is down.
func TestAReadWaitsOnlyForADiskThatCanHelp(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int // the shards that are left
		blocks   slot.Mask
		want     errors.Kind
	}{
		"a block of a forgotten shard":      {from: 0, to: 1, blocks: 0b10, want: errors.KindCorrupt},
		"a row of which parity is left":     {from: 2, to: 3, blocks: 0b11, want: errors.KindCorrupt},
		"a block of the silent shard":       {from: 0, to: 1, blocks: 0b01, want: errors.KindTimeout},
		"a row that its return would yield": {from: 1, to: 3, blocks: 0b11, want: errors.KindTimeout},
		"a block that may be a whole row":   {from: 2, to: 3, blocks: 0b01, want: errors.KindTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				nodes := w.newLayout(2, 1)
				w.store(pieces(0, 1, slot.Full))
				w.setDown(nodes, 1<<c.from)
				w.locked(func() { w.copies = w.copies[c.from:c.to] })
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				wantKind(t, readBack(ctx, w.client("client"), pieces(0, 1, c.blocks)), c.want)
			})
		})
	}
}
