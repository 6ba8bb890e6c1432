package transport

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

const (
	// ConnsPerKeyMax bounds the connections to a node of one key whose role is not node.
	ConnsPerKeyMax = 1024
	// recheckEvery is the time between two checks of the open connections.
	recheckEvery = time.Second
	// admitTimeout bounds one call of Admit.
	admitTimeout = 3 * time.Second
)

// Admit returns the identity that a verified peer acts with; access.Registry states the contract.
type Admit func(ctx context.Context, p pki.Peer) (pki.Identity, error)

// Guard is the TLS side of a node. It admits the peers that the node accepts or dials, and closes their connections
// once their certificates have expired or are no longer admitted.
type Guard struct {
	creds *pki.Credentials
	admit Admit
	log   *slog.Logger

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu   sync.Mutex
	open map[pki.Fingerprint]map[*Conn]pki.Peer // with the peer as its certificate describes it
}

// NewGuard starts watching connections. Close stops it.
func NewGuard(creds *pki.Credentials, admit Admit, log *slog.Logger) *Guard {
	g := &Guard{creds: creds, admit: admit, log: log, open: map[pki.Fingerprint]map[*Conn]pki.Peer{}}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.wg.Go(g.watch)
	return g
}

// Close ends the watching. It closes no connection.
func (g *Guard) Close() {
	g.cancel()
	g.wg.Wait()
}

// Dialer is like the function Dialer, but connects through dial and also requires the peer to be admitted.
// With a nil dial, it connects as that function does.
func (g *Guard) Dialer(dial DialFunc) DialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dialTLS(ctx, dial, g.creds, addr)
		if err != nil {
			return nil, err
		}
		if err = g.track(ctx, conn); err == nil && !mayServe(ctx, conn.peer.Role) {
			err = errors.New(errors.KindPermission, "its key is enrolled for %s", conn.peer.Identity)
		}
		if err == nil {
			return conn, nil
		}
		_ = conn.Close()
		if isUndecided(err) {
			return nil, errors.New(errors.KindUnavailable, "cannot check the node at %s now: %w", addr, err)
		}
		return nil, refused("cannot trust the node at %s: %w", addr, err)
	}
}

// track admits the verified peer of conn, gives it its enrolled identity, and watches conn until it is closed.
func (g *Guard) track(ctx context.Context, conn *Conn) error {
	claimed := conn.peer
	id, err := g.ask(ctx, claimed)
	if err != nil {
		return err
	}
	conn.peer.Identity = id
	key := claimed.Key()
	g.mu.Lock()
	defer g.mu.Unlock()
	if id.Role != pki.RoleNode && len(g.open[key]) >= ConnsPerKeyMax {
		return errors.New(errors.KindUnavailable, "%s has %d connections already, which is the limit", id, ConnsPerKeyMax)
	}
	if g.open[key] == nil {
		g.open[key] = map[*Conn]pki.Peer{}
	}
	g.open[key][conn] = claimed
	conn.onClose = func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if delete(g.open[key], conn); len(g.open[key]) == 0 {
			delete(g.open, key)
		}
	}
	return nil
}

func (g *Guard) ask(ctx context.Context, p pki.Peer) (pki.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	return g.admit(ctx, p)
}

func (g *Guard) watch() {
	ticks := time.Tick(recheckEvery)
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-ticks:
		}
		var wg sync.WaitGroup
		for _, h := range g.holders() {
			wg.Go(func() { g.recheck(h) })
		}
		wg.Wait()
	}
}

// holder is one certificate with the open connections that presented it.
type holder struct {
	claimed pki.Peer
	conns   []*Conn
}

// holders groups the open connections by their certificate. A key has several certificates only around a renewal.
func (g *Guard) holders() map[string]*holder {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[string]*holder{}
	for _, conns := range g.open {
		for conn, claimed := range conns {
			h := all[string(claimed.Certificate.Raw)]
			if h == nil {
				h = &holder{claimed: claimed}
				all[string(claimed.Certificate.Raw)] = h
			}
			h.conns = append(h.conns, conn)
		}
	}
	return all
}

func (g *Guard) recheck(h *holder) {
	var id pki.Identity
	var err error
	if now := time.Now(); now.After(h.claimed.Certificate.NotAfter) {
		err = h.claimed.CheckDates(now)
	} else if id, err = g.ask(g.ctx, h.claimed); isUndecided(err) {
		return
	}
	for _, conn := range h.conns {
		cause := err
		if cause == nil && !id.Equal(conn.peer.Identity) {
			cause = errors.New(errors.KindPermission, "its enrolment has changed")
		}
		if cause != nil {
			g.log.Warn("closing a connection", "peer", conn.peer.String(), "address", conn.RemoteAddr().String(), "cause", cause)
			_ = conn.Close()
		}
	}
}
