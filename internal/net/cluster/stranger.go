package cluster

import (
	"context"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/net/rpcerr"
	"dfs/internal/net/transport"
	"dfs/internal/wire/clusterpb"
)

// Where a node has died, one of another cluster may listen by now, whose blocks are not to be read, nor put in the place of damaged ones. So the first answer
// over each connection counts only when the node has said that it is of this cluster. It does not change its cluster while it runs.

// connOptions are the options of n's connection, with that look.
func (c *Cluster) connOptions(n *node) ConnOptions {
	dial := n.watch.Dialer(c.Dialer())
	if c.opts.OpensEarly {
		dial = transport.WithPreface(dial, http2.ClientPreface)
	}
	checked := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
		opts ...grpc.CallOption) error {
		err := rpcerr.UnaryClient(ctx, method, req, reply, cc, invoke, opts...)
		if err == nil && method != clusterpb.Cluster_Info_FullMethodName {
			err = c.checkSame(ctx, n, isBulkCall(ctx, method, req))
		}
		return err
	}
	return ConnOptions{Link: &c.link, Dialer: dial, IsBulk: isBulkCall, OpensEarly: c.opts.OpensEarly,
		GRPC: []grpc.DialOption{grpc.WithUnaryInterceptor(checked)}, onReachable: c.noteReachable}
}

// checkAhead checks both of n's connections in the background, which saves their first calls a round trip.
func (c *Cluster) checkAhead(n *node) {
	for _, isBulk := range []bool{false, true} {
		c.wg.Go(func() {
			ctx, cancel := context.WithTimeout(c.ctx, c.opts.AskTimeout+c.link.Slack())
			defer cancel()
			_ = c.checkSame(ctx, n, isBulk) // the first call repeats a check that has failed
		})
	}
}

// checkSame returns an error of KindUnavailable, as if nobody were there, if n is of another cluster.
func (c *Cluster) checkSame(ctx context.Context, n *node, isBulk bool) error {
	conn, same, dials := n.conn.ClientConn, &n.same, n.conn.controlDials.begun.Load()
	if isBulk {
		conn, same, dials = n.conn.Bulk(), &n.sameBulk, n.conn.bulkDials.begun.Load()
	}
	if dials > 0 && same.Load() == dials {
		return nil
	}
	own := c.ID()
	if own == "" {
		return nil
	}
	if isBulk { // the reply may wait behind those of other calls
		defer n.conn.follow(ctx)()
	}
	info, err := Ask(ctx, conn)
	switch {
	case err != nil:
		return err
	case info.ClusterID == own:
		same.Store(dials)
	case info.ClusterID != "":
		return errors.New(errors.KindUnavailable, "the node at %s is of cluster %s, not of %s", n.addr, info.ClusterID, own)
	}
	return nil
}
