// Package reservations fences absent sessions whose reserved blocks another writer needs.
//
// Most refused reservations are no need. A writer asks for whole batches ahead of their use, and for less after each
// refusal. Only when the exact amount is refused does it have the leader recall the unused reservations. It then asks
// once more, and fails with ENOSPC if that is refused too. So a request is a need if the same writer was refused before
// the latest recall.
package reservations

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/space"
	"dfs/internal/vocab/away"
)

// refusalLife is how long a refusal is remembered. It outlasts a recall.
const refusalLife = 15 * time.Second

// Replica is the part of raftstore.Node that a Keeper uses.
type Replica interface {
	View(f func(s *blockstore.State, applied uint64))
}

// Keeper implements away.Reservations. It is safe for concurrent use.
type Keeper struct {
	replica Replica
	locks   away.Fencer
	log     *slog.Logger

	mu       sync.Mutex
	refusals map[uint64]refusal // by writer, if its last request was refused
	recalls  uint64
}

var _ away.Reservations = (*Keeper)(nil)

type refusal struct {
	recalls uint64 // before it
	at      time.Time
}

// New returns a Keeper.
func New(replica Replica, locks away.Fencer, log *slog.Logger) *Keeper {
	return &Keeper{replica: replica, locks: locks, log: log, refusals: map[uint64]refusal{}}
}

// BeforeReserve implements away.Reservations.
func (k *Keeper) BeforeReserve(ctx context.Context, writer, blocks uint64) {
	var sp blockstore.Space
	k.replica.View(func(s *blockstore.State, _ uint64) { sp = s.Space() })
	if sp.CapacityBlocks == 0 || int64(blocks) <= free(sp) {
		k.noteSuccess(writer)
		return
	}
	if followsRecall := k.noteRefusal(writer); followsRecall {
		k.fence(ctx, func(absent []uint64) []uint64 { return k.measure().fewestFor(absent, int64(blocks)) })
	}
}

// AfterRecall implements away.Reservations. While snapshots exist, an overwrite needs free blocks too. Its writer
// reserves nothing and names no amount, so the leader makes room for the largest write. Failing that, it does so for a
// removal, which may use the overdraft.
func (k *Keeper) AfterRecall(ctx context.Context) {
	k.mu.Lock()
	k.recalls++
	k.mu.Unlock()
	k.fence(ctx, func(absent []uint64) []uint64 {
		now := k.measure()
		if !now.hasSnapshots || now.CapacityBlocks == 0 {
			return nil
		}
		most := free(now.Space) + now.reservedBy(absent)
		for _, least := range []int64{0, -int64(space.Overdraft(now.CapacityBlocks))} {
			if most > least {
				return now.fewestFor(absent, min(most, least+space.WriteBlocksMax))
			}
		}
		return nil
	})
}

func (k *Keeper) fence(ctx context.Context, choose func(absent []uint64) []uint64) {
	if _, err := k.locks.FenceAbsent(ctx, away.Need{Of: "reserved space", Choose: choose}); err != nil {
		k.log.Debug("cannot free the reservations of absent sessions", "err", err)
	}
}

func (k *Keeper) noteSuccess(writer uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.refusals, writer)
}

// noteRefusal reports whether a recall lies between the writer's previous refusal and this one.
func (k *Keeper) noteRefusal(writer uint64) (followsRecall bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.refusals, func(_ uint64, r refusal) bool { return time.Since(r.at) > refusalLife })
	previous, wasRefused := k.refusals[writer]
	k.refusals[writer] = refusal{recalls: k.recalls, at: time.Now()}
	return wasRefused && previous.recalls < k.recalls
}

// free returns the blocks that are neither used nor reserved. It is negative in an overdrawn store.
func free(sp blockstore.Space) int64 {
	return int64(sp.CapacityBlocks) - int64(sp.UsedBlocks+sp.ReservedBlocks)
}

// store is the store's space at one moment.
type store struct {
	blockstore.Space
	reserved     map[uint64]int64 // by writer
	hasSnapshots bool
}

func (k *Keeper) measure() (now store) {
	k.replica.View(func(s *blockstore.State, _ uint64) {
		now = store{Space: s.Space(), reserved: map[uint64]int64{}, hasSnapshots: len(s.Views()) > 0}
		for _, w := range s.Writers() {
			now.reserved[uint64(w.ID)] = int64(w.Reserved)
		}
	})
	return now
}

func (s store) reservedBy(writers []uint64) (blocks int64) {
	for _, writer := range writers {
		blocks += s.reserved[writer]
	}
	return blocks
}

// fewestFor returns the absent writers whose fence leaves so many blocks free.
func (s store) fewestFor(absent []uint64, blocks int64) []uint64 {
	most := free(s.Space) + s.reservedBy(absent)
	return away.Fewest(absent, func(staying []uint64) bool { return most-s.reservedBy(staying) >= blocks })
}
