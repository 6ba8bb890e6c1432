package compare

import (
	"context"
	stderrors "errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/blockpb"
)

const (
	// sightingsMin is how often copies must differ at one log index.
	sightingsMin = 2
	// steadyRounds is how often copies at different indexes must come back unchanged to be a difference. Each round
	// begins at the highest index of the one before. So every copy of the second round was read at an index at which the
	// other replicas had the copies that they have reported. Two rounds would not do: a replica may lack a chunk before
	// its creation, and again after its removal.
	steadyRounds = 3
	// roundPause precedes each further round.
	roundPause = 300 * time.Millisecond
)

// round is the members' replies to one request.
type round struct {
	copies  map[Chunk][]Copy
	damaged map[Chunk]bool // a member has no hash, which must not count as absent
	index   uint64         // no member had applied more
	end     *Chunk         // a member has sent nothing beyond it; nil if all have sent everything
}

// doubt is a chunk whose copies were not equal.
type doubt struct {
	copies    []Copy
	sightings int // rounds in which they differed at one index
	steady    int // consecutive rounds with these copies
}

func (d *doubt) observe(copies []Copy) {
	if !slices.Equal(copies, d.copies) {
		d.steady = 0
	}
	d.copies = copies
	d.steady++
	if sameIndex(copies) {
		d.sightings++
	}
}

// page adds one page to the result.
func (c *Comparer) page(ctx context.Context, after *Chunk, limit uint32) (next *Chunk, _ error) {
	request := &blockpb.ChunkHashesRequest{MinApplied: c.stateIndex, Limit: limit}
	if after != nil {
		request.After = toWire(*after)
	}
	first, err := c.ask(ctx, request)
	if err != nil {
		return nil, err
	}
	doubts := map[Chunk]*doubt{}
	for id := range first.copies {
		if first.end == nil || order(id, *first.end) <= 0 {
			doubts[id] = new(doubt)
		}
	}
	c.Chunks += len(doubts)
	known := len(c.Differences)
	c.judge(doubts, first)
	err = c.settle(ctx, doubts, first.index)
	c.Unsettled += len(doubts)
	slices.SortFunc(c.Differences[known:], func(a, b Difference) int { return order(a.Chunk, b.Chunk) })
	return first.end, err
}

// judge removes the doubts that a round decides.
func (c *Comparer) judge(doubts map[Chunk]*doubt, r round) {
	for id, d := range doubts {
		d.observe(r.copies[id])
		switch {
		case r.damaged[id]:
			c.Unsettled++
			delete(doubts, id)
		case sameHash(d.copies):
			if sameIndex(d.copies) {
				delete(doubts, id)
			}
		case d.sightings >= sightingsMin, d.steady >= steadyRounds:
			c.Differences = append(c.Differences, Difference{Chunk: id, Copies: d.copies})
			delete(doubts, id)
		}
	}
}

// settle asks again until no doubt or no patience is left. index is that of the first round.
func (c *Comparer) settle(ctx context.Context, doubts map[Chunk]*doubt, index uint64) error {
	deadline := time.Now().Add(c.Patience)
	defer func() { c.Patience = time.Until(deadline) }()
	for rounds := 1; len(doubts) > 0; rounds++ {
		if rounds >= steadyRounds {
			if !time.Now().Before(deadline) {
				return nil
			}
			if c.Waiting != nil {
				c.Waiting(UnsettledError(len(doubts)))
			}
			if err := retry.Sleep(ctx, roundPause); err != nil {
				return err
			}
		}
		request := &blockpb.ChunkHashesRequest{MinApplied: index}
		if len(doubts) <= blockpb.NamedChunksMax { // else the page is the whole store
			for _, id := range slices.SortedFunc(maps.Keys(doubts), order) {
				request.Only = append(request.Only, toWire(id))
			}
		}
		r, err := c.ask(ctx, request)
		if errors.Is(err, errors.KindNotReached) { // a member lags
			continue
		} else if err != nil {
			return err
		}
		c.judge(doubts, r)
		index = max(index, r.index)
	}
	return nil
}

// UnsettledError says that some chunks could not be compared yet.
func UnsettledError(chunks int) error {
	return errors.New(errors.KindNotReached, "%d chunks are at different log entries on different replicas", chunks)
}

func toWire(id Chunk) *blockpb.ChunkID { return &blockpb.ChunkID{Vdisk: id.VDisk, Chunk: id.Chunk} }

func (c *Comparer) ask(ctx context.Context, request *blockpb.ChunkHashesRequest) (round, error) {
	r := round{copies: map[Chunk][]Copy{}, damaged: map[Chunk]bool{}}
	request.SkipDamaged = c.SkipDamaged
	var mu sync.Mutex
	err := c.each(func(i int, m Member) error {
		stream, err := blockpb.NewAdminClient(m.Conn).ChunkHashes(ctx, request)
		if err != nil {
			return err
		}
		for {
			reply, err := stream.Recv()
			if stderrors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			mu.Lock()
			r.add(reply, i, len(c.Members))
			mu.Unlock()
		}
	})
	return r, err
}

func (r *round) add(reply *blockpb.ChunkHashesResponse, member, members int) {
	r.index = max(r.index, reply.GetIndex())
	for _, h := range reply.GetChunks() {
		id := Chunk{VDisk: h.GetVdisk(), Chunk: h.GetChunk()}
		if r.copies[id] == nil {
			r.copies[id] = make([]Copy, members)
		}
		r.copies[id][member] = Copy{Index: h.GetLastIndex(), Hash: string(h.GetHash())}
	}
	for _, skipped := range reply.GetDamaged() {
		id := Chunk{VDisk: skipped.GetVdisk(), Chunk: skipped.GetChunk()}
		r.damaged[id] = true
		r.copies[id] = make([]Copy, members)
	}
	if at := reply.GetStoppedAt(); at != nil {
		if end := (Chunk{VDisk: at.GetVdisk(), Chunk: at.GetChunk()}); r.end == nil || order(end, *r.end) < 0 {
			r.end = &end
		}
	}
}
