package node

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/credentials"

	"dfs/internal/auth/access"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
)

const (
	// firstCallWait is how long a new connection may take to show that it belongs to a thin client.
	firstCallWait = 5 * time.Second
	// firstCallBytesMax bounds what is read up to the end of the first call's headers.
	firstCallBytesMax = 128 << 10
	// The defaults of HTTP/2.
	frameBytesMax, headerTableBytes = 16 << 10, 4 << 10
)

// thinDispatcher are gRPC credentials that hand the connections of thin clients to a second gRPC server. A server has
// one window size for all streams. A mount's stream of records needs a large one, and the memory budget a small one.
//
// A connection is thin if its first call goes to the file service, or if its certificate cannot write blocks.
type thinDispatcher struct {
	credentials.TransportCredentials
	thin *transport.Queue
}

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a deadline on conn.
func (d thinDispatcher) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	transport.RetransmitSteadily(conn)
	transport.LimitUnsent(conn)
	// A server that stops waits for its handshakes.
	stop := context.AfterFunc(d.thin.Context(), func() { _ = conn.Close() })
	var read bytes.Buffer
	method, err := firstMethod(conn, io.TeeReader(io.LimitReader(conn, firstCallBytesMax), &read))
	stop()
	if err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		return nil, nil, err
	}
	replayed := transport.Unread(conn, read.Bytes())
	if !strings.HasPrefix(method, fileCallPrefix) && mayWriteBlocks(conn) {
		return d.TransportCredentials.ServerHandshake(replayed)
	}
	_ = d.thin.Push(replayed, nil) // it fails only when the server stops
	return nil, nil, credentials.ErrConnDispatched
}

func mayWriteBlocks(conn net.Conn) bool {
	peer, certified := transport.PeerOf(conn)
	return !certified || access.Check(peer.Identity, blockpb.BlockStore_Write_FullMethodName) == nil
}

// firstMethod returns the method of the first call on conn, or "" if none comes in time. It reads conn through in.
//
// A client makes no call before the server's SETTINGS frame, so firstMethod sends one. The server that gets the
// connection then sends its own, which HTTP/2 allows at any time.
func firstMethod(conn net.Conn, in io.Reader) (string, error) {
	framer := http2.NewFramer(conn, in)
	framer.SetMaxReadFrameSize(frameBytesMax)
	framer.ReadMetaHeaders, framer.MaxHeaderListSize = hpack.NewDecoder(headerTableBytes, nil), firstCallBytesMax
	err := framer.WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: cluster.StreamsMax})
	if err != nil {
		return "", err
	}
	if _, err := io.CopyN(io.Discard, in, int64(len(http2.ClientPreface))); err != nil {
		return "", err
	}
	if _, err := framer.ReadFrame(); err != nil { // the client's SETTINGS
		return "", err
	}
	if err := conn.SetReadDeadline(time.Now().Add(firstCallWait)); err != nil {
		return "", err
	}
	for {
		frame, err := framer.ReadFrame()
		if os.IsTimeout(err) {
			return "", nil
		}
		if err != nil {
			return "", err
		}
		if headers, ok := frame.(*http2.MetaHeadersFrame); ok {
			return headers.PseudoValue("path"), nil
		}
	}
}
