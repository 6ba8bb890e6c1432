package share

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/chans"
)

const (
	// usersMax is the number of logged-in connections at which a share stops accepting.
	usersMax = 256
	// connectionsMax leaves room for logins while nearly all users' places are taken.
	connectionsMax = usersMax + 64
	// placesPerAccount bounds the connections of one account that are safe from eviction.
	placesPerAccount = 32
	// loginGrace is how long a new connection is safe from eviction, so that a burst of users do not evict each other.
	loginGrace = 250 * time.Millisecond
)

// places is a listener with a bound on its connections. A connection is a stranger's until LoggedIn is called.
// If no place is free, a new connection evicts a stranger, so only users can make users wait.
type places struct {
	net.Listener
	ctx     context.Context // ends at Close
	cancel  context.CancelFunc
	changed chan struct{} // wakes Accept

	mu   sync.Mutex
	open []*place // oldest first
}

// place is a connection of places.
type place struct {
	net.Conn
	owner    *places
	ctx      context.Context // ends at Close
	cancel   context.CancelFunc
	network  netip.Prefix
	accepted time.Time
	isUser   bool   // guarded by owner.mu
	account  string // of a user; guarded by owner.mu
}

func newPlaces(l net.Listener) *places {
	ctx, cancel := context.WithCancel(context.Background())
	return &places{Listener: l, ctx: ctx, cancel: cancel, changed: make(chan struct{}, 1)}
}

// Peer returns the address in a connection's HOST:PORT. The peer of a Unix socket counts as 127.0.0.1.
func Peer(remote string) netip.Addr {
	peer, err := netip.ParseAddrPort(remote)
	if err != nil {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return peer.Addr().Unmap().WithZone("")
}

// Network returns the addresses that count as one client: an IPv4 address, or an IPv6 /64.
func Network(addr netip.Addr) netip.Prefix {
	return netip.PrefixFrom(addr, min(addr.BitLen(), 64)).Masked()
}

// LoggedIn protects a connection that came from Listen against eviction.
func LoggedIn(conn net.Conn) { LoggedInAs(conn, "") }

// LoggedInAs is LoggedIn for an account, whose connections beyond its limit stay open to eviction. "" has no limit.
func LoggedInAs(conn net.Conn, account string) {
	c, ok := conn.(*place)
	if !ok {
		return
	}
	c.owner.update(func() {
		c.isUser = false
		c.account = account
		c.isUser = account == "" || c.owner.placesOf(account) < placesPerAccount
	})
}

// placesOf needs p.mu.
func (p *places) placesOf(account string) (count int) {
	for _, c := range p.open {
		if c.isUser && c.account == account {
			count++
		}
	}
	return count
}

// LoggedOut undoes LoggedIn.
func LoggedOut(conn net.Conn) {
	if c, ok := conn.(*place); ok {
		c.owner.update(func() { c.isUser = false })
	}
}

// WhileOpen returns a context that ends when the share closes or evicts a connection that came from Listen.
func WhileOpen(conn net.Conn) context.Context {
	if c, ok := conn.(*place); ok {
		return c.ctx
	}
	return context.Background()
}

func (p *places) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	chans.Wake(p.changed)
}

// Accept must not be called concurrently.
func (p *places) Accept() (net.Conn, error) {
	conn, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &place{Conn: conn, owner: p, network: Network(Peer(conn.RemoteAddr().String()))}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	for !p.tryAdd(c) {
		select {
		case <-p.changed:
		case <-time.After(loginGrace):
		case <-p.ctx.Done():
			_ = c.Close()
			return nil, net.ErrClosed
		}
	}
	return c, nil
}

func (p *places) tryAdd(c *place) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	strangers := slices.DeleteFunc(slices.Clone(p.open), func(other *place) bool { return other.isUser })
	if len(p.open)-len(strangers) >= usersMax {
		return false
	}
	if len(p.open) == connectionsMax {
		victim := oldestOfLargestNetwork(strangers)
		if time.Since(victim.accepted) < loginGrace {
			return false
		}
		p.remove(victim)
		_ = victim.Conn.Close()
	}
	c.accepted = time.Now()
	p.open = append(p.open, c)
	return true
}

// oldestOfLargestNetwork makes a flood from one network evict only its own connections.
func oldestOfLargestNetwork(strangers []*place) *place {
	counts := map[netip.Prefix]int{}
	for _, c := range strangers {
		counts[c.network]++
	}
	return slices.MaxFunc(strangers, func(a, b *place) int { return counts[a.network] - counts[b.network] })
}

// remove needs p.mu.
func (p *places) remove(c *place) {
	c.cancel()
	p.open = slices.DeleteFunc(p.open, func(other *place) bool { return other == c })
}

func (p *places) Close() error {
	p.cancel()
	return p.Listener.Close()
}

func (c *place) Close() error {
	c.owner.update(func() { c.owner.remove(c) })
	return c.Conn.Close()
}
