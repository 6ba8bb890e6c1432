package davd

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"dfs/share"
)

// pipeReply gives a ResponseController the deadlines of a pipe.
type pipeReply struct {
	http.ResponseWriter
	conn net.Conn
}

func (r pipeReply) SetReadDeadline(at time.Time) error { return r.conn.SetReadDeadline(at) }

func TestOnlyItsSenderEndsAnUploadAndOnlyIfItHasStalled(t *testing.T) {
	for _, c := range []struct {
		name, sender, header string
		sendsFor             time.Duration
		isOlder              bool
		want, wantOfUpload   error
	}{
		{name: "stalled", sender: "anna", wantOfUpload: errSuperseded},
		{name: "its last bytes are in transit", sender: "anna", sendsFor: time.Second, wantOfUpload: errSuperseded},
		{name: "slow", sender: "anna", sendsFor: time.Minute, want: errBusy},
		{name: "a request that has waited for an earlier upload", sender: "anna", isOlder: true, want: errBusy},
		{name: "another user", sender: "ben", want: errBusy},
		{name: "a refused request", sender: "anna", header: "(<opaquelocktoken:none>)", want: errChanged},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := New(Options{})
			client, conn := net.Pipe()
			newRequest := func(sender string) *request {
				content := &body{ReadCloser: conn, control: http.NewResponseController(pipeReply{conn: conn}), sender: sender,
					arrival: server.arrivals.Add(1), ended: make(chan struct{})}
				return &request{Server: server, exchange: &exchange{user: share.OneIdentity(nil), content: content,
					path: "/file", http: httptest.NewRequestWithContext(t.Context(), http.MethodPut, "/file", nil)}}
			}
			first, second := newRequest("anna"), newRequest(c.sender)
			if c.isOlder {
				first, second = second, first
			}
			must(t, first.begin(change{path: "/file", upload: first.content}))
			var uploadErr error
			go func() {
				defer close(first.content.ended)
				_, uploadErr = io.Copy(io.Discard, first.content)
				time.Sleep(2 * stallWait) // a slow cluster
				server.locks.end(first.changes)
			}()
			go func() {
				for start := time.Now(); time.Since(start) < c.sendsFor; time.Sleep(stallAfter / 4) {
					_, _ = io.WriteString(client, ".")
				}
			}()
			second.http.Header.Set("If", c.header)
			err := second.begin(change{path: "/file", name: true})
			time.Sleep(time.Minute + time.Second)
			must(t, client.Close())
			<-first.content.ended
			if err != c.want || uploadErr != c.wantOfUpload {
				t.Errorf("%s: the request gets %v, and the upload %v", c.name, err, uploadErr)
			}
		})
	}
}
