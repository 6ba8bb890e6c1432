package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// localHeadStart is how long a dial waits for the local socket before it tries TCP, and again before it uses TCP.
	localHeadStart = 250 * time.Millisecond
	// localPause is how long dials leave a local socket alone after TCP has done better.
	localPause = 10 * time.Second
)

var (
	// nextLocalTry maps an address to the earliest time.Time of its next local dial. An address in here counts as this
	// machine's, so a running mount still reaches its node after the machine has lost that address.
	nextLocalTry sync.Map
	localDials   = make(chan struct{}, localStrangersMax)
)

type overTCPKey struct{}

// OverTCP returns a dialer that takes no local socket, and so finds what other machines find. dial is not nil.
func OverTCP(dial DialFunc) DialFunc {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(context.WithValue(ctx, overTCPKey{}, true), addr)
	}
}

func mayTryLocally(ctx context.Context, addr string) bool {
	if ctx.Value(overTCPKey{}) != nil || ctx.Value(openSocketKey{}) != nil || numbering() == nil {
		return false
	}
	next, wasOwn := nextLocalTry.Load(addr)
	return !wasOwn || time.Now().After(next.(time.Time))
}

// isOwnAddress refuses the addresses of other machines, whose names are free for any local user to take.
func isOwnAddress(ctx context.Context, addr string) bool {
	if _, wasOwn := nextLocalTry.Load(addr); wasOwn {
		return true
	}
	host, _, _ := net.SplitHostPort(addr) // here and below, the dial over TCP reports the error
	ips, _ := Resolve(ctx, host)
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return IsOwnIP(ip.AsSlice()) })
}

// IsOwnIP reports whether ip is a loopback address, or belongs to one of this machine's interfaces.
func IsOwnIP(ip net.IP) bool {
	if ip.IsLoopback() {
		return true
	}
	own, _ := net.InterfaceAddrs() // after an error, no address counts as this machine's
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		subnet, isIP := a.(*net.IPNet)
		return isIP && subnet.IP.Equal(ip)
	})
}

// connectLocally returns nil if there is no local socket to try.
func connectLocally(ctx context.Context, addr string) *localConn {
	if !mayTryLocally(ctx, addr) {
		return nil
	}
	select {
	case localDials <- struct{}{}:
	default:
		return nil
	}
	raw, err := (&net.Dialer{Control: refuseDescriptors}).DialContext(ctx, "unix", localName(addr))
	if err != nil {
		<-localDials
		return nil
	}
	socket := newLocalConn(raw, localDials)
	socket.remote.Name = addr
	if !isOwnAddress(ctx, addr) { // checked last, because it may ask a name server
		_ = socket.Close()
		return nil
	}
	return socket
}

type handshakeFunc func(context.Context, net.Conn) (*Conn, error)

// runBounded returns in time even if a stranger blocks the handshake's thread.
func (handshake handshakeFunc) runBounded(ctx context.Context, socket *localConn) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	var conn *Conn
	ended := make(chan error, 1)
	go func() {
		var err error
		conn, err = handshake(ctx, socket)
		ended <- err
	}()
	select {
	case err := <-ended:
		return conn, err
	case <-ctx.Done():
		_ = socket.Close()
		return nil, ctx.Err()
	}
}

// preferLocal connects through the local socket of addr if that works, and otherwise by overTCP. Anybody can take the
// socket's name, so of its failures only a verified node's refusal is reported.
func preferLocal(ctx context.Context, addr string, handshake handshakeFunc,
	overTCP func(context.Context) (*Conn, error),
) (*Conn, error) {
	socket := connectLocally(ctx, addr)
	if socket == nil {
		return overTCP(ctx)
	}
	localFailed := make(chan struct{})
	var tcpErr error
	tryLocal := func(ctx context.Context) (*Conn, error) {
		conn, err := handshake.runBounded(ctx, socket)
		if err != nil {
			close(localFailed)
		}
		return conn, err
	}
	tryTCP := func(ctx context.Context) (conn *Conn, _ error) {
		if conn, tcpErr = overTCP(ctx); tcpErr != nil {
			return nil, tcpErr
		}
		select { // a node that was busy or starting replies to both at once
		case <-localFailed:
		case <-ctx.Done():
		case <-time.After(localHeadStart):
		}
		return conn, nil
	}
	attempts := []func(context.Context) (*Conn, error){tryLocal, tryTCP}
	conn, err := race[*Conn]{
		attempts: len(attempts),
		stagger:  localHeadStart,
		try:      func(ctx context.Context, i int) (*Conn, error) { return attempts[i](ctx) },
		discard:  func(c *Conn) { _ = c.Close() },
	}.run(ctx)
	if IsRefusal(err) && socket.isProven {
		return nil, err
	}
	if err != nil {
		return nil, tcpErr
	}
	var next time.Time
	if conn.plain == nil {
		next = time.Now().Add(localPause)
	}
	nextLocalTry.Store(addr, next)
	return conn, nil
}
