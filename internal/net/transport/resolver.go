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

	mu   sync.Mutex
	good map[string][]netip.Addr // by lower-case name
}

func newResolver(lookup func(ctx context.Context, host string) ([]netip.Addr, error)) *resolver {
	return &resolver{lookup: lookup, good: map[string][]netip.Addr{}}
}

// resolve returns at least one address, or an error.
func (r *resolver) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	name := strings.ToLower(host)
	var impatient <-chan time.Time
	if r.lastGood(name) != nil {
		impatient = time.After(refreshWait)
	}
	var err error
	select {
	case result := <-r.running.DoChan(name, func() (any, error) { return nil, r.refresh(name) }):
		err = result.Err
	case <-impatient:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if ips := r.lastGood(name); ips != nil {
		return ips, nil
	}
	if dns := new(net.DNSError); stderrors.As(err, &dns) && dns.IsNotFound {
		return nil, errors.New(errors.KindUnavailable,
			"unknown host %s: check the spelling, add the name to DNS or /etc/hosts, or use an IP address", host)
	}
	return nil, errors.New(errors.KindUnavailable,
		"no name server has resolved %s (%v): check /etc/resolv.conf, or use an IP address", host, err)
}

func (r *resolver) lastGood(name string) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.good[name]
}

// refresh looks name up. A failure leaves the last good addresses in place.
func (r *resolver) refresh(name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), lookupMax)
	defer cancel()
	ips, err := r.lookup(ctx, name)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.good[name] == nil && len(r.good) >= namesMax {
		for other := range r.good {
			delete(r.good, other)
			break
		}
	}
	r.good[name] = ips
	return nil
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
