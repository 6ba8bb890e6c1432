package compare

import (
	"context"
	"slices"

	"dfs/internal/wire/checkpb"
)

// differingStates returns the hashes of the states if they differ twice, and else nil.
func (c *Comparer) differingStates(ctx context.Context) (states []Copy, err error) {
	for range sightingsMin {
		if states, err = c.hashStates(ctx); err != nil {
			return nil, err
		}
		if sameHash(states) {
			return nil, nil
		}
	}
	return states, nil
}

// hashStates has each member copy its state, and bring that copy to the highest index among them.
func (c *Comparer) hashStates(ctx context.Context) ([]Copy, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	streams := make([]checkpb.Replica_HashStateClient, len(c.Members))
	indexes := make([]uint64, len(c.Members))
	err := c.each(func(i int, m Member) error {
		stream, err := checkpb.NewReplicaClient(m.Conn).HashState(ctx)
		if err != nil {
			return err
		}
		copied, err := stream.Recv()
		streams[i], indexes[i] = stream, copied.GetIndex()
		return err
	})
	if err != nil {
		return nil, err
	}
	c.stateIndex = slices.Max(indexes)
	states := make([]Copy, len(c.Members))
	return states, c.each(func(i int, _ Member) error {
		_ = streams[i].Send(&checkpb.StateIndex{Index: c.stateIndex}) // Recv has the error
		reply, err := streams[i].Recv()
		states[i] = Copy{Index: reply.GetIndex(), Hash: string(reply.GetHash())}
		return err
	})
}
