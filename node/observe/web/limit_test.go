package web

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/tests/support/expect"
)

// TestIdleConnectionsMakeRoom: a full port closes its oldest idle connection, and none that is being served.
func TestIdleConnectionsMakeRoom(t *testing.T) {
	const request = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
	node := credentials(expect.Value(pki.NewCA()), pki.RoleNode, "a")
	for name, c := range map[string]struct {
		creds *pki.Credentials
		sent  string
	}{"silent": {}, "silent with TLS": {node, ""}, "half a request": {node, "GET /"}, "kept alive": {node, request}} {
		t.Run(name, func(t *testing.T) {
			s := expect.Value(Listen(Options{Addr: "127.0.0.1:0", Credentials: c.creds, Log: slog.New(slog.DiscardHandler)}))
			defer s.Close()
			slow := make(chan struct{})
			s.Handle("/", echo)
			s.Handle("/slow", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { slow <- struct{}{}; <-slow }))
			s.Start(admitUnlessRevoked)
			deadline := time.Now().Add(ReadTimeout - idleMin) // before any timeout makes room
			send := func(text string) net.Conn {
				conn := expect.Value(net.Dial("tcp", s.Addr()))
				t.Cleanup(func() { _ = conn.Close() })
				expect.Value(0, conn.SetDeadline(deadline))
				expect.Value(io.WriteString(conn, text))
				return conn
			}
			wantReply := func(what string, conn net.Conn) {
				reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil || reply.StatusCode != http.StatusOK {
					t.Fatalf("%s: %v, %v", what, reply, err)
				}
				_ = reply.Body.Close()
			}
			busy := send("GET /slow HTTP/1.1\r\nHost: localhost\r\n\r\n")
			<-slow
			oldest := send("")
			for range ConnsMax {
				send(c.sent)
			}
			wantReply("a further connection", send(request))
			if _, err := oldest.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("the oldest idle connection: %v, want EOF", err)
			}
			close(slow)
			wantReply("the busy connection", busy)
		})
	}
}
