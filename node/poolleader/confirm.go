package poolleader

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/node/opinion"
	"dfs/node/poolleader/collector"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	// confirmTimeout lets a slow member read a page for each slot of a segment in each snapshot.
	confirmTimeout = 5 * time.Minute
	// announceAfter is how long the leader waits for a confirmation before it assumes that the followers lag.
	announceAfter = 20 * time.Millisecond
)

// FindUse implements poolpb.PoolServer.
func (s poolService) FindUse(ctx context.Context, in *poolpb.FindUseRequest) (*poolpb.FindUseResponse, error) {
	if len(in.Slots) > slot.PerSegment {
		return nil, errors.New(errors.KindInvalid, "one call examines at most %d slots", slot.PerSegment)
	}
	infos := make([]slot.Info, len(in.Slots))
	for i, owned := range in.Slots {
		infos[i] = slot.Info{Segment: slot.SegmentID(in.Segment), Slot: int(owned.Slot),
			Ino: owned.Ino, Piece: owned.Piece}
	}
	lagging, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	if err := s.opt.Replica.WaitApplied(lagging, in.MinIndex); err != nil {
		return nil, err
	}
	used, err := collector.FindUse(ctx, views{s.opt.Replica}, infos, in.MinIndex)
	return &poolpb.FindUseResponse{Used: used}, err
}

// Confirm implements collector.Cluster.
func (t *term) Confirm(ctx context.Context, unused []slot.Info, index uint64) bool {
	// At an earlier index, a member could still have a snapshot that the leader has seen removed.
	request := &poolpb.FindUseRequest{Segment: uint64(unused[0].Segment)}
	t.Replica.View(func(_ *blockstore.State, applied uint64) { request.MinIndex = applied })
	if t.RevivedAfter(unused[0].Segment, index) { // the members allow only for revivals after MinIndex
		return false
	}
	for _, info := range unused {
		request.Slots = append(request.Slots, &poolpb.OwnedSlot{Slot: uint32(info.Slot), Ino: info.Ino, Piece: info.Piece})
	}
	var members []cluster.Member
	var self blockstore.NodeID
	for _, m := range t.Replica.Members() {
		members = append(members, cluster.Member{Node: m.ID, Address: m.Address, Voter: m.Voter})
		if m.Self {
			self = m.ID
		}
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	defer time.AfterFunc(announceAfter, func() { t.announce(ctx) }).Stop()
	tally := opinion.Poll(ctx, members, func(ctx context.Context, m cluster.Member) opinion.Opinion {
		if m.Node == self {
			return opinion.Agrees
		}
		return t.askForUse(ctx, m.Address, request)
	})
	if others := tally.Members[opinion.Contradicts]; len(others) > 0 {
		t.Log.Warn("other members find slots in use that this one finds unused", "segment", unused[0].Segment, "members", others)
	}
	if member, found := tally.Outvoted(); found {
		t.Failed.Report(selfcheck.Failure{Check: selfcheck.Table, Machine: member})
	}
	return tally.Allows()
}

func (t *term) askForUse(ctx context.Context, address string, request *poolpb.FindUseRequest) opinion.Opinion {
	conn, err := t.Peers.Conn(address)
	if err != nil {
		return opinion.Silent
	}
	switch reply, err := poolpb.NewPoolClient(conn).FindUse(ctx, request); {
	case err != nil:
		return opinion.Silent
	case reply.Used:
		return opinion.Contradicts
	}
	return opinion.Agrees
}

// announce commits an entry that changes nothing. An idle follower learns of a commit only with the next entry, or up to
// a second later. A writer on a full disk would wait that long for the follower's opinion.
func (t *term) announce(ctx context.Context) {
	_ = t.commit(ctx, blockstore.Session{}, table.CloseSegment(0)) // after a failure, that second applies
}

// freesSpace reports whether nodes erase data after a change.
func freesSpace(c table.Change) bool {
	switch c.(type) {
	case table.FreeSlots, table.RemoveCopy, table.RemoveLayout, table.RemoveSegment:
		return true
	}
	return false
}
