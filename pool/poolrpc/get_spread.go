package poolrpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/pool/slot"
)

const (
	// firstFlightBlocks fit into the ten packets that TCP sends at once on a new or idle connection.
	firstFlightBlocks = 3
	// A spread read is late if it takes more than lateRoundTrips, in which one connection would have done as well.
	// After lateReadsMax of those in a row, no read is spread for spreadPause.
	lateRoundTrips, lateReadsMax, spreadPause = 4, 3, time.Minute
)

// getSpread is get for a far client's lone read of one slot. It divides the read among the idle connections, because
// of TCP's slow start: 64 KiB take three round trips on one connection, and one round trip on six.
func (c *Client) getSpread(ctx context.Context, b *batch) error {
	whole := b.reads[0].Data
	if whole.Mask.Count() <= firstFlightBlocks || c.spreading.isPaused() {
		return c.get(ctx, b)
	}
	width, conns := c.connectFor(c.guessSources(ctx, b.segment))
	parts := divide(whole, width, conns)
	if len(parts) == 1 {
		return c.get(ctx, b)
	}
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	for i, d := range parts {
		part := &batch{client: c, segment: b.segment, patience: b.patience, opt: b.opt, reads: []*read{{Data: d}}, part: i}
		group.Go(func() error { return c.get(ctx, part) })
	}
	err := group.Wait()
	c.spreading.note(time.Since(began) > lateRoundTrips*c.peers.way.RoundTrip())
	return err
}

// connectFor returns the width of the layout that a read will use, and how many reads of it need no dial now. It opens
// the connections that later reads would lack.
func (c *Client) connectFor(sources []source) (width, reads int) {
	layouts := c.layoutsOf(sources, c.rotation)
	if len(layouts) == 0 {
		return 1, 0
	}
	l := layouts[0]
	usable := l.sources[:l.trusted]
	if data := slices.DeleteFunc(slices.Clone(usable), source.isParity); len(data) >= l.width {
		usable = data
	}
	disksAt := map[*peer]int{}
	for _, from := range usable {
		disksAt[c.peers.at(from.Address)]++
	}
	idle := keptConns // for each disk
	for p, disks := range disksAt {
		idle = min(idle, c.peers.idleConns(p)/disks)
		c.peers.openAhead(c.ctx, p, keptConns)
	}
	return l.width, idle * (len(usable) / l.width)
}

func (s source) isParity() bool { return s.Shard.IsParity() }

// divide cuts a read into at most partsMax parts, and at least one. It makes no part smaller than a first flight from
// each shard, except the last.
func divide(d slot.Data, width, partsMax int) (parts []slot.Data) {
	flights := width * max(partsMax, 1)
	partBlocks := width * max(firstFlightBlocks, (len(d.Blocks)+flights-1)/flights)
	for blocks := range slices.Chunk(d.Blocks, partBlocks) {
		parts = append(parts, slot.Data{Ref: d.Ref, Owner: d.Owner, Blocks: blocks})
	}
	for rank, block := range d.Mask.All() {
		parts[rank/partBlocks].Mask |= 1 << block
	}
	return parts
}

// spreading pauses spread reads while the link's rate or the disks limit them. Their bursts would then only overflow a
// queue, and their parts only add operations on the disks.
type spreading struct {
	mu          sync.Mutex
	lateReads   int // in a row
	pausedUntil time.Time
}

func (s *spreading) isPaused() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.pausedUntil)
}

func (s *spreading) note(late bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !late {
		s.lateReads = 0
		return
	}
	s.lateReads++
	if s.lateReads >= lateReadsMax {
		s.pausedUntil = time.Now().Add(spreadPause)
	}
}
