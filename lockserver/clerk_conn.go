package lockserver

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
)

// connection is one stream as the clerk uses it. attached, claims and prefetch are
// guarded by SessionClerk.mu.
type connection struct {
	stream   ClientStream
	opening  *opening // nil unless the session is new
	attached bool     // its claims are accepted
	claims   []LockID
	prefetch prefetchState
	heard    atomic.Int64 // when something came last, as time since begun
	renewed  atomic.Int64 // when the lease was renewed on it, likewise
	begun    time.Time
	settling atomic.Bool

	asking bool      // the sender's: whether the leader is another by now is being asked
	moved  chan bool // the answer
}

// unrenewedMax is how many times longer a leader that does not renew the lease is waited for while no other is known.
const unrenewedMax = 4

func (k *connection) hear() { k.heard.Store(int64(time.Since(k.begun))) }

func (k *connection) silence() time.Duration {
	return time.Since(k.begun) - time.Duration(k.heard.Load())
}

func (k *connection) unrenewed() time.Duration {
	return time.Since(k.begun) - time.Duration(k.renewed.Load())
}

// final reports whether err ends the session and not only a stream.
func final(err error) bool {
	switch errors.KindOf(err) {
	case errors.KindDeadWriter, errors.KindWrongToken, errors.KindSessionEnded:
		return true
	}
	return false
}

// run keeps the session attached until it ends: it connects, and again when a
// stream breaks, quickly at first.
func (c *SessionClerk) run() {
	const soonest, latest = 10 * time.Millisecond, 500 * time.Millisecond
	const patience, patienceMax = 2 * time.Second, 15 * time.Second
	fails := 0
	for c.ctx.Err() == nil {
		attached, err := c.connect(min(patience*time.Duration(fails/4+1), patienceMax))
		if c.ctx.Err() != nil {
			return
		}
		if final(err) {
			c.end(err)
			return
		}
		c.mu.Lock()
		c.connectErr = err
		c.mu.Unlock()
		if fails++; attached {
			fails = 0
		}
		wait := soonest << min(fails, 3) // up to 80ms for the first 10s or so
		if fails > 100 {
			wait = latest
		}
		wait += rand.N(wait / 4)
		c.o.Logger.Log(c.ctx, loglimit.Thinned(slog.LevelInfo, fails), "not connected to the lock service; retrying", "session", c.Session().Writer, "in", wait, "error", err)
		if retry.Sleep(c.ctx, wait) != nil {
			return
		}
	}
}

// connect opens a stream, attaches, claims, and serves until it breaks.
// patience bounds the time until the claims are accepted.
func (c *SessionClerk) connect(patience time.Duration) (attached bool, err error) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	k := &connection{moved: make(chan bool, 1)}
	isExcused := func() bool { return k.settling.Load() || c.sendsSlowly() }
	deadline, cancelDeadline := progress.WithTimeoutWhile(ctx, patience+c.o.Link.Slack(), isExcused)
	defer cancelDeadline()
	disarmDeadline := context.AfterFunc(deadline, cancel)
	stream, err := c.t.Dial(ctx)
	if err != nil {
		return false, err
	}
	k.stream, k.begun = stream, time.Now()
	defer func() { stream.Close(err) }()
	if err = c.attach(k); err != nil {
		return false, err
	}
	defer c.detach(k)
	if k.opening != nil || !c.hasLapsed() { // a lapsed session sends no more claims, and only ends
		c.letSettle(ctx, k)
		if err = c.claim(k); err != nil {
			return false, err
		}
	}
	disarmDeadline()
	cancelDeadline()
	sent := make(chan error, 1)
	go func() {
		err := c.sender(ctx, k)
		if ctx.Err() == nil {
			stream.Close(err)
		}
		sent <- err
	}()
	err = c.receive(k)
	cancel()
	if e := <-sent; !final(err) && e != nil && ctxFree(e) {
		err = e
	}
	return true, err
}

// ctxFree reports that an error is more than the end of a context.
func ctxFree(err error) bool {
	k := errors.KindOf(err)
	return k != errors.KindInterrupted && k != errors.KindTimeout
}

