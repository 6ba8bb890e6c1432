package linkcheck

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"dfs/internal/net/transport"
)

const (
	// connectWait is how long no connection may open before that counts as a failure. A further attempt begins every
	// attemptEvery, because the kernel repeats a lost SYN only after a second. If 30% of the packets are lost in each
	// direction, all 30 attempts fail less than once in 100 million probes.
	connectWait  = 3 * time.Second
	attemptEvery = 100 * time.Millisecond
	// heardWithin is the longest silence of an open connection that works. Heartbeats and the reports on pool disks
	// come every second. It is well below connectWait, so a machine that was just switched off does not count.
	heardWithin = 1500 * time.Millisecond
	// roundTripMax is the round trip from which on connectWait is too short to prove anything.
	roundTripMax = time.Second
)

// connectError is the failure of connect.
type connectError struct{ outcome Outcome }

func (e connectError) Error() string { return "no connection opens: " + string(e.outcome) }

// outcomeOf classifies the error of a dial or of an echo.
func outcomeOf(err error) Outcome {
	if err == nil {
		return Passes
	}
	if failed, ok := errors.AsType[connectError](err); ok {
		return failed.outcome
	}
	return Unknown
}

// Connect is the first half of Probe: it only finds out whether a TCP connection opens.
func Connect(ctx context.Context, address string) Outcome {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeMax)
	defer cancel()
	conn, err := transport.Dial(transport.WithSockets(ctx, connect), address)
	if err == nil {
		conn.Close()
	}
	return outcomeOf(err)
}

// connect is a transport.OpenSocket that tries many times, and names its failure with a connectError.
func connect(ctx context.Context, ip netip.Addr, port string) (net.Conn, error) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	attempt := func() {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), port))
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				conn.Close()
			}
		}
	}
	attempts.Go(attempt)
	var lastErr error
	// Counting attempts instead of time keeps a pause of this process from looking like silence.
	ticks := time.Tick(attemptEvery)
	for left := int(connectWait / attemptEvery); left > 0; {
		select {
		case r := <-results:
			if r.err == nil || !isFromNetwork(r.err) {
				return r.conn, r.err
			}
			lastErr = r.err
			// Blocked needs the whole wait, because the connections of a node that stops have just worked too.
			if outcome := judgeFailure(lastErr, port, socketsTo(ip)); outcome != Blocked {
				return nil, connectError{outcome}
			}
		case <-ticks:
			attempts.Go(attempt)
			left--
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, connectError{judgeFailure(lastErr, port, socketsTo(ip))}
}

// isFromNetwork tells the errors of routes and firewalls from those of this process, such as a lack of descriptors.
func isFromNetwork(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains([]syscall.Errno{
		syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EACCES, syscall.EPERM,
	}, errno)
}

// socket is an established TCP connection of this process to another machine.
type socket struct {
	remotePort int
	silence    time.Duration // since it last received data
	roundTrip  time.Duration
}

// judgeFailure says why no connection to a port opens, given the open connections with that machine. dialErr is nil if
// no attempt got a reply.
func judgeFailure(dialErr error, port string, open []socket) Outcome {
	isRefused := errors.Is(dialErr, syscall.ECONNREFUSED)
	outcome := Silent
	if isRefused {
		outcome = Refused
	}
	for _, s := range open {
		switch {
		case dialErr == nil && s.roundTrip >= roundTripMax:
			return Unknown
		case isRefused && strconv.Itoa(s.remotePort) != port: // it may come from a mount beside a stopped node
		case s.silence <= heardWithin:
			outcome = Blocked
		}
	}
	return outcome
}
