package autocheck

import (
	"cmp"
	"context"
	stderrors "errors"
	"io"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/checkpb"
)

const (
	statePartBytes = 1 << 20
	stateBytesMax  = 256 << 20 // that of a manifest
	repairTimeout  = time.Hour
	// successorWait bounds the wait for the next leader, after this node has stepped down.
	successorWait, successorPoll = 30 * time.Second, 50 * time.Millisecond
)

// Member serves one replica's part in a comparison.
type Member struct {
	checkpb.UnimplementedReplicaServer
	Life    context.Context // of the node
	Dir     string          // for what a repair overwrites
	Replica *raftstore.Node
	Peers   *cluster.Cluster
	Failed  selfcheck.Reporter
	Log     *slog.Logger
}

// Register adds the member's service to a gRPC server.
func (m *Member) Register(to grpc.ServiceRegistrar) { checkpb.RegisterReplicaServer(to, m) }

// HashState implements checkpb.ReplicaServer.
func (m *Member) HashState(stream checkpb.Replica_HashStateServer) error {
	auditor := m.Replica.Auditor()
	defer auditor.KeepLog()()
	index, state, err := auditor.State(stream.Context())
	if err != nil {
		return err
	}
	if err := stream.Send(&checkpb.StateHash{Index: index}); err != nil {
		return err
	}
	wanted, err := stream.Recv()
	if err != nil {
		return err
	}
	hash, err := auditor.HashState(stream.Context(), state, index, wanted.GetIndex())
	if err != nil {
		return err
	}
	return stream.Send(&checkpb.StateHash{Index: wanted.GetIndex(), Hash: hash})
}

// FetchState implements checkpb.ReplicaServer.
func (m *Member) FetchState(_ *checkpb.FetchStateRequest, stream checkpb.Replica_FetchStateServer) error {
	index, state, err := m.Replica.Auditor().State(stream.Context())
	if err != nil {
		return err
	}
	for part := range slices.Chunk(state, statePartBytes) {
		if err := stream.Send(&checkpb.StatePart{Index: index, Data: part}); err != nil {
			return err
		}
	}
	return nil
}

// Repair implements checkpb.ReplicaServer. It outlives the call, which ends with the term if this node leads.
func (m *Member) Repair(_ context.Context, in *checkpb.RepairRequest) (*checkpb.Done, error) {
	ctx, cancel := context.WithTimeout(m.Life, repairTimeout)
	defer cancel()
	sources, err := sourcesOf(in, m.Replica.Members())
	if err != nil {
		return nil, err
	}
	m.Log.Error("the other members outvote this replica, so it copies from them; test this machine's memory",
		"state", in.GetState(), "chunks", len(in.GetChunks()), "sources", in.GetSources())
	m.Failed.Report(selfcheck.Failure{Check: selfcheck.Replica})
	var chunks []blockstore.ChunkID
	for _, id := range in.GetChunks() {
		chunks = append(chunks, blockstore.ChunkID{VDisk: id.GetVdisk(), Chunk: id.GetChunk()})
	}
	if err := m.setAside(ctx, in.GetState(), chunks); err != nil {
		m.Log.Warn("not all that the repair overwrites is saved", "error", err)
	}
	if err := m.stepDown(ctx); err != nil {
		return nil, err
	}
	auditor := m.Replica.Auditor()
	defer auditor.KeepLog()()
	soundState := auditor.State
	if in.GetState() {
		soundState = func(ctx context.Context) (uint64, []byte, error) { return m.fetchState(ctx, sources[0]) }
	}
	index, state, err := soundState(ctx)
	if err != nil {
		return nil, err
	}
	return &checkpb.Done{}, auditor.Repair(ctx, index, state, chunks, sources)
}

// sourcesOf checks a request, and returns the addresses of its sources.
func sourcesOf(in *checkpb.RepairRequest, members []raftstore.Member) (addresses []string, _ error) {
	for _, member := range members {
		if !member.Self && slices.Contains(in.GetSources(), string(member.ID)) {
			addresses = append(addresses, cmp.Or(member.MovedTo, member.Address))
		}
	}
	switch {
	case len(members) < 3:
		return nil, errors.New(errors.KindInvalid, "it takes three members to outvote one")
	case len(addresses) == 0 || len(addresses) != len(in.GetSources()):
		return nil, errors.New(errors.KindInvalid, "the sources of a repair must be other members")
	case len(in.GetChunks()) > blockpb.NamedChunksMax:
		return nil, errors.New(errors.KindInvalid, "a repair names at most %d chunks", blockpb.NamedChunksMax)
	}
	return addresses, nil
}

// stepDown returns once another node leads.
func (m *Member) stepDown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, successorWait)
	defer cancel()
	isOtherLeader := func(member raftstore.Member) bool { return member.Leader && !member.Self }
	for !slices.ContainsFunc(m.Replica.Members(), isOtherLeader) {
		if m.Replica.Leadership().Self {
			if err := m.Replica.TransferLeadership(ctx, ""); err != nil {
				return err
			}
		}
		if retry.Sleep(ctx, successorPoll) != nil {
			return errors.New(errors.KindUnavailable, "no other node has become the leader")
		}
	}
	return nil
}

func (m *Member) fetchState(ctx context.Context, address string) (index uint64, state []byte, _ error) {
	conn, err := m.Peers.Conn(address)
	if err != nil {
		return 0, nil, err
	}
	stream, err := checkpb.NewReplicaClient(conn).FetchState(ctx, &checkpb.FetchStateRequest{})
	if err != nil {
		return 0, nil, err
	}
	for len(state) <= stateBytesMax {
		part, err := stream.Recv()
		if stderrors.Is(err, io.EOF) {
			return index, state, nil
		} else if err != nil {
			return 0, nil, err
		}
		index = part.GetIndex()
		state = append(state, part.GetData()...)
	}
	return 0, nil, errors.New(errors.KindCorrupt, "the state of %s is over %d MiB", address, stateBytesMax>>20)
}
