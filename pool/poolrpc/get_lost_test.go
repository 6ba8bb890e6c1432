package poolrpc

import (
	"context"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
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

// Two of three shards are silent. They return before the leader hears of it.
func TestOnlyALongOutageEndsAReadEarly(t *testing.T) {
	for name, c := range map[string]struct {
		first, second uint64 // seconds down, by the leader's count
		limit         time.Duration
		want          errors.Kind
	}{
		"both are dead":              {first: 61, second: 61, limit: time.Minute, want: errors.KindIO},
		"one reboots":                {first: 61, second: 10, limit: time.Minute, want: errors.KindTimeout},
		"only the reader is cut off": {limit: time.Minute, want: errors.KindTimeout},
		"the reader has no limit":    {first: 61, second: 61, want: errors.KindTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				nodes := w.newLayout(2, 1)
				data, client := w.store(pieces(0, 1, slot.Full)), w.client("client")
				w.setDown(nodes, 0b11)
				w.locked(func() { w.downSeconds = map[slot.DiskID]uint64{nodes[0].Disk: c.first, nodes[1].Disk: c.second} })
				limited := pool.GetOptions{OutageLimit: c.limit}
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				wantKind(t, readBackWith(ctx, client, data, limited), c.want)
				nodes[0].setDead(false)
				nodes[1].setDead(false)
				must(t, readBackWith(t.Context(), client, data, limited))
			})
		})
	}
}
