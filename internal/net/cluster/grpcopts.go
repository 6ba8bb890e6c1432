package cluster

import (
	"context"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"

	"dfs/internal/base/progress"
	"dfs/internal/net/link"
	"dfs/internal/net/rpcerr"
	"dfs/internal/net/transport"
	"dfs/internal/wire/codec"
)

// A client pings only where a call or stream is open and nothing came for pingAfter: what finds a peer that vanished.
const (
	pingAfter = 10 * time.Second
	pingWait  = 5 * time.Second
	// SilenceMax is how long a peer may send nothing before a client's calls to it fail.
	SilenceMax = pingAfter + pingWait
)

// connectWait bounds a dial on a local network. It is short, because TCP repeats a lost SYN ever more rarely.
const connectWait = 2 * time.Second

// The limits and sizes of every gRPC connection of dfs, in bytes.
const (
	// MessageBytesMax bounds one message: the largest are 4 MiB of read data.
	MessageBytesMax = 8 << 20
	// streamWindow covers one whole message: a sender never waits for the
	// receiver in the midst of one. Windows are static, so gRPC sends no pings
	// to measure the bandwidth.
	streamWindow = 8 << 20
	connWindow   = 16 << 20
	// bufferBytes is what is gathered for one read or write system call.
	bufferBytes = 128 << 10
)

// StreamsMax bounds the calls in flight on one connection.
const StreamsMax = 1024

// Dialer opens a connection; nil stands for transport.Dial.
type Dialer func(ctx context.Context, addr string) (net.Conn, error)

// TransportCredentials is the one place where credentials come from: those
// given, or none (plain text) if nil.
func TransportCredentials(given credentials.TransportCredentials) credentials.TransportCredentials {
	if given == nil {
		return insecure.NewCredentials()
	}
	return given
}

// DialOptions are the options of every client connection to a node.
func DialOptions(creds credentials.TransportCredentials, dial Dialer) []grpc.DialOption {
	if dial == nil {
		dial = transport.Dial
	}
	return []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return dialOver(ctx, new(link.Link), dial, addr)
		}),
		grpc.WithTransportCredentials(TransportCredentials(creds)),
		grpc.WithDefaultCallOptions(
			grpc.ForceCodecV2(codec.Codec{}),
			grpc.MaxCallRecvMsgSize(MessageBytesMax),
			grpc.MaxCallSendMsgSize(MessageBytesMax)),
		grpc.WithUnaryInterceptor(rpcerr.UnaryClient),
		grpc.WithStreamInterceptor(rpcerr.StreamClient),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithReadBufferSize(bufferBytes),
		grpc.WithWriteBufferSize(bufferBytes),
		grpc.WithDisableServiceConfig(),
		experimental.WithBufferPool(newFrames()),
		grpc.WithDisableRetry(), // dfs retries by itself, under the same numbers
		grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: connectWait + transport.SlackMax,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingWait}),
	}
}

// dialOver opens a connection for gRPC. By itself, gRPC would set a user time-out only on one without TLS.
func dialOver(ctx context.Context, over *link.Link, dial Dialer, addr string) (net.Conn, error) {
	ctx, cancel := progress.WithTimeout(ctx, connectWait+over.Slack())
	defer cancel()
	conn, err := dial(ctx, addr)
	if err == nil {
		over.CloseWhenStuck(conn, pingWait)
	}
	return conn, err
}

// DialTarget is the gRPC target of the node at addr. It passes addr to the dialer unresolved, and escapes an IPv6 zone.
func DialTarget(addr string) string { return "passthrough:///" + strings.ReplaceAll(addr, "%", "%25") }

// ServerOptions are the options of every node's gRPC server.
func ServerOptions(creds credentials.TransportCredentials) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(TransportCredentials(creds)),
		grpc.ForceServerCodecV2(codec.Codec{}),
		grpc.MaxRecvMsgSize(MessageBytesMax),
		grpc.MaxSendMsgSize(MessageBytesMax),
		grpc.UnaryInterceptor(rpcerr.UnaryServer),
		grpc.StreamInterceptor(rpcerr.StreamServer),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.ReadBufferSize(bufferBytes),
		grpc.WriteBufferSize(bufferBytes),
		grpc.MaxConcurrentStreams(StreamsMax),
		experimental.BufferPool(newFrames()),
		grpc.MaxHeaderListSize(64 << 10),
		grpc.ConnectionTimeout(10 * time.Second),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
	}
}
