package cluster

import (
	"context"
	stderrors "errors"
	"net"
	"sync/atomic"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
)

// RefusalWatch finds out whether a node has refused a client. gRPC keeps only the text of a dial's error, and reports
// each as unavailable. The zero value is ready for use, for one node.
type RefusalWatch struct {
	lastDial atomic.Pointer[error]
}

// Dialer returns dial with its outcomes recorded. A nil dial is transport.Dial.
func (w *RefusalWatch) Dialer(dial Dialer) Dialer {
	if dial == nil {
		dial = transport.Dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		w.lastDial.Store(&err)
		return conn, err
	}
}

// Refusal takes the error of a client's first call to the node at addr. If a retry cannot cure it, Refusal returns
// the cause with KindForeign. Otherwise it returns nil.
func (w *RefusalWatch) Refusal(addr string, err error) error {
	if errors.Is(err, errors.KindAccess) {
		return errors.New(errors.KindForeign, "node %s refuses: %w", addr, err)
	}
	if dialErr := w.lastDial.Load(); errors.Is(err, errors.KindUnavailable) && dialErr != nil && transport.IsRefusal(*dialErr) {
		return *dialErr
	}
	return nil
}

// HostReplied reports whether the last dial has got a connection, or has found that nothing listens on the port.
func (w *RefusalWatch) HostReplied() bool {
	dialErr := w.lastDial.Load()
	return dialErr != nil && (*dialErr == nil || stderrors.Is(*dialErr, syscall.ECONNREFUSED))
}

// FoundLockedStore reports whether the last dial to addr has found a member whose store is locked.
func (c *Cluster) FoundLockedStore(addr string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[addr]
	if n == nil {
		return false
	}
	dialErr := n.watch.lastDial.Load()
	return dialErr != nil && stderrors.Is(*dialErr, transport.ErrLocked)
}

// noteRefusalLocked records the outcome of a question to n.
func (c *Cluster) noteRefusalLocked(n *node, err error) {
	refusal := n.watch.Refusal(n.addr, err)
	if refusal != nil && n.refusal == nil && c.reached {
		c.opts.Log.Warn("cannot connect to a node", "cause", refusal)
	}
	n.refusal = refusal
	c.reached = c.reached || err == nil
}

// refusalLocked returns a node's refusal of a client that no node has ever answered. A client that has worked before
// keeps trying, because it may hold unwritten data, and a renewal or a corrected clock can end the refusals.
func (c *Cluster) refusalLocked() error {
	for _, addr := range c.order {
		if n := c.nodes[addr]; n.refusal != nil && !c.reached {
			return n.refusal
		}
	}
	return nil
}

// refusedByMajorityLocked returns a node's reason if most of the known nodes refuse this client, or else nil.
func (c *Cluster) refusedByMajorityLocked() *errors.Refusal {
	refusing := 0
	for _, addr := range c.order {
		if n := c.nodes[addr]; n.refusal != nil {
			if refusing++; 2*refusing > len(c.order) {
				return &errors.Refusal{Reason: n.refusal.Error()}
			}
		}
	}
	return nil
}
