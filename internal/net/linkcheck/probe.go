package linkcheck

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/linkpb"
)

const (
	// ProbeTimeMax bounds a probe.
	ProbeTimeMax = 4500 * time.Millisecond
	// headStart is how long the first echo runs alone. On a healthy network it is the only one.
	headStart = 750 * time.Millisecond
	// comparisons is how many echoes in a row must return in small packets, each beside a large one that does not.
	comparisons = 5
	// graceMin is the least time that the large echoes get after that. It lets TCP repeat a lost packet.
	graceMin = 1500 * time.Millisecond
	// paddingBytesMax fills a jumbo frame.
	paddingBytesMax = 10 << 10
)

// Probe checks the link from this machine to a node. A nil dial is transport.Dial. If dial is not built on that, the
// outcome is Passes or Unknown.
func Probe(ctx context.Context, dial transport.DialFunc, to Peer) Link {
	var echoes sync.WaitGroup
	defer echoes.Wait()
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeMax)
	defer cancel()
	connected := make(chan net.Interface, 1)
	var isLocal atomic.Bool
	open := func(ctx context.Context, ip netip.Addr, port string) (net.Conn, error) {
		conn, err := connect(ctx, ip, port)
		if err == nil {
			isLocal.Store(cluster.SameHost(conn.RemoteAddr().String()))
			select {
			case connected <- interfaceOf(conn):
			default:
			}
		}
		return conn, err
	}
	first := make(chan error, 1)
	echoes.Go(func() {
		first <- echo(transport.WithSockets(ctx, open), dial, to.Address)
		cancel()
	})
	select {
	case <-ctx.Done():
	case local := <-connected:
		outcome, passingBytes := compareSizes(ctx, func(ctx context.Context, packetBytes int) error {
			return echo(transport.WithSockets(ctx, packetsOf(packetBytes)), dial, to.Address)
		})
		if outcome == Passes {
			return Link{To: to, Outcome: Passes, IsLocal: isLocal.Load()}
		}
		if outcome == LargePackets && passingBytes < local.MTU {
			return Link{To: to, Outcome: outcome, Interface: local.Name, MTU: local.MTU, PassingBytes: passingBytes}
		}
	}
	outcome := outcomeOf(<-first)
	return Link{To: to, Outcome: outcome, IsLocal: isLocal.Load()}
}

// compareSizes finds out whether the size of packets decides if an echo returns. With LargePackets, it also returns the
// largest size that has worked.
func compareSizes(ctx context.Context, echo func(ctx context.Context, packetBytes int) error) (Outcome, int) {
	if retry.Sleep(ctx, headStart) != nil {
		return Unknown, 0
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var echoes sync.WaitGroup
	var mu sync.Mutex
	largePasses, passingBytes := false, smallPacketBytes
	try := func(packetBytes int) {
		if echo(ctx, packetBytes) != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		passingBytes = max(passingBytes, packetBytes)
		if packetBytes == fullSize {
			largePasses = true
			cancel()
		}
	}
	began := time.Now()
	var err error
	for i := 0; i < comparisons && err == nil; i++ {
		echoes.Go(func() { try(fullSize) })
		err = echo(ctx, smallPacketBytes)
	}
	if err == nil {
		for _, mtu := range usualMTUs {
			echoes.Go(func() { try(mtu) })
		}
		err = retry.Sleep(ctx, max(graceMin, time.Since(began)))
	}
	cancel()
	echoes.Wait()
	switch {
	case largePasses:
		return Passes, 0
	case err != nil:
		return Unknown, 0
	}
	return LargePackets, passingBytes
}

// echo opens a connection, and exchanges enough bytes to fill a packet in each direction.
func echo(ctx context.Context, dial transport.DialFunc, address string) error {
	socket, err := transport.ForDisks(dial)(ctx, address)
	if err != nil {
		return err
	}
	padding := make([]byte, min(cmp.Or(interfaceOf(socket).MTU, ethernetPacketBytes), paddingBytesMax))
	return callOver(socket, func(conn *grpc.ClientConn) error {
		_, err := linkpb.NewLinksClient(conn).Echo(ctx, &linkpb.Padding{Padding: padding})
		return err
	})
}

// callOver runs gRPC on an open connection, and closes that. gRPC's own dial loses the context and the error's type.
func callOver(socket net.Conn, call func(*grpc.ClientConn) error) error {
	defer socket.Close()
	unused := make(chan net.Conn, 1)
	unused <- socket
	close(unused)
	dialOnce := func(context.Context, string) (net.Conn, error) {
		if conn, ok := <-unused; ok {
			return conn, nil
		}
		return nil, net.ErrClosed
	}
	conn, err := grpc.NewClient(cluster.DialTarget("node"), cluster.DialOptions(nil, dialOnce)...)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return call(conn)
}
