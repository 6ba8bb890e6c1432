package poolrpc

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"runtime"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/net/transport"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
)

// paintedDisks has full slots, all of whose bytes are the number of their disk.
type paintedDisks struct{ Disks }

func (paintedDisks) ReadRun(_ context.Context, disk slot.DiskID, run *Run) (bool, error) {
	for _, s := range run.Slots {
		s.Mask = slot.Full
		copy(s.Buffer, bytes.Repeat([]byte{byte(disk)}, len(s.Buffer)))
	}
	return true, nil
}

// serveLocally returns a function that connects to s through a local socket, and returns both ends.
func serveLocally(t *testing.T, s *Server) func() (client, node net.Conn) {
	ca, port := expect.Value(pki.NewCA()), expect.Value(transport.Listen("127.0.0.1:0"))
	creds := expect.Value(ca.NewCredentials(pki.Identity{Name: "n1", Role: pki.RoleNode, Node: "n1"}))
	guard := transport.NewGuard(creds, func(_ context.Context, p pki.Peer) (pki.Identity, error) { return p.Identity, nil },
		slog.New(slog.DiscardHandler))
	l := guard.Listen(port, transport.ListenOptions{Local: []string{port.Addr().String()}})
	t.Cleanup(func() { l.Close(); guard.Close(); s.Close() })
	return func() (client, node net.Conn) {
		accepted := make(chan net.Conn)
		go func() { accepted <- expect.Value(l.Accept()) }()
		client = expect.Value(transport.Dialer(creds)(t.Context(), port.Addr().String()))
		t.Cleanup(func() { client.Close() })
		expect.Value(client.Write([]byte{version}))
		node = <-accepted
		if !transport.CanLend(node) {
			t.Skip("nothing is lent here")
		}
		s.Serve(node)
		return client, node
	}
}

func TestALateReaderSeesNoOtherRun(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that a sync.Pool returns what it was given
	s := NewServer(nil)
	s.Handle(paintedDisks{})
	connect := serveLocally(t, s)
	ask := func(client net.Conn, disk slot.DiskID) {
		q := request{typ: frameGet, disk: disk, segment: testSegment, patience: time.Minute}
		for n := range slot.PerRun {
			q.wants = append(q.wants, want{n, slot.Full})
		}
		expect.Value(client.Write(q.encode()))
		expect.Value(io.CopyN(io.Discard, client, slot.BlockSize))
	}
	late, node := connect()
	ask(late, 0xAA)
	expect.NoError(t, node.Close())
	s.serving.Wait()
	next, _ := connect()
	ask(next, 0xBB)
	rest, _ := io.ReadAll(late)
	if own := bytes.Repeat([]byte{0xAA}, slot.BlockSize); !bytes.HasPrefix(rest, own) || bytes.Contains(rest, []byte("\xBB\xBB")) {
		t.Errorf("the late reader gets %d bytes that begin with %.8x", len(rest), rest)
	}
}
