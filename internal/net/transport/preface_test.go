package transport

import (
	"bytes"
	"context"
	stderrors "errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

const farTrip = 20 * time.Millisecond

// farConn delivers each write a round trip later, in order.
type farConn struct {
	net.Conn
	writes time.Duration
}

func (c *farConn) Write(p []byte) (int, error) {
	c.writes++ // timers of the same instant have no order
	sent := bytes.Clone(p)
	time.AfterFunc(farTrip+c.writes, func() { _, _ = c.Conn.Write(sent) })
	return len(p), nil
}

func TestTheReplyToAPrefaceComesWithTheRuling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, port := expect.Value(pki.NewCA()), bufconn.Listen(1<<16)
		admitAll := func(_ context.Context, p pki.Peer) (pki.Identity, error) { return p.Identity, nil }
		guard := NewGuard(expect.Value(ca.NewCredentials(nodeID)), admitAll, slog.New(slog.DiscardHandler))
		defer guard.Close()
		l := guard.Listen(port, ListenOptions{})
		defer l.Close()
		go new(echoNode).serve(l)
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			raw := &farConn{Conn: expect.Value(port.Dial())}
			return clientHandshake(ctx, raw, expect.Value(ca.NewCredentials(mountID)), addr)
		}

		began := time.Now()
		conn := expect.Value(WithPreface(dial, "hello")(t.Context(), "node"))
		defer conn.Close()
		expect.Value(io.WriteString(conn, "he"))
		expect.Value(io.WriteString(conn, "llo, node"))
		for i, want := range []string{"hello", ", node"} {
			got := expect.Value(io.ReadAll(io.LimitReader(conn, int64(len(want)))))
			if trips := int(time.Since(began) / farTrip); string(got) != want || trips != 2+i {
				t.Errorf("got %q after %d round trips, want %q after %d", got, trips, want, 2+i)
			}
		}
	})
}

func TestDialWithAPreface(t *testing.T) {
	n := startEchoNode(t, expect.Value(pki.NewCA()), nodeID)
	dial := WithPreface(Dialer(expect.Value(n.ca.NewCredentials(mountID))), "hello")
	t.Run("other first bytes", func(t *testing.T) {
		conn := expect.Value(dial(t.Context(), n.addr))
		defer conn.Close()
		if _, err := io.WriteString(conn, "help"); !stderrors.Is(err, errOtherPreface) {
			t.Errorf("got %v, want %v", err, errOtherPreface)
		}
	})
	t.Run("a refusal keeps its cause", func(t *testing.T) {
		n.failAdmit(errors.KindPermission)
		for range 20 { // the preface races with the node's hang-up
			_, err := dial(t.Context(), n.addr)
			wantRefusal(t, err, "the registry's reason")
		}
	})
}
