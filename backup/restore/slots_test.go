package restore

import (
	"context"
	"testing"

	"dfs/pool"
	"dfs/pool/slot"
	"dfs/wal"
)

// smallGrants is a pool whose grants have two slots.
type smallGrants struct {
	pool.Client
	duringPut func(pool.Grant) error
}

func (*smallGrants) GrantPromised(_ context.Context, number uint64, _ int) (pool.Grant, error) {
	return pool.Grant{Number: number, Segment: slot.SegmentID(number), Count: 2}, nil
}

func (p *smallGrants) Put(_ context.Context, g pool.Grant, _ []slot.Data) error {
	return p.duringPut(g)
}

type discardingLog struct{ wal.Log }

func (discardingLog) Commit(*wal.Op) (wal.Gen, error)      { return 0, nil }
func (discardingLog) Flush(context.Context, wal.Gen) error { return nil }

func TestRecalledSlotsAreNotAdopted(t *testing.T) {
	client := new(smallGrants)
	w := newSlotWriter(client, discardingLog{})
	client.duringPut = func(g pool.Grant) error {
		if g.Number == 1 {
			return w.recall()
		}
		return nil
	}
	adopts := func(p *piece) (adopted bool) {
		if p.hasSlot() {
			w.adopt(p, func() { adopted = true })
		}
		return adopted
	}
	pieces := []*piece{{}, {}, {}, {}}
	w.put(t.Context(), pieces)
	if adopts(pieces[0]) {
		t.Error("adopted a slot that was recalled during its Put")
	}
	if !adopts(pieces[2]) {
		t.Error("the piece after the recall got no slot")
	}
	if err := w.recall(); err != nil {
		t.Fatal(err)
	}
	if adopts(pieces[3]) {
		t.Error("adopted a slot that was recalled after its Put")
	}
}
