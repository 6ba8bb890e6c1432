package sessions

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"dfs/internal/base/stats"
	"dfs/internal/base/version"
	"dfs/internal/net/answers"
	"dfs/internal/net/rpcerr"
	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/filepb"
	"dfs/internal/wire/sessionpb"
)

// announcedBytesMax bounds the name and the version of a thin client.
const announcedBytesMax = 512

// ThinClients counts the calls of a node's thin clients, and lists the clients. A client is a connection with an open
// Attach stream. It is refused if it is older than release 0.8.
type ThinClients struct {
	sessionpb.UnimplementedThinClientsServer
	node     string
	attached sync.Map // from the net.Addr of a connection to its *thinClient
	labelled sync.Map // from the label that the calls on its bulk connection have
}

type thinClient struct {
	description   lockstate.ThinClient // without Usage
	since         time.Time
	read, written atomic.Uint64
	latency       stats.Histogram
}

// NewThinClients returns the empty list of the named node.
func NewThinClients(node string) *ThinClients { return &ThinClients{node: node} }

// ServerOptions make a gRPC server report to t. They belong after the options that check the caller's role.
func (t *ThinClients) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{grpc.ChainStreamInterceptor(t.track), grpc.ChainUnaryInterceptor(t.count)}
}

// Register adds the service to a gRPC server.
func (t *ThinClients) Register(r grpc.ServiceRegistrar) { sessionpb.RegisterThinClientsServer(r, t) }

func (t *ThinClients) track(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	ctx := stream.Context()
	if p, ok := peer.FromContext(ctx); ok && info.FullMethod == filepb.Files_Attach_FullMethodName {
		c := &thinClient{since: time.Now(), description: lockstate.ThinClient{ID: rand.Uint64(), Node: t.node,
			Name: announced(ctx, lockstate.ThinNameKey), Version: announced(ctx, lockstate.ThinVersionKey)}}
		c.description.Name = cmp.Or(c.description.Name, "thin client at "+p.Addr.String())
		client := version.Program{Name: fmt.Sprintf("client %q", c.description.Name), Version: c.description.Version}
		if err := version.CheckThin(client, version.This("node "+t.node)); err != nil {
			return rpcerr.ToStatus(err)
		}
		if _, known := t.attached.LoadOrStore(p.Addr, c); !known {
			defer t.attached.Delete(p.Addr)
			if label := announced(ctx, lockstate.ThinLabelKey); label != "" {
				t.labelled.Store(label, c)
				defer t.labelled.Delete(label)
			}
		}
	}
	return handle(server, stream)
}

func announced(ctx context.Context, key string) string {
	text := strings.Join(metadata.ValueFromIncomingContext(ctx, key), " ")
	return text[:min(len(text), announcedBytesMax)]
}

// callerOf returns the thin client behind a call, or nil.
func (t *ThinClients) callerOf(ctx context.Context) *thinClient {
	if p, ok := peer.FromContext(ctx); ok {
		if c, ok := t.attached.Load(p.Addr); ok {
			return c.(*thinClient)
		}
	}
	if c, ok := t.labelled.Load(announced(ctx, lockstate.ThinLabelKey)); ok {
		return c.(*thinClient)
	}
	return nil
}

// count leaves out blocking lock requests, whose duration is up to another program.
func (t *ThinClients) count(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	c := t.callerOf(ctx)
	if lock, _ := request.(*filepb.LockRequest); c == nil || lock.GetWait() {
		return handle(ctx, request)
	}
	defer c.latency.Since(time.Now())
	reply, err := handle(ctx, request)
	if err != nil {
		return reply, err
	}
	switch r := request.(type) {
	case *filepb.ReadRequest:
		if lent, ok := reply.(*answers.Lent); ok {
			read, _ := lent.Message.(*filepb.DataResponse)
			c.read.Add(uint64(len(read.GetData())))
		}
	case *filepb.WriteRequest:
		written, _ := reply.(*filepb.WriteResponse)
		c.written.Add(uint64(len(r.GetData())) - written.GetMissing())
	case *filepb.CreateFileRequest:
		c.written.Add(uint64(len(r.GetData())))
	}
	return reply, nil
}

// List implements sessionpb.ThinClientsServer. It reports the oldest clients, at most pageSessions.
func (t *ThinClients) List(context.Context, *sessionpb.ThinClientsRequest) (*sessionpb.ThinClientsResponse, error) {
	var clients []*thinClient
	for _, c := range t.attached.Range {
		clients = append(clients, c.(*thinClient))
	}
	slices.SortFunc(clients, func(a, b *thinClient) int { return a.since.Compare(b.since) })
	list := make([]lockstate.ThinClient, min(len(clients), pageSessions))
	for i, c := range clients[:len(list)] {
		list[i] = c.description
		list[i].Usage = lockstate.Usage{Uptime: time.Since(c.since), Counters: &lockstate.Counters{
			ReadBytes: c.read.Load(), WrittenBytes: c.written.Load(), Latency: c.latency.Snapshot()}}
	}
	text, err := json.Marshal(list)
	return &sessionpb.ThinClientsResponse{Json: text}, err
}
