package poolrpc

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/progress"
	"dfs/internal/net/mux"
	"dfs/internal/net/transport"
)

const (
	// idleMax is how long an unused connection stays open.
	idleMax = 10 * time.Second
	// A dial with TLS takes three round trips. So a far caller keeps keptConns connections to each node for keptIdleMax.
	// They are enough for a spread read of 128 KiB from two nodes.
	keptConns, keptIdleMax = 6, time.Hour
)

func hello() []byte { return append([]byte(mux.PoolMagic), version) }

// hasRested reports whether the connection may have died unnoticed, as when a router has forgotten it.
func (c *conn) hasRested() bool { return !c.usedAt.IsZero() && time.Since(c.usedAt) > idleMax }

// take returns an idle connection, or nil.
func (ps *peers) take(p *peer) *conn { return ps.takeFor(p, false) }

// takeFor is take. A pipeline gets the connection of the one before, whose congestion window may still be large.
func (ps *peers) takeFor(p *peer, pipeline bool) *conn {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	i := len(p.idle) - 1
	if pipeline {
		if same := slices.Index(p.idle, p.pipelined); same >= 0 {
			i = same
		}
	}
	c := p.idle[i]
	p.idle = slices.Delete(p.idle, i, i+1)
	c.expiry.Stop()
	return c
}

// keep makes a connection idle. It reports false after close.
func (ps *peers) keep(p *peer, c *conn) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.closed {
		return false
	}
	c.usedAt = time.Now().Round(0)
	p.idle = append(p.idle, c)
	c.expiry = time.AfterFunc(idleMax, func() { ps.expire(p, c) })
	return true
}

// expire closes an idle connection, unless a far caller keeps it.
func (ps *peers) expire(p *peer, c *conn) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	i := slices.Index(p.idle, c)
	if i < 0 {
		return
	}
	if progress.IsFar(ps.way) && len(p.idle) <= keptConns && time.Since(c.usedAt) < keptIdleMax {
		c.expiry.Reset(idleMax)
		return
	}
	p.idle = slices.Delete(p.idle, i, i+1)
	_ = c.socket.Close()
}

// closeIdle is for a node that has lost one connection. The others would probably fail too, each after a wait.
func (ps *peers) closeIdle(p *peer) {
	for c := ps.take(p); c != nil; c = ps.take(p) {
		_ = c.socket.Close()
	}
}

func (ps *peers) idleConns(p *peer) int {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return len(p.idle)
}

// openAhead dials in the background, so that the node has so many connections for later requests.
func (ps *peers) openAhead(ctx context.Context, p *peer, conns int) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	missing := conns - len(p.idle) - len(p.gets)
	if missing <= 0 || p.opening || time.Now().Before(p.opensAfter) {
		return
	}
	p.opening = true
	go func() {
		var dials errgroup.Group
		for range missing {
			dials.Go(func() error { return ps.openIdle(ctx, p) })
		}
		err := dials.Wait()

		ps.mu.Lock()
		defer ps.mu.Unlock()
		p.opening = false
		if err != nil {
			p.opensAfter = time.Now().Add(suspectFor)
		}
	}()
}

// openIdle adds an idle connection. Its empty report of damage needs no reply, and makes the node count it as idle too.
func (ps *peers) openIdle(ctx context.Context, p *peer) error {
	ctx, cancel := context.WithTimeout(ctx, transport.HandshakeTimeout+ps.way.Slack())
	defer cancel()
	socket, err := ps.dial(ctx, p.address)
	if err != nil {
		return err
	}
	_, err = socket.Write(slices.Concat(hello(), request{typ: frameDamaged}.encode()))
	if err != nil || !ps.keep(p, &conn{socket: socket, in: newInput(socket)}) {
		_ = socket.Close()
	}
	return err
}
