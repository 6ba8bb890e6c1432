package standby

import (
	"context"
	stderrors "errors"
	"fmt"
	"io"
	"net/rpc"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// Both ends are the same binary, so the messages need no versions. net/rpc takes only exported types.

// OpenRequest opens the standby's directory.
type OpenRequest struct {
	Draft    *identity.Record // the identity of a new standby; nil for a whole one
	LogBytes int64
}

// Position is a standby's identity and its last entry. A draft has no entry.
type Position struct {
	Server      raft.ServerID
	Index, Term uint64
	Written     time.Time
}

// StartRequest follows a Position that the node's log continues.
type StartRequest struct {
	Record identity.Record
	// The rest is for a draft: the node's applied entry, and the state and the members there.
	Entry   raft.Log
	State   []byte
	Members raft.Configuration
}

// Status is the reply to an append.
type Status struct {
	Synced    uint64
	RoomBytes int64  // for further entries; the node exceeds it by one entry at most
	Steps     uint64 // grows while it copies or applies
	IsWhole   bool
	UsedBytes uint64
}

// StacksRequest is for replsync.Fetcher.FetchStacks.
type StacksRequest struct {
	After *blockstore.ChunkID
	Limit int
}

// Stacks is the reply to a StacksRequest.
type Stacks struct {
	List    []blockstore.ChunkInfo
	Applied uint64
}

// LayersRequest is for replsync.Fetcher.FetchLayers.
type LayersRequest struct {
	replsync.LayerRequest
	Have reuse.Digests
}

const serviceName = "Standby"

// serve answers calls until the connection ends.
func serve[S *fetchService | *feedService](conn io.ReadWriteCloser, service S) {
	server := rpc.NewServer()
	if err := server.RegisterName(serviceName, service); err != nil {
		panic(err) // the service's type is wrong
	}
	server.ServeConn(conn)
}

// withKind prefixes an error's text with its kind, because net/rpc sends only the text.
func withKind(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%d %w", errors.KindOf(err), err)
}

// call returns when ctx ends, even if the other process reads nothing.
func call[Reply, Request any](ctx context.Context, client *rpc.Client, method string, request Request) (Reply, error) {
	var reply, none Reply
	done := make(chan error, 1)
	go func() { done <- client.Call(serviceName+"."+method, request, &reply) }()
	select {
	case <-ctx.Done():
		return none, ctx.Err()
	case err := <-done:
		if remote, isRemote := stderrors.AsType[rpc.ServerError](err); isRemote {
			number, text, _ := strings.Cut(string(remote), " ")
			kind, _ := strconv.ParseUint(number, 10, 32) // 0 is KindIO
			return none, errors.New(errors.Kind(kind), "%s", text)
		}
		if err != nil {
			return none, errors.New(errors.KindUnavailable, "its process has ended: %w", err)
		}
		return reply, nil
	}
}

// fetcher is the standby's way to the node's blocks.
type fetcher struct {
	replsync.Fetcher // nil: a copy and a repair call only the methods below
	client           *rpc.Client
}

func (f fetcher) FetchStacks(ctx context.Context, _ string, after *blockstore.ChunkID,
	limit int) ([]blockstore.ChunkInfo, uint64, error) {
	page, err := call[Stacks](ctx, f.client, "Stacks", StacksRequest{After: after, Limit: limit})
	return page.List, page.Applied, err
}

func (f fetcher) FetchLayers(ctx context.Context, _ string, q replsync.LayerRequest,
	have reuse.Digests) ([]reuse.Layer, error) {
	return call[[]reuse.Layer](ctx, f.client, "Layers", LayersRequest{LayerRequest: q, Have: have})
}

func (f fetcher) FetchVersion(ctx context.Context, _ string, q replsync.VersionRequest) (replsync.PeerBlock, error) {
	return call[replsync.PeerBlock](ctx, f.client, "Version", q)
}

func (f fetcher) AppliedIndex(ctx context.Context, _ string) (uint64, error) {
	return call[uint64](ctx, f.client, "Applied", struct{}{})
}

// fetchService is the node's side of fetcher.
type fetchService struct {
	ctx context.Context
	run *run
}

// Stacks serves FetchStacks.
func (s *fetchService) Stacks(q StacksRequest, out *Stacks) (err error) {
	out.List, out.Applied, err = s.run.Source.ServeStacks(s.ctx, q.After, q.Limit)
	return withKind(err)
}

// Layers serves FetchLayers.
func (s *fetchService) Layers(q LayersRequest, out *[]reuse.Layer) (err error) {
	*out, err = reuse.Serve(q.Have, q.From, func(from blockstore.View) (replsync.PeerLayer, error) {
		q.From = from
		return s.run.Source.ServeLayer(s.ctx, q.LayerRequest)
	})
	return withKind(err)
}

// Version serves FetchVersion. The block may have bytes of entries that the standby lacks, and the store may die at any
// time. So the reply waits until the standby's log has those entries.
func (s *fetchService) Version(q replsync.VersionRequest, out *replsync.PeerBlock) (err error) {
	if *out, err = s.run.Source.ServeVersion(s.ctx, q); err != nil {
		return withKind(err)
	}
	return withKind(s.run.awaitCovered(s.ctx, s.run.Applier.UpperBound()))
}

// Applied serves AppliedIndex.
func (s *fetchService) Applied(_ struct{}, out *uint64) (err error) {
	*out, err = s.run.Source.ServeApplied(s.ctx)
	return withKind(err)
}

// feedService is the standby's side of a run. The node makes one call at a time, except for Version.
type feedService struct{ replica *replica }

// Open is the first call.
func (s *feedService) Open(q OpenRequest, out *Position) (err error) {
	*out, err = s.replica.open(q)
	return withKind(err)
}

// Start is the second call.
func (s *feedService) Start(q StartRequest, _ *struct{}) error { return withKind(s.replica.start(q)) }

// Append syncs entries, which may be none.
func (s *feedService) Append(entries []*raft.Log, out *Status) (err error) {
	*out, err = s.replica.append(entries)
	return withKind(err)
}

// Version serves a repair of the node.
func (s *feedService) Version(q replsync.VersionRequest, out *replsync.PeerBlock) (err error) {
	*out, err = s.replica.sync.Source.ServeVersion(s.replica.life, q)
	return withKind(err)
}
