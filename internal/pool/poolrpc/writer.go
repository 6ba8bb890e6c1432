package poolrpc

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/internal/wire/poolpb"
)

// failedFor is how long a writer asks for grants without a disk that has failed a Put. It is short, because a small
// pool takes no writes without that disk.
const failedFor = 10 * time.Second

type writer struct {
	*Client
	id     uint64
	token  [16]byte
	pipes  *pipes
	failed suspects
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
		g.Copies = append(g.Copies, locationOf(at))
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
	chain := w.chain(g.Copies)
	q := request{typ: framePut, disk: chain[0].Disk, segment: g.Segment, patience: putPatience, index: g.Index, slots: len(slots)}
	to := route{chain[0].Address}
	for _, at := range chain[1:] {
		q.chain = append(q.chain, at.Disk)
		to = append(to, at.Address)
	}
	err := w.put(ctx, to, q, slots)
	switch {
	case err == nil, errors.Is(err, errors.KindStale): // the grant has ended, which is no disk's fault
	case ctx.Err() != nil:
		return interrupted(ctx, err)
	case w.failed.add(blame(q.disk, err).Disk, failedFor):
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

// put sends the slots again if they were lost behind another Put. A copy accepts the same bytes twice.
func (w *writer) put(ctx context.Context, to route, q request, slots []slot.Data) error {
	produce := func(send sendFunc) error {
		for _, d := range slots {
			if err := send(encodeData(d)); err != nil {
				return err
			}
		}
		return nil
	}
	for {
		put, err := w.pipes.send(ctx, to, q, produce)
		if err == nil {
			err = put.verdict(ctx)
		}
		if err != errResend {
			return err
		}
	}
}

func checkPut(g pool.Grant, slots []slot.Data) error {
	if len(g.Copies) < table.CopiesMin || len(g.Copies) > table.CopiesMax || len(slots) > g.Count {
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
