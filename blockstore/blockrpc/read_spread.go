package blockrpc

import (
	"slices"
	"time"

	"dfs/internal/net/cluster"
	"dfs/wal"
)

const (
	// bulkReadBlocks is the size from which a read is limited by links and disks, not by the round trip.
	bulkReadBlocks = 32
	// slowBytesPerSecond is the least speed at which a working replica is expected to deliver bulk reads.
	slowBytesPerSecond = 5e6
)

// route is where a read goes first. The zero route leads to the nearest replica.
type route struct {
	first  string
	blocks int
}

// beginRead routes a bulk read to the replica with the fewest of this client's blocks outstanding, so each replica
// serves as much as it can. A replica on this machine gets every read. endRead must follow.
func (c *caller) beginRead(blocks int, minIndex uint64) route {
	if blocks < bulkReadBlocks {
		return route{}
	}
	usable := slices.DeleteFunc(c.cluster.ByNearness(), func(t cluster.Target) bool {
		return t.Failing || c.rd.lags(t.Address, minIndex)
	})
	if len(usable) == 0 || usable[0].SameHost {
		return route{}
	}
	h := &c.rd
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.outstanding == nil {
		h.outstanding = map[string]int{}
	}
	best := slices.MinFunc(usable, func(a, b cluster.Target) int { return h.outstanding[a.Address] - h.outstanding[b.Address] })
	h.outstanding[best.Address] += blocks
	return route{best.Address, blocks}
}

func (c *caller) endRead(r route) {
	if r.first == "" {
		return
	}
	c.rd.mu.Lock()
	defer c.rd.mu.Unlock()
	if c.rd.outstanding[r.first] -= r.blocks; c.rd.outstanding[r.first] == 0 {
		delete(c.rd.outstanding, r.first)
	}
}

// order moves the route's replica to the front.
func (r route) order(near []cluster.Target) []cluster.Target {
	if i := slices.IndexFunc(near, func(t cluster.Target) bool { return t.Address == r.first }); i > 0 {
		near[0], near[i] = near[i], near[0]
	}
	return near
}

// transferTime is how long the outstanding bulk reads may occupy the link. Asking a second replica sooner would only
// fetch the same blocks twice. The caller holds h.mu.
func (h *readHistory) transferTime() (d time.Duration) {
	for _, blocks := range h.outstanding {
		d += time.Duration(blocks) * wal.BlockSize * time.Second / slowBytesPerSecond
	}
	return d
}
