package poolrpc

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/base/progress"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// failedFor is how long a writer asks for grants without a disk that has failed a Put. It is short, because a small
// pool takes no writes without that disk.
const failedFor = 10 * time.Second

const (
	turnSlots = 2 * slot.PerRun // that one node cuts into shards
	turns     = 60              // divisible by each number of shards
)

type writer struct {
	*Client
	id     uint64
	token  [16]byte
	pipes  *pipes
	failed suspects
	turn   atomic.Uint32 // chooses the node that cuts the next Put into shards

	diskTime diskTime
	putDisks atomic.Int32 // of the last Put
}

// Writer returns the pool as one session uses it. A Put that a copy has failed returns a *CopyError. To fill a link,
// keep several Puts in progress, because each ends with a sync.
func (c *Client) Writer(id uint64, token [16]byte) pool.Client {
	return &writer{Client: c, id: id, token: token, pipes: newPipes(c.ctx, c.peers)}
}

// Grant implements pool.Client.
func (w *writer) Grant(ctx context.Context, number uint64, slots int) (pool.Grant, error) {
	return w.grant(ctx, &poolpb.GrantRequest{Number: number, Slots: uint32(slots)})
}

// GrantPromised implements pool.Client.
func (w *writer) GrantPromised(ctx context.Context, number uint64, slots int) (pool.Grant, error) {
	return w.grant(ctx, &poolpb.GrantRequest{Number: number, Slots: uint32(slots), Promised: true})
}

func (w *writer) grant(ctx context.Context, q *poolpb.GrantRequest) (pool.Grant, error) {
	q.Writer, q.Token = w.id, w.token[:]
	for _, disk := range w.failed.list() {
		q.FailedDisks = append(q.FailedDisks, uint64(disk))
	}
	reply, err := askLeader(ctx, w.Client, poolpb.PoolClient.Grant, q)
	switch {
	case errors.Is(err, errors.KindBusy):
		return pool.Grant{}, errors.New(errors.KindUnavailable, "%v", err)
	case err != nil:
		return pool.Grant{}, err
	}
	g := pool.Grant{Number: q.Number, Segment: slot.SegmentID(reply.GetSegment()), First: int(reply.GetFirst()),
		Count: int(reply.GetCount()), Index: reply.GetIndex()}
	for _, at := range reply.GetCopies() {
		location := locationOf(at)
		var valid bool
		if location.Shard, valid = slot.ShardFrom(uint64(at.GetShard())); !valid {
			return pool.Grant{}, errors.New(errors.KindTooNew, "cannot write segment %v: upgrade this binary", g.Segment)
		}
		g.Copies = append(g.Copies, location)
	}
	return g, nil
}

// Put implements pool.Client.
func (w *writer) Put(ctx context.Context, g pool.Grant, slots []slot.Data) error {
	if err := checkPut(g, slots); err != nil || len(slots) == 0 {
		return err
	}
	ctx, cancel := w.untilClose(ctx)
	defer cancel()
	var err error
	if order := w.chain(g.Copies); order[0].Shard == slot.Whole {
		err = w.put(ctx, framePut, g, order, slots)
	} else {
		err = w.putStripes(ctx, g, order, slots)
	}
	switch {
	case err == nil, errors.Is(err, errors.KindStale): // the grant has ended, which is no disk's fault
	case ctx.Err() != nil:
		return interrupted(ctx, err)
	case w.failed.add(blame(g.Copies[0].Disk, err).Disk, failedFor):
		w.Log.Warn("a write to the pool failed", "segment", g.Segment, "error", err)
	}
	return err
}

// chain orders the copies. It begins with the nearest one. The leader's comes last, because the last node sends no
// slots, and commits would queue behind those. Chains on the same nodes have one order, so they do not cross.
func (w *writer) chain(copies []pool.Location) []pool.Location {
	leader := w.cluster.KnownLeader()
	return slices.SortedFunc(slices.Values(copies), func(a, b pool.Location) int {
		return cmp.Or(cmp.Compare(w.distance(a), w.distance(b)),
			cmp.Compare(fields.Bit(a.Address == leader), fields.Bit(b.Address == leader)),
			cmp.Compare(a.Node, b.Node))
	})
}

// putStripes sends each few slots to another node, which cuts them into shards. That node sends more than it receives.
// With long turns, writers would meet on one node's link while other links are idle. A far writer stays with one
// node, because each change of the connection would cost it a round trip, and often TCP's slow start.
func (w *writer) putStripes(ctx context.Context, g pool.Grant, copies []pool.Location, slots []slot.Data) error {
	length := turnSlots
	if onOneNode := len(slices.Compact(routeAlong(copies))) == 1; onOneNode {
		length = len(slots) // turns would spare no link, and each costs every disk a sync
	}
	var puts errgroup.Group
	for turn := range slices.Chunk(slots, length) {
		first := w.rotation % len(copies)
		if !progress.IsFar(w.peers.way) || w.peers.losses.up.Load() {
			first = (first + int(w.turn.Add(1)%turns)) % len(copies)
		}
		puts.Go(func() error { return w.put(ctx, frameStripe, g, slices.Concat(copies[first:], copies[:first]), turn) })
	}
	return puts.Wait()
}

// put sends slots to the first of the copies. It sends them again if they were lost behind another Put. A copy accepts
// the same bytes twice.
func (w *writer) put(ctx context.Context, typ frameType, g pool.Grant, order []pool.Location, slots []slot.Data) error {
	q := request{typ: typ, disk: order[0].Disk, segment: g.Segment, shard: order[0].Shard, patience: putPatience,
		index: g.Index, slots: len(slots)}
	for _, at := range order[1:] {
		q.chain = append(q.chain, at.Disk)
	}
	produce := func(send sendFunc) error {
		for _, d := range slots {
			if err := send(encodeData(d)); err != nil {
				return err
			}
		}
		return nil
	}
	for {
		put, err := w.pipes.send(ctx, routeAlong(order), q, produce)
		if err == nil {
			err = put.verdict(ctx)
		}
		if err == nil {
			w.diskTime.note(put.diskTime)
			w.putDisks.Store(int32(len(order)))
			return nil
		}
		if err != errResend {
			return blame(q.disk, err)
		}
	}
}

// PutCost implements pool.Client.
func (w *writer) PutCost() pool.PutCost {
	return pool.PutCost{DiskTime: w.diskTime.get(), Disks: int(w.putDisks.Load())}
}

func checkPut(g pool.Grant, slots []slot.Data) error {
	hasSpare := len(g.Copies) > 0 && len(g.Copies) > g.Copies[0].Shard.Width()
	if !hasSpare || len(g.Copies) > table.CopiesMax || len(slots) > g.Count {
		return errors.New(errors.KindInvalid, "a Put of %d slots to a grant of %d slots and %d copies",
			len(slots), g.Count, len(g.Copies))
	}
	for _, d := range slots {
		if d.Segment != g.Segment || d.Slot < g.First || d.Slot >= g.First+g.Count || d.Mask == 0 {
			return errors.New(errors.KindInvalid, "slot %v is empty, or is not in grant %d", d.Ref, g.Number)
		}
		if err := checkData(d); err != nil {
			return err
		}
	}
	return nil
}
