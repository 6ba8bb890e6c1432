package poolleader

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/space"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/placement"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// settleWait bounds the work for a request to settle. It is below a client's timeout for one attempt.
const settleWait = 3 * time.Second

// Space implements poolpb.PoolServer.
func (s poolService) Space(ctx context.Context, in *poolpb.SpaceRequest) (*poolpb.SpaceResponse, error) {
	t, err := s.settled(ctx, lateAfter)
	if err != nil {
		return nil, err
	}
	if in.GetSettle() {
		t.settle(ctx)
	}
	return t.clusterSpace(), nil
}

// settle frees what no snapshot holds. Freed room starts moves, which count as held in the store until the next
// measurement. So it measures again if records have arrived meanwhile.
func (t *term) settle(ctx context.Context) {
	const measurementsMax = 4
	ctx, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	t.releaseOrphansIfFull(ctx)
	if t.clusterSpace().Freeing > 0 {
		t.awaitCollector(ctx)
	}
	charged := func() (blocks uint64) {
		t.Replica.View(func(s *blockstore.State, _ uint64) { blocks = s.Charged() })
		return blocks
	}
	for range measurementsMax {
		before := charged()
		if t.Replica.SettleHeld(ctx) != nil || charged() == before { // an estimate that stays is never too low
			return
		}
	}
}

// clusterSpace reads the store and the pool at one index, so that a move counts in exactly one of them.
func (t *term) clusterSpace() (out *poolpb.SpaceResponse) {
	held, stopped := t.collector.Status()
	t.Replica.View(func(s *blockstore.State, _ uint64) {
		t.mu.Lock()
		defer t.mu.Unlock()
		tab, store := s.Pool(), s.Space()
		out = t.reports.space(tab)
		out.StoreCapacity, out.StoreUsed = store.CapacityBlocks, store.UsedBlocks
		if t.Standbys != nil {
			out.Shared = t.Standbys.SharedBlocks(store.CapacityBlocks, out.Available)
		}
		out.Revived = tab.Revived
		if stopped == "" && !tab.Recovered {
			out.Freeing = minus(tab.DroppedBlocks, held)
		}
		if out.Freeing > 0 && len(s.Views()) == 0 {
			out.Released = out.Freeing
		}
	})
	return out
}

// vacant returns the slots that the working disks can take beyond the granted ones.
func vacant(tab *table.Table, disks conditions) (slots uint64, writable bool) {
	return slotsIn(tab, disks, healing.Condition.ForNewData)
}

// slotsIn returns the slots that fit into the given blocks of each disk that takes new data.
func slotsIn(tab *table.Table, disks conditions, blocks func(healing.Condition) uint64) (slots uint64, writable bool) {
	var rooms []placement.Disk
	for _, d := range tab.Disks {
		if takesData(tab, d, disks) {
			rooms = append(rooms, placement.Disk{Domain: tab.DomainOf(d), Free: blocks(disks[d.ID])})
		}
	}
	domains := countWorkingDomains(tab, disks)
	if domains < table.CopiesMin {
		return 0, false
	}
	return healing.SchemeOf(tab.Settings).On(domains).Slots(rooms), true
}

func takesData(tab *table.Table, d table.Disk, disks conditions) bool {
	return disks[d.ID].Working && tab.Uses(d)
}

// countWorkingDomains counts the failure domains that take new data.
func countWorkingDomains(tab *table.Table, disks conditions) int {
	return countDomains(tab, func(d table.Disk) bool { return takesData(tab, d, disks) })
}

// countDomains counts the failure domains that have a matching disk.
func countDomains(tab *table.Table, matches func(table.Disk) bool) int {
	domains := map[string]bool{}
	for _, d := range tab.Disks {
		if matches(d) {
			domains[tab.DomainOf(d)] = true
		}
	}
	return len(domains)
}

// space counts granted slots as available, if their disks can take them.
func (r *reportSet) space(tab *table.Table) *poolpb.SpaceResponse {
	if !enabled(tab) {
		return &poolpb.SpaceResponse{}
	}
	disks := r.conditions(tab)
	slots, writable := vacant(tab, disks)
	out := &poolpb.SpaceResponse{Enabled: true, Writable: writable, Used: tab.LiveBlocks + tab.DroppedBlocks + tab.Zeros}
	if !writable {
		return out
	}
	overbooked := func(c table.Copy) bool { return disks[c.Disk].Overbooked }
	for _, s := range grantedSegments(tab) {
		if !slices.ContainsFunc(s.Copies, overbooked) {
			slots += uint64(s.Granted.Count())
		}
	}
	out.Available, out.Promised, out.Owed = space.KeepForZeros(slots*slot.PieceBlocks, tab.Zeros)
	return out
}
