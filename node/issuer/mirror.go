package issuer

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/client/enrol"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/enrolpb"
)

// Mirror takes the place of an Issuer on a storage node, which has neither a replica nor the CA's key. It copies the
// leader's roster, and has the members renew the node's certificate. Without a leader, the last copy counts.
type Mirror struct {
	renewer *enrol.Renewer
	peers   *cluster.Cluster
	known   atomic.Pointer[roster.Roster]
	// fetched is the sequence of the last copy of this run. It starts at 0, because a recovery may lower the leader's.
	fetched uint64
}

var _ access.Registry = (*Mirror)(nil)

// OpenMirror loads the roster in the directory of the renewer's credentials.
func OpenMirror(renewer *enrol.Renewer, peers *cluster.Cluster) (*Mirror, error) {
	r, err := roster.Load(renewer.Credentials.Dir())
	if err != nil {
		return nil, err
	}
	m := &Mirror{renewer: renewer, peers: peers}
	m.known.Store(r)
	return m, nil
}

// Enrolled implements access.Registry. It answers from memory.
func (m *Mirror) Enrolled(_ context.Context, p pki.Peer) (pki.Identity, error) {
	return m.known.Load().Accept(p)
}

// Run keeps the roster and the certificate current until ctx ends.
func (m *Mirror) Run(ctx context.Context, log *slog.Logger) {
	repeat(ctx, log, "cannot maintain the certificate and the list of enrolled keys", func(ctx context.Context) error {
		if err := m.fetch(ctx); err != nil {
			return err
		}
		own := m.renewer.Credentials.Material()
		if enrol.Due(own.Certificate, time.Now()) || pki.FingerprintOf(own.CAs[0]) != m.known.Load().Trust.Current() {
			return m.renewer.Renew(ctx)
		}
		return nil
	})
}

func (m *Mirror) fetch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	conn, leader, err := m.peers.Leader(ctx)
	if err != nil {
		return err
	}
	reply, err := enrolpb.NewEnrolmentClient(conn).FetchRoster(ctx, &enrolpb.FetchRosterRequest{After: m.fetched})
	if m.peers.Failed(leader.Address, err); len(reply.GetRoster()) == 0 {
		return err
	}
	r, err := roster.Decode(reply.GetRoster())
	if err != nil {
		return err
	}
	m.known.Store(r) // a revocation counts even if the disk is full
	if err := r.Save(m.renewer.Credentials.Dir()); err != nil {
		return err
	}
	m.fetched = r.Sequence
	return nil
}
