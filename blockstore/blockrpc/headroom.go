package blockrpc

import (
	"context"
	"sync"

	"dfs/blockstore"
	"dfs/internal/wire/blockpb"
)

// headroomMessage returns nil for blockstore.Unlimited.
func headroomMessage(st *blockstore.State) *blockpb.Headroom {
	h := st.Headroom()
	if h == blockstore.Unlimited {
		return nil
	}
	return &blockpb.Headroom{WindowBlocks: h.Window, FreeBlocks: h.Free}
}

// settleBefore makes the space of snapshots exact if the estimate would refuse a reservation of n blocks.
func (b *blockServer) settleBefore(ctx context.Context, n uint64) {
	var sp blockstore.Space
	var held uint64
	b.s.opts.Replica.View(func(st *blockstore.State, _ uint64) { sp, held = st.Space(), st.Held() })
	if taken := sp.UsedBlocks + sp.ReservedBlocks + n; taken > sp.CapacityBlocks && taken-held <= sp.CapacityBlocks {
		b.settle(ctx)
	}
}

// recall frees the reservations that sessions do not use. After a failure they stay reserved.
func (b *blockServer) recall(ctx context.Context) {
	if sessions := b.s.opts.Sessions; sessions != nil {
		if err := sessions.Recall(ctx); err != nil {
			b.s.opts.Log.Debug("cannot recall reservations", "err", err)
		}
	}
}

func (b *blockServer) freeAbsentBefore(ctx context.Context, asking blockstore.Session, n uint64) {
	var refusal error
	b.s.opts.Replica.View(func(st *blockstore.State, _ uint64) { refusal = st.Authenticate(asking) })
	if absent := b.s.opts.Absent; absent != nil && refusal == nil {
		absent.BeforeReserve(ctx, uint64(asking.Writer), n)
	}
}

func (b *blockServer) freeAbsentAfterRecall(ctx context.Context) {
	if absent := b.s.opts.Absent; absent != nil {
		absent.AfterRecall(ctx)
	}
}

// settle makes the space of snapshots exact. After a failure the estimate stays, which is never too low.
func (b *blockServer) settle(ctx context.Context) {
	if err := b.s.opts.Replica.SettleHeld(ctx); err != nil {
		b.s.opts.Log.Debug("cannot measure the space of snapshots", "err", err)
	}
}

// headroomReport holds the newest headroom that a Client has received.
type headroomReport struct {
	mu      sync.Mutex
	message *blockpb.Headroom // nil: unlimited
	acks    uint64            // the number of reports that came with acknowledgements
}

// acknowledged records the headroom of acknowledgements. It must precede their done functions.
func (h *headroomReport) acknowledged(m *blockpb.Headroom) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.message = m
	h.acks++
}

// expect returns the function that records the reply to a request that is sent now. The reply is ignored if an
// acknowledgement has arrived meanwhile, because the reply may not count that record.
func (h *headroomReport) expect() func(*blockpb.Headroom) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.acks
	return func(m *blockpb.Headroom) {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.acks == before {
			h.message = m
		}
	}
}

// learnHeadroom gets a new session's first headroom. If that fails, the first acknowledgement brings it.
func (c *Client) learnHeadroom() {
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.AttemptTimeout)
	defer cancel()
	_, _ = c.Space(ctx)
}

// Headroom implements blockstore.Store. It is unlimited until the leader's first report.
func (c *Client) Headroom() blockstore.Headroom {
	c.headroom.mu.Lock()
	defer c.headroom.mu.Unlock()
	if m := c.headroom.message; m != nil {
		return blockstore.Headroom{Window: m.WindowBlocks, Free: m.FreeBlocks}
	}
	return blockstore.Unlimited
}

// SettleHeadroom implements blockstore.Store.
func (c *Client) SettleHeadroom(ctx context.Context) error {
	_, err := c.space(ctx, true)
	return err
}
