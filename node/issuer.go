package node

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/blockrpc"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/node/encryption"
	"dfs/node/issuer"
	"dfs/node/shutdown"
)

// openIssuer makes h accept only enrolled keys, and serve enrolments. That takes a credentials directory, so a plain
// node has no issuer, and neither has one whose credentials are only in memory.
func (g *group) openIssuer(opt *Options, h *host) (err error) {
	if opt.Credentials == nil || opt.Credentials.Dir() == "" {
		return nil
	}
	g.issuer, err = issuer.Open(issuer.Options{Credentials: opt.Credentials, Replica: g.replica, Peers: g.peers, Log: g.log})
	if err != nil {
		return err
	}
	g.creds = opt.Credentials
	g.issuer.Register(h)
	h.setEnrolment(g.issuer, g.issuer.Serve)
	return nil
}

// adminNode returns what the Admin service acts on.
func (g *group) adminNode() blockrpc.AdminNode {
	if g.issuer == nil {
		return g.replica
	}
	return enrolledNode{Node: g.replica, issuer: g.issuer, creds: g.creds, encryption: g.encryption, machine: g.machine}
}

// enrolledNode is a replica with a certificate. It revokes the keys of the members that it removes.
type enrolledNode struct {
	*raftstore.Node
	issuer     *issuer.Issuer
	creds      *pki.Credentials
	encryption *encryption.Service // may be nil
	machine    *shutdown.Machine
}

func (n enrolledNode) AddNonvoter(ctx context.Context, id blockstore.NodeID, addr string) error {
	add := func() error { return n.Node.AddNonvoter(ctx, id, addr) }
	if n.encryption == nil {
		return add()
	}
	return n.encryption.AddMember(ctx, id, addr, add)
}

func (n enrolledNode) Remove(ctx context.Context, id blockstore.NodeID) error {
	return n.issuer.RemoveMember(ctx, id, n.Node.Remove)
}

func (n enrolledNode) Status() raftstore.Status {
	s := n.Node.Status()
	s.Shutdown = string(n.machine.Stage())
	s.CertificateExpires = n.creds.Material().Certificate.NotAfter
	return s
}
