package cluster

import (
	"context"
	"net"

	"google.golang.org/grpc"

	"dfs/internal/net/link"
	"dfs/internal/net/readconn"
	"dfs/internal/net/transport"
)

// ReadConns returns the pool of read connections to the node at addr, or nil if that node is unknown.
func (c *Cluster) ReadConns(addr string) *readconn.Pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.nodes[addr]; n != nil {
		return n.reads
	}
	return nil
}

// OfferReadConns passes the instance in a reply that came over conn to the pool of that node.
func (c *Cluster) OfferReadConns(conn *grpc.ClientConn, instance uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if n.conn.ClientConn == conn {
			n.reads.Offer(instance)
		}
	}
}

// Dialer returns the function that opens the cluster's connections.
func (c *Cluster) Dialer() transport.DialFunc { return c.link.Dialer(c.opts.Dialer) }

// Link returns the link that has the connections of Dialer.
func (c *Cluster) Link() *link.Link { return &c.link }

func (c *Cluster) newReadConns(addr string) *readconn.Pool {
	dial := c.Dialer()
	return readconn.NewPool(&c.link, func(ctx context.Context) (net.Conn, error) { return dial(ctx, addr) })
}
