package cluster

import (
	"context"
	"net"
	"net/netip"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"dfs/internal/base/parse"
)

// callerKey names the trailer of Info that has the caller's address, as the node sees it.
const callerKey = "dfs-caller"

func reportCaller(ctx context.Context) {
	if caller, ok := peer.FromContext(ctx); ok {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(callerKey, caller.Addr.String())) // it fails only for a call that has ended
	}
}

// timeInfo makes a call of Info on the control connection. If that leads through a relay, the link learns of the reply.
func (c *Conn) timeInfo(call func(...grpc.CallOption) error) error {
	var trailer metadata.MD
	var ends peer.Peer
	asked := time.Now()
	if err := call(grpc.Trailer(&trailer), grpc.Peer(&ends)); err != nil {
		return err
	}
	if seen := trailer.Get(callerKey); len(seen) > 0 && isRelayed(ends.LocalAddr, ends.Addr, seen[0]) {
		c.opt.Link.NoteRelayedReply(*c.controlSocket.Load(), asked, func() { repliesWithin(c.ClientConn, SilenceMax) })
	}
	return nil
}

// isRelayed reports whether a program on the client's or the node's machine forwards a connection. seen is the client's
// address at the node. A difference alone proves nothing, because NAT changes that address too.
func isRelayed(local, remote net.Addr, seen string) bool {
	own, isTCP := local.(*net.TCPAddr)
	caller, err := netip.ParseAddrPort(seen)
	if !isTCP || err != nil {
		return false
	}
	if isDirect := own.Port == int(caller.Port()) && own.IP.Equal(caller.Addr().AsSlice()); isDirect {
		return false
	}
	endsAtNode := caller.Addr().IsLoopback() || caller.Addr().String() == parse.Host(remote.String())
	return endsAtNode || SameHost(remote.String())
}
