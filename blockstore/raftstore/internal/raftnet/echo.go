package raftnet

import (
	"context"
	stderrors "errors"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/net/transport"
)

// An echo tests the path to a member with one full packet in each direction. It is a request on the append wire that
// has the term 0 and no entries, and whose id is the padding. The member returns the padding without asking raft, so
// its disk plays no part.

const (
	// echoTimeoutMin is the least time for a dial, and again for an echo. TCP sends three SYNs in that time.
	echoTimeoutMin = 4 * time.Second
	// paddingMax is the largest usual MTU.
	paddingMax = 9216
)

// pathFault is what does not pass between two members. The values are part of a complaint.
type pathFault string

const (
	noFault        pathFault = ""
	noConnections  pathFault = "connections"
	noLargePackets pathFault = "large packets"
	// turnedAway means that the member has refused or closed a connection, as a crowded one does. So the path works.
	turnedAway pathFault = "turned away"
	// damagedEntries is found by verifyRequest, and not by an echo.
	damagedEntries pathFault = "damaged entries"
)

func (f pathFault) blamesPath() bool { return f == noConnections || f == noLargePackets }

// explain describes the fault of the node at the far end.
func (f pathFault) explain() string {
	switch f {
	case noConnections:
		return "new connections do not reach it; check its firewall"
	case noLargePackets:
		return "large packets to or from it are lost; check the MTU of its interface and of its switch port"
	case damagedEntries:
		return "its log entries arrive damaged; check its memory and its link"
	default:
		return "it does not accept a new connection now"
	}
}

func isEcho(req *raft.AppendEntriesRequest) bool { return req.Term == 0 && len(req.Entries) == 0 }

// path tests the way to one member. It is not safe for concurrent use.
type path struct {
	stream  *stream
	target  raft.ServerAddress
	timeout time.Duration
	kept    *appendConn // of an earlier test, or nil
}

func (t *Transport) pathTo(target raft.ServerAddress) *path {
	return &path{stream: t.wire.stream, target: target, timeout: max(echoTimeoutMin, 5*t.elections.heartbeat)}
}

// testPath tests the path to a member once.
func (t *Transport) testPath(ctx context.Context, target raft.ServerAddress) pathFault {
	p := t.pathTo(target)
	defer p.keep(nil)
	return p.test(ctx)
}

// CheckPath fails unless a new connection to the member carries large packets before ctx ends.
func (t *Transport) CheckPath(ctx context.Context, target raft.ServerAddress) error {
	if fault := t.testPath(ctx, target); fault != noFault {
		return stderrors.New(fault.explain())
	}
	return nil
}

// test opens a new connection and sends an echo.
//
// A TLS handshake has large packets too, so one that stalls may mean either a wrong MTU or a busy member. To tell them
// apart, the echo uses the connection of the test before, if there is one.
func (p *path) test(ctx context.Context) pathFault {
	if p.kept == nil {
		fresh, fault := p.dial(ctx)
		if fresh == nil {
			return fault
		}
		p.keep(fresh)
		return p.echo(ctx)
	}
	echoed := make(chan pathFault)
	go func() { echoed <- p.echo(ctx) }()
	fresh, dialFault := p.dial(ctx)
	echoFault := <-echoed
	if fresh != nil {
		p.keep(fresh)
	}
	if dialFault == noConnections {
		return noConnections
	}
	return echoFault
}

func (p *path) dial(ctx context.Context) (*appendConn, pathFault) {
	conn, err := p.stream.dialWithin(ctx, p.target, p.timeout)
	if err != nil {
		return nil, faultOf(err)
	}
	if socket, ok := transport.SocketOf(rawConn(conn)).(*net.TCPConn); ok {
		// A FIN would wait behind a lost packet, and the connection would keep one of the member's slots for minutes.
		_ = socket.SetLinger(0)
	}
	return newAppendConn(conn), noFault
}

// echo uses the kept connection, and closes it after a failure.
func (p *path) echo(ctx context.Context) pathFault {
	c := p.kept
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { c.conn.Close() })
	request := &raft.AppendEntriesRequest{ID: make([]byte, segmentBytes(c.raw))}
	c.frame, _, _, _ = encodeAppend(c.frame, request, nil)
	_, err := c.conn.Write(c.frame)
	if err == nil {
		_, err = readReply(c.r, new(raft.AppendEntriesResponse))
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		p.keep(nil)
		return faultOf(err)
	}
	return noFault
}

// keep closes the kept connection, and keeps c, which may be nil.
func (p *path) keep(c *appendConn) {
	if p.kept != nil {
		p.kept.conn.Close()
	}
	p.kept = c
}

// faultOf classifies the error of a dial or an echo.
func faultOf(err error) pathFault {
	var operation *net.OpError
	var failure net.Error
	switch {
	case stderrors.As(err, &operation) && operation.Op == "dial":
		return noConnections
	case stderrors.As(err, &failure) && failure.Timeout():
		return noLargePackets
	}
	return turnedAway
}

// segmentBytes returns how many bytes fill a packet of conn, up to paddingMax.
func segmentBytes(conn net.Conn) int {
	size := paddingMax
	transport.Control(conn, func(fd int) {
		if mss, err := syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_MAXSEG); err == nil {
			size = min(size, mss)
		}
	})
	return size
}
