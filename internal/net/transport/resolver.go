package transport

import (
	"context"
	stderrors "errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"dfs/internal/base/errors"
)

const (
	// refreshWait is how long a dial waits for fresh addresses before it uses the last good ones.
	refreshWait = 100 * time.Millisecond
	// storedWait replaces refreshWait for the addresses from a file. They may be months old, so the second name server
	// gets time to reply.
	storedWait = nextServerAfter + 2*refreshWait
	// nextServerAfter is how long a name server may be silent before the next one is asked as well.
	nextServerAfter = 500 * time.Millisecond
	// serversMax is the number of name servers that resolv.conf can hold.
	serversMax = 3
	// lookupMax bounds one lookup.
	lookupMax = time.Minute
	// namesMax bounds the names whose addresses are kept.
	namesMax = 1024
)

// resolver looks host names up and keeps the last good addresses of each.
type resolver struct {
	lookup  func(ctx context.Context, host string) ([]netip.Addr, error)
	running singleflight.Group

	mu       sync.Mutex
	good     hosts
	stored   hosts // by earlier processes
	verified hosts // that last passed TLS
}

func newResolver(lookup func(ctx context.Context, host string) ([]netip.Addr, error)) *resolver {
	return &resolver{lookup: lookup, good: hosts{}, stored: hosts{}, verified: hosts{}}
}

// resolve returns at least one address, or an error.
func (r *resolver) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	name := strings.ToLower(host)
	var err error
	select {
	case result := <-r.running.DoChan(name, func() (any, error) { return r.refresh(context.Background(), name) }):
		err = result.Err
	case <-r.patience(name):
	case <-ctx.Done():
		err = ctx.Err()
	}
	if ips := r.lastGood(name); ips != nil {
		return ips, nil
	}
	return nil, explainLookup(host, err)
}

// UnknownHostAdvice is the next step after ErrUnknownHost.
const UnknownHostAdvice = "check the spelling, add the name to DNS or /etc/hosts, or use an IP address " +
	"(dfs uses neither mDNS nor NSS modules)"

// ErrUnknownHost is the cause of a failed lookup that waiting will not cure.
var ErrUnknownHost = stderrors.New("unknown host")

func explainLookup(host string, err error) error {
	dns, hasEnded := stderrors.AsType[*net.DNSError](err)
	// systemd-resolved replies to a name of mDNS with a server failure.
	_, domain, _ := strings.Cut(strings.TrimSuffix(host, "."), ".")
	isMDNS := strings.EqualFold(domain, "local")
	if hasEnded && (dns.IsNotFound || isMDNS) {
		return errors.New(errors.KindUnavailable, "%w %s: %s", ErrUnknownHost, host, UnknownHostAdvice)
	}
	return errors.New(errors.KindUnavailable,
		"no name server has resolved %s (%v): check /etc/resolv.conf, or use an IP address", host, err)
}

// patience fires when a dial should stop waiting for its lookup. It is nil if there is nothing to fall back on.
func (r *resolver) patience(name string) <-chan time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.good[name] != nil:
		return time.After(refreshWait)
	case r.stored[name] != nil:
		return time.After(storedWait)
	}
	return nil
}

// lastGood adopts the stored addresses of a name that has no others, so that only its first dials wait storedWait.
func (r *resolver) lastGood(name string) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.good[name] == nil && r.stored[name] != nil {
		r.good.put(name, r.stored[name])
	}
	return r.good[name]
}

// refresh looks name up. A failure leaves the last good addresses in place.
func (r *resolver) refresh(ctx context.Context, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupMax)
	defer cancel()
	ips, err := r.lookup(ctx, name)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.good.put(name, ips)
	return ips, nil
}

// put sets the addresses of a name. It forgets another name if there are too many.
func (h hosts) put(name string, ips []netip.Addr) {
	if h[name] == nil && len(h) >= namesMax {
		for other := range h {
			delete(h, other)
			break
		}
	}
	h[name] = ips
}

// lookup asks the system's resolver and, while that is silent, the later name servers. Only the system's resolver
// can fail the lookup: a later server may be a public one that does not know the site's names.
func lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	return race[[]netip.Addr]{
		attempts:     serversMax,
		stagger:      nextServerAfter,
		firstDecides: true,
		try: func(ctx context.Context, i int) ([]netip.Addr, error) {
			ips, err := skippingServers(i).LookupNetIP(ctx, "ip", host)
			for i, ip := range ips {
				ips[i] = ip.Unmap()
			}
			return ips, err
		},
	}.run(ctx)
}

var errSkipped = stderrors.New("this name server is being asked already")

// skippingServers returns a resolver that passes over the first n name servers. Go's resolver moves on to the next
// server at once when it cannot dial one.
func skippingServers(n int) *net.Resolver {
	if n == 0 {
		return net.DefaultResolver
	}
	var mu sync.Mutex
	var skipped []string
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, server string) (net.Conn, error) {
		mu.Lock()
		if len(skipped) < n && !slices.Contains(skipped, server) {
			skipped = append(skipped, server)
		}
		skip := slices.Contains(skipped, server)
		mu.Unlock()
		if skip {
			return nil, errSkipped
		}
		return new(net.Dialer).DialContext(ctx, network, server)
	}}
}
