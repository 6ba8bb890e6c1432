package node

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/node/encryption"
	"dfs/internal/node/upgrade"
	"dfs/internal/wire/encryptionpb"
)

// leaderSequenceWait bounds the search for the leader, and the call.
const leaderSequenceWait = 5 * time.Second

// openEncryption registers the service behind dfs encryption. It follows the opening of the replica, which has checked
// that the store is this node's.
func (g *group) openEncryption(opt *Options, h *host) {
	if g.issuer == nil || opt.Unlocker == nil {
		return
	}
	g.encryption = encryption.Register(h, encryption.Options{
		Rosters: g.issuer, State: opt.Unlocker.State, Members: g.replica.Members, Dial: opt.Host.Dial, Log: g.log,
		LeaderSequence:    g.leaderSequence,
		CheckStorageNodes: func(ctx context.Context) error { return g.pool.leader.CheckStorageNodes(ctx) }, // opens later
		Activate: func(ctx context.Context) error {
			return upgrade.Activate(ctx, g.replica, g.locks, blockstore.FeatureEncryption)
		},
	})
	opt.Unlocker.Attach(g.encryption.Roster)
}

// leaderSequence accepts only the leader that the replica follows. The term of that leader is at least that of each
// entry in this node's log, so it is no deposed leader that has missed one of them.
func (g *group) leaderSequence(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderSequenceWait)
	defer cancel()
	conn, leader, err := g.peers.Leader(ctx)
	if err != nil {
		return 0, err
	}
	state, err := encryptionpb.NewEncryptionClient(conn).Member(ctx, &encryptionpb.MemberRequest{})
	if err == nil && state.Node != string(g.replica.Leadership().Leader) {
		err = errors.New(errors.KindNotLeader, "this member does not follow node %s", state.Node)
	}
	g.peers.Failed(leader.Address, err)
	return state.GetSequence(), err
}
