package poolrpc

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// suspectFor is how long a disk is avoided after a failure.
const suspectFor = 30 * time.Second

// Options of Dial. The zero value is valid.
type Options struct {
	Log       *slog.Logger
	LocalNode string             // the node in whose process the client runs
	Failed    selfcheck.Reporter // hears of wrong parity; may be nil
}

// Client reads the pool. It is safe for concurrent use.
type Client struct {
	Options
	cluster   *cluster.Cluster
	peers     *peers
	locations locationCache
	suspects  suspects
	slots     slotCache
	spreading spreading
	coder     *stripe.Coder
	streams   atomic.Int32 // requests for several slots that are being received
	reading   atomic.Int32 // calls of Get and TryGet in progress
	rotation  int          // makes clients choose differently among equal copies

	awaitInput func(net.Conn) bool // pollInput, except in tests

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
}

var (
	_ pool.Reader    = (*Client)(nil)
	_ pool.Inspector = (*Client)(nil)
)

// Dial returns a client of cl's pool. It does no I/O.
func Dial(cl *cluster.Cluster, o Options) *Client {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	c := &Client{Options: o, cluster: cl, peers: newPeers(cl.Link(), cl.Dialer()), coder: stripe.NewCoder(),
		rotation: rand.IntN(1 << 16), awaitInput: pollInput}
	c.coder.Failed = o.Failed
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close ends the calls in progress, and closes the pool connections. The cluster stays open.
func (c *Client) Close() {
	c.cancel()
	c.peers.close()
}

// untilClose returns a context that also ends with Close.
func (c *Client) untilClose(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	if c.ctx.Err() != nil {
		cancel()
	}
	detach := context.AfterFunc(c.ctx, cancel)
	return ctx, func() {
		detach()
		cancel()
	}
}

// distance is 0 for this node, 1 for this machine, and otherwise 2.
func (c *Client) distance(at pool.Location) int {
	switch {
	case at.Node == c.LocalNode:
		return 0
	case c.peers.at(at.Address).sameHost:
		return 1
	}
	return 2
}

// suspects are the disks that have failed lately.
type suspects struct {
	mu    sync.Mutex
	until map[slot.DiskID]time.Time
}

// add reports whether the disk is a new suspect.
func (s *suspects) add(disk slot.DiskID, period time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = map[slot.DiskID]time.Time{}
	}
	known := time.Now().Before(s.until[disk])
	s.until[disk] = time.Now().Add(period)
	return !known
}

func (s *suspects) list() []slot.DiskID {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.until, func(_ slot.DiskID, until time.Time) bool { return !time.Now().Before(until) })
	return slices.Sorted(maps.Keys(s.until))
}
