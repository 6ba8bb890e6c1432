package node

import (
	"context"

	"dfs/internal/net/cluster"
)

// AwaitMounts precedes Close. While the whole cluster shuts down, it waits a bounded time for the mounts to end.
func (n *Node) AwaitMounts(ctx context.Context) {
	members, _ := n.group.members()
	n.group.machine.AwaitMounts(ctx, members, cluster.Options{Log: n.group.log, Dialer: n.dial})
}

// AwaitMounts is that of Node. The mounts may need this node's disks.
func (s *Storage) AwaitMounts(ctx context.Context) {
	s.opt.Machine.AwaitMounts(ctx, s.peers.Members(), cluster.Options{Log: s.opt.Logger, Dialer: s.opt.Host.Dial})
}