// attach says hello and takes the welcome: the session has left its older epoch.
func (c *SessionClerk) attach(k *connection) error {
	h := newHello(c.Session())
	h.Name, h.TTL = c.o.Name, c.o.TTL
	c.outbox.Obey(0) // until this leader demands notices; it publishes a gap for the time between
	first := &ClientMsg{Hello: h, Away: c.helloPart()}
	if err := k.stream.Send(first); err != nil {
		return err
	}
	if h.Writer == 0 {
		k.opening = c.sendOpening(k.stream)
	}
	m, err := k.stream.Recv()
	if err != nil {
		return err
	}
	c.mu.Lock()
	w := m.Welcome
	if w == nil || w.Writer == 0 || w.TTL <= 0 || c.ses.Writer != 0 && w.Writer != c.ses.Writer || m.Epoch < c.epoch || m.Epoch == 0 {
		c.mu.Unlock()
		return errors.New(errors.KindUnavailable, "the lock service replied for an older term or another session: that node is no longer the leader")
	}
	if m.Epoch > c.epoch {
		c.epoch, c.newest = m.Epoch, 0
	}
	c.ses.Writer, c.ttl = w.Writer, w.TTL
	c.conn = k
	c.out = ClientMsg{}
	clear(c.lease.sent)
	if m.Away.Lapsed {
		c.lapsedLocked()
	}
	onEpoch := c.onEpoch
	c.mu.Unlock()
	k.hear()
	if onEpoch != nil {
		onEpoch(m.Epoch)
	}
	return nil
}

// detach forgets a stream that broke: what was asked on it is asked again.
func (c *SessionClerk) detach(k *connection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != k {
		return
	}
	c.conn = nil
	k.prefetch.finish(k.prefetch.sent)
	c.out = ClientMsg{}
	c.table.dormant.areClaimed = false
	for _, l := range c.table.locks {
		l.asked, l.claimed = None, None
		c.tidyLocked(l)
	}
}

// receive takes messages until the stream breaks.
func (c *SessionClerk) receive(k *connection) error {
	for {
		m, err := k.stream.Recv()
		if err != nil {
			return err
		}
		k.hear()
		c.take(k, m)
	}
}

// take takes one message. One of another epoch than that attached to, or on a
// stream that is not the newest, is dropped.
func (c *SessionClerk) take(k *connection, m *ServerMsg) {
	c.mu.Lock()
	if c.conn != k || m.Epoch != c.epoch || c.ended != nil {
		c.mu.Unlock()
		return
	}
	c.obeyLocked(m)
	if k.attached {
		c.heardLocked()
	}
	unnoticed := m.Renewed != 0 && c.renewedLocked(m.Renewed)
	if m.Renewed != 0 {
		k.renewed.Store(k.heard.Load())
	}
	for _, g := range m.Grants {
		c.grantLocked(g)
	}
	for _, b := range m.Brought {
		c.broughtLocked(b)
	}
	for _, r := range m.Revokes {
		c.revokeLocked(r)
	}
	for _, id := range m.Away.Declined {
		c.declinedLocked(LockID(id))
	}
	c.unallocatedLocked(m.Away.Unallocated)
	k.prefetch.finish(m.Prefetched)
	for _, f := range m.Files {
		if f.Drain != 0 {
			c.drainLocked(k, f)
		} else {
			c.files.replied(f, &c.out)
		}
	}
	if m.Sync != 0 {
		c.syncLocked(syncRequest{k, m.Sync, m.Recall, m.EndGrants})
	}
	long := c.noteBlockersLocked(m.Blockers)
	h := c.holder
	c.mu.Unlock()
	chans.Wake(c.wake)
	c.logLongWaits(long)
	if unnoticed {
		c.wg.Go(h.LeaseExpired) // it had run out while this process was paused, and is back
	}
}

