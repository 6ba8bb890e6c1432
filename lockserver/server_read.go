package lockserver

import (
	"context"
	"time"

	"dfs/blockstore"
)

const (
	// bringWithin is how long grants wait at most for the blocks that are to come with them.
	bringWithin = 20 * time.Millisecond
	// bringMax bounds the FirstReads in one message.
	bringMax = 4
)

// granted is a FirstRead whose lock has been granted.
type granted struct {
	FirstRead
	number, minIndex uint64
}

// wants notes what a client asks for along with locks. Server.mu is held.
func (st *serverStream) wants(reads []FirstRead) {
	if st.r.s.o.Read == nil {
		return
	}
	for _, f := range reads {
		blocks := uint64(0)
		for _, s := range f.Spans {
			blocks += min(s.Count, FirstReadMax+1)
		}
		if blocks > 0 && blocks <= FirstReadMax && len(st.reads) < messageItemsMax {
			st.reads[f.ID] = f.Spans
		}
	}
}

// brings notes that a grant can take along what was asked for with it. Server.mu is held.
func (st *serverStream) brings(g *Grant) {
	if spans, ok := st.reads[g.ID]; ok {
		delete(st.reads, g.ID)
		st.bring = append(st.bring, granted{FirstRead{g.ID, spans}, g.Number, g.MinIndex})
	}
}

// read reads what goes along with grants; what takes too long, as on a disk that hangs, is left out, and then nothing is read until that has ended.
func (st *serverStream) read(ctx context.Context, list []granted) []Brought {
	if len(list) == 0 || !st.reading.CompareAndSwap(false, true) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bringWithin)
	defer cancel()
	done := make(chan []Brought, 1)
	go func() {
		var out []Brought
		for _, g := range list[:min(len(list), bringMax)] {
			if res, index, err := st.r.s.o.Read(ctx, g.Spans, g.minIndex); err == nil {
				out = append(out, Brought{ID: g.ID, Number: g.number, Index: index, Spans: g.Spans, Blocks: res})
			}
		}
		st.reading.Store(false)
		done <- out
	}()
	select {
	case out := <-done:
		return out
	case <-ctx.Done():
		return nil
	}
}

// BlockReader reads blocks of this node's replica, once that has applied minIndex; as blockstore.Replica.ReadLocal.
type BlockReader func(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, uint64, error)
