package readconn

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/link"
)

const (
	// ConnsMax bounds the read connections of one client to one node.
	ConnsMax = 16
	// idleMax is how long a client keeps a connection that it does not use.
	idleMax = 10 * time.Second
	// dialTimeout bounds the opening of a connection, with its hello.
	dialTimeout = 2 * time.Second
	// After a failure, no connection to that node is opened for a pause that doubles from pauseMin to pauseMax.
	pauseMin = 100 * time.Millisecond
	pauseMax = 10 * time.Second
)

var (
	errNoConn  = errors.New(errors.KindUnavailable, "no read connection is free")
	errLagging = errors.New(errors.KindNotReached, "the node has not applied the index of the read")
	errFailed  = errors.New(errors.KindIO, "the node has failed the request")
)

// Reply is what a read returns beside its blocks.
type Reply struct {
	Index   uint64 // the applied index at which the blocks were read
	Bitmaps []byte // the presence of the blocks, see Request.Results
}

// Pool is a client's read connections to one node. It is safe for concurrent use.
type Pool struct {
	link    *link.Link
	dial    func(context.Context) (net.Conn, error)
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	dialing sync.WaitGroup

	mu          sync.Mutex
	instance    uint64  // the node's last offer; 0: none
	idle        []*conn // the most recently used is last
	open        int     // connections that are idle, in use or being opened
	pause       retry.Backoff
	pausedUntil time.Time
}

// NewPool returns an empty pool. It dials only after an Offer.
func NewPool(over *link.Link, dial func(context.Context) (net.Conn, error)) *Pool {
	p := &Pool{link: over, dial: dial, pause: retry.Backoff{Min: pauseMin, Max: pauseMax}}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Offer records the instance in a gRPC reply of the node. The node must be known to belong to the client's cluster.
func (p *Pool) Offer(instance uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.instance = instance
}

// Read reads the blocks of r into the buffers of data, which together have exactly their size. It fails at once if no
// connection is free, and then opens one for later reads. It also fails when the node has been silent for patience;
// until then it may not notice the end of ctx. A node that lags is KindNotReached. After an error, the content of data
// is undefined.
func (p *Pool) Read(ctx context.Context, r Request, data [][]byte, patience time.Duration) (Reply, error) {
	c := p.take()
	if c == nil {
		return Reply{}, errNoConn
	}
	reply, status, err := c.exchange(ctx, r, data, patience)
	if err != nil {
		_ = c.Close()
		p.lost()
		return Reply{}, errors.New(errors.KindUnavailable, "read connection: %w", err)
	}
	p.put(c, true)
	switch {
	case status == statusLagging:
		return Reply{}, errLagging
	case status != statusOK || reply.Index < r.MinIndex:
		return Reply{}, errFailed
	}
	return reply, nil
}

// Close closes the idle connections. One that is in use is closed when its read ends.
func (p *Pool) Close() {
	p.mu.Lock()
	p.cancel()
	p.closeIdleLocked()
	p.mu.Unlock()
	p.dialing.Wait()
}

// take returns an idle connection. If there is none, it returns nil and may start to open one.
func (p *Pool) take() *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		c := p.idle[last]
		p.idle = slices.Delete(p.idle, last, last+1)
		return c
	}
	if instance := p.instance; instance != 0 && p.open < ConnsMax && p.ctx.Err() == nil && !time.Now().Before(p.pausedUntil) {
		p.open++
		p.dialing.Go(func() { p.connect(instance) })
	}
	return nil
}

func (p *Pool) connect(instance uint64) {
	ctx, cancel := context.WithTimeout(p.ctx, dialTimeout+p.link.Slack())
	defer cancel()
	raw, err := p.dial(ctx)
	var c *conn
	if err == nil {
		c, err = greet(ctx, raw, instance)
	}
	if err != nil {
		p.lost()
		return
	}
	c.link = p.link
	p.put(c, false)
}

// put makes c idle. replied says that c has just carried a reply.
func (p *Pool) put(c *conn, replied bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if replied {
		p.pause.Reset()
	}
	if c.expiry == nil {
		c.expiry = time.AfterFunc(idleMax, func() { p.expire(c) })
	} else {
		c.expiry.Reset(idleMax)
	}
	p.idle = append(p.idle, c)
	if p.ctx.Err() != nil {
		p.closeIdleLocked()
	}
}

func (p *Pool) expire(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.idle, c); i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
		p.open--
		_ = c.Close()
	}
}

// drop closes a connection whose failure says nothing about the others.
func (p *Pool) drop(c *conn) {
	_ = c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
}

// lost accounts for a connection that has failed or could not be opened. The idle ones would probably fail too, each
// after a wait, so they are closed. The node may have been replaced, so it must repeat its offer.
func (p *Pool) lost() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
	p.instance = 0
	p.closeIdleLocked()
	if now := time.Now(); !now.Before(p.pausedUntil) {
		p.pausedUntil = now.Add(p.pause.Next())
	}
}

func (p *Pool) closeIdleLocked() {
	for _, c := range p.idle {
		c.expiry.Stop()
		_ = c.Close()
	}
	p.open -= len(p.idle)
	p.idle = nil
}
