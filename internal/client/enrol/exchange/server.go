package exchange

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
	"dfs/internal/base/retry"
)

const (
	// requestWait bounds the arrival of the request, and admitWait the cluster's decision.
	requestWait = 5 * time.Second
	admitWait   = 10 * time.Second
	replyWait   = 10 * time.Second

	exchangesMax        = 64 // at a time
	exchangesPerHostMax = 8
	// refusalPause is how long a refused exchange keeps its slot. It limits a host to 8 refusals a second.
	refusalPause = time.Second
)

// Server is a node's side of the exchange. It is safe for concurrent use.
type Server struct {
	// Admit decides about a request whose proofs are valid. from is the newcomer's address.
	Admit func(ctx context.Context, r *Request, from string) (*Reply, error)
	Log   *slog.Logger

	refusals loglimit.Refusals

	mu     sync.Mutex
	active map[string]int // by host
	total  int
}

// Serve runs one exchange on conn, whose handshake is complete. It returns early if ctx ends.
func (s *Server) Serve(ctx context.Context, conn *tls.Conn) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	from := conn.RemoteAddr().String()
	host, _, _ := net.SplitHostPort(from)
	if !s.acquire(host) {
		return // the newcomer retries
	}
	defer s.release(host)
	reply, refused := s.decide(ctx, conn, from)
	if refused != nil {
		s.refusals.Warn(s.Log, "refused an enrolment", "from", from, "cause", refused)
		reply = &Reply{Refusal: &Refusal{Kind: errors.KindOf(refused), Text: refused.Error()}}
	}
	_ = conn.SetDeadline(time.Now().Add(replyWait)) // fails only on a closed connection, as the write then does
	if err := write(conn, reply); err != nil && refused == nil {
		s.Log.Warn("the reply to an enrolment was lost; the newcomer can repeat it", "from", from, "error", err)
	}
	if refused != nil {
		_ = retry.Sleep(ctx, refusalPause)
	}
}

func (s *Server) decide(ctx context.Context, conn *tls.Conn, from string) (*Reply, error) {
	if err := conn.SetDeadline(time.Now().Add(requestWait)); err != nil {
		return nil, err
	}
	request, err := read[Request](conn, requestBytesMax)
	if err != nil {
		return nil, err
	}
	signed, err := challenge(conn)
	if err != nil {
		return nil, err
	}
	if err := request.checkProofs(signed); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, admitWait)
	defer cancel()
	return s.Admit(ctx, request, from)
}

func (s *Server) acquire(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= exchangesMax || s.active[host] >= exchangesPerHostMax {
		return false
	}
	if s.active == nil {
		s.active = make(map[string]int)
	}
	s.active[host]++
	s.total++
	return true
}

func (s *Server) release(host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.active[host]--; s.active[host] == 0 {
		delete(s.active, host)
	}
}
