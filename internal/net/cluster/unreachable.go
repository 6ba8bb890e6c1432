package cluster

import (
	stderrors "errors"
	"net"
	"syscall"
)

// redialIfUnreachable ends gRPC's pause between two dials if the last one found no way to the node. That pause would
// add a second to the end of each gap in the link. It stays for a node that refuses, because only such a node is
// burdened by dials.
func (n *node) redialIfUnreachable() {
	if err := n.watch.lastDial.Load(); err != nil && isUnreachable(*err) {
		n.conn.ResetConnectBackoff()
	}
}

func isUnreachable(dialErr error) bool {
	op, ok := stderrors.AsType[*net.OpError](dialErr)
	return ok && op.Op == "dial" && !stderrors.Is(op, syscall.ECONNREFUSED)
}