// sender sends what collects, and keep-alives, until the stream breaks or
// nothing has come on it for SilenceMax and the link's slack.
func (c *SessionClerk) sender(ctx context.Context, k *connection) error {
	every := min(c.o.KeepAliveEvery, c.leaseTTL()/3)
	patience := c.leaseTTL() / 2
	tick := time.NewTicker(max(every/4, time.Millisecond))
	defer tick.Stop()
	var kept, awake time.Time
	for {
		now := time.Now()
		if !awake.IsZero() && now.Sub(awake) > c.o.SilenceMax/2 {
			k.hear() // it was this process that paused
			k.renewed.Store(k.heard.Load())
		}
		awake = now
		silence := k.silence()
		if silence > c.o.SilenceMax && silence > c.o.SilenceMax+c.o.Link.Slack() && !k.settling.Load() {
			return errors.New(errors.KindUnavailable, "the lock service has not replied for %v", c.o.SilenceMax)
		}
		if err := c.stillLeads(ctx, k, patience); err != nil {
			return err
		}
		m := c.collect(now.Sub(kept) >= every)
		if m.KeepAlive != 0 {
			kept, m.Report = now, c.nextReport(now)
		}
		if err := c.announce(k.stream, m); err != nil {
			return err
		}
		if err := sendClientPieces(k.stream, m); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-c.wake:
		case <-tick.C:
			c.returnIdleDelegations()
		}
	}
}

// stillLeads is an error if the stream should be given up because the server answers on it, but has not renewed the lease for longer than
// patience: it may have been deposed without knowing. Unless another node leads by now, a leader that is merely slow to
// prove itself is kept: a new stream to it would have to wait for the same. But for so long only, then anything is worth a try.
func (c *SessionClerk) stillLeads(ctx context.Context, k *connection, patience time.Duration) error {
	since := k.unrenewed()
	if since <= patience || k.settling.Load() {
		return nil
	}
	if since <= unrenewedMax*patience {
		select {
		case moved := <-k.moved:
			k.asking = false
			if !moved {
				return nil
			}
		default:
			if !k.asking {
				k.asking = true
				c.wg.Go(func() { k.moved <- k.stream.Moved(ctx) })
			}
			return nil
		}
	}
	return errors.New(errors.KindUnavailable, "the lock service answers, but has not renewed the lease for %v: looking for another leader", since)
}

func (c *SessionClerk) leaseTTL() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ttl
}

// collect takes what collected; with a keep-alive its time of sending is
// noted, before it is sent.
func (c *SessionClerk) collect(keepAlive bool) *ClientMsg {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.out
	c.out = ClientMsg{}
	if keepAlive {
		c.lease.seq++
		m.KeepAlive = c.lease.seq
		c.lease.sent[m.KeepAlive] = c.o.Clock()
		delete(c.lease.sent, m.KeepAlive-min(m.KeepAlive, 256))
	}
	return &m
}

// sendClientPieces sends m in messages of bounded size, in the order of its fields.
func sendClientPieces(stream ClientStream, m *ClientMsg) error {
	end := m.End
	for {
		piece := ClientMsg{KeepAlive: m.KeepAlive, Synced: m.Synced, Report: m.Report}
		m.KeepAlive, m.Synced, m.Report = 0, 0, nil
		piece.Releases, m.Releases = split(m.Releases)
		if len(m.Releases) == 0 {
			piece.Acquires, m.Acquires = split(m.Acquires)
			piece.Away.Optional, m.Away.Optional = split(m.Away.Optional)
			piece.Files, m.Files = split(m.Files)
			piece.Reads, m.Reads = split(m.Reads)
		}
		if piece.KeepAlive != 0 || piece.Synced != 0 || len(piece.Releases)+len(piece.Acquires)+len(piece.Files) > 0 {
			if err := stream.Send(&piece); err != nil {
				return err
			}
		}
		if len(m.Releases)+len(m.Acquires)+len(m.Files) == 0 {
			break
		}
	}
	for i := range m.Prefetches {
		if err := stream.Send(&ClientMsg{Prefetches: m.Prefetches[i : i+1]}); err != nil {
			return err
		}
	}
	if end != nil {
		return stream.Send(&ClientMsg{End: end})
	}
	return nil
}
