package mover

import (
	"cmp"
	"slices"
	"time"

	"dfs/internal/space"
	"dfs/pool/slot"
)

// relieve starts to move the partly written pieces that have no room in the store. It begins before writers must wait.
func (m *Mover) relieve(store space.Store) {
	if !store.Pressure() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hurried = time.Now()
	overwrites := space.Overwrites{Store: store}
	for _, blocks := range m.queue.moving {
		overwrites.Leaving += blocks
	}
	for _, p := range m.queue.pieces {
		if p.due {
			overwrites.Leaving += p.blocks()
		} else {
			overwrites.Blocks += p.blocks()
		}
	}
	if excess := overwrites.Excess(); excess > 0 {
		m.queue.scheduleFullest(excess)
		m.startLocked(1)
	}
}

// candidate is a piece that is not due, with its blocks in the store.
type candidate struct {
	slot.Owner
	blocks uint64
}

func (q *queue) fullestFirst() []candidate {
	list := make([]candidate, 0, len(q.pieces))
	for o, p := range q.pieces {
		if !p.due {
			list = append(list, candidate{o, p.blocks()})
		}
	}
	slices.SortFunc(list, func(a, b candidate) int { return cmp.Or(cmp.Compare(b.blocks, a.blocks), a.Compare(b.Owner)) })
	return list
}

// scheduleFullest makes the fewest pieces due that free so many blocks.
func (q *queue) scheduleFullest(blocks uint64) {
	for _, c := range q.fullestFirst() {
		if blocks == 0 {
			return
		}
		q.schedule(c.Owner)
		blocks -= min(blocks, c.blocks)
	}
}

// forgetEmptiest leaves a quarter of the pieces that are not due to the leader, so that fuller ones can be tracked.
func (q *queue) forgetEmptiest() {
	list := q.fullestFirst()
	for _, c := range list[len(list)*3/4:] {
		delete(q.pieces, c.Owner)
	}
}
