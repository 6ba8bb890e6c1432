// Package issuer is a node's side of enrolment. It decides which keys the node accepts, serves the enrolment exchange
// and the Enrolment service, and keeps the node's own certificates valid.
//
// Only the leader changes the roster. Other nodes forward enrolments and renewals to it. Every node reads its replica
// once in each tickEvery, so a revocation reaches a connected node within that time.
package issuer

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/roster"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/client/enrol/exchange"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/enrolpb"
)

const (
	tickEvery = time.Second
	// callWait bounds one call to another node, with the search for the leader.
	callWait = 5 * time.Second
	// maintenanceWait bounds one step of the background work.
	maintenanceWait = 2 * callWait
)

// Replica is what an Issuer needs of the node's replica.
type Replica interface {
	Leadership() blockstore.Leadership
	View(f func(s *blockstore.State, applied uint64))
	Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error)
	Members() []raftstore.Member
	MembersAsked(ctx context.Context) []raftstore.Member
}

// Options says which node an Issuer belongs to.
type Options struct {
	Credentials *pki.Credentials // the node's, loaded from a directory that package enrol has filled
	Replica     Replica
	Peers       *cluster.Cluster // connections to the members, this node included
	Log         *slog.Logger
}

// Issuer is safe for concurrent use.
type Issuer struct {
	replica  Replica
	peers    *cluster.Cluster
	log      *slog.Logger
	store    *store
	keys     *keyring
	exchange *exchange.Server
	rotating sync.Mutex // held during a rotation of the CA

	serving     context.Context // of the exchanges
	stopServing context.CancelFunc
}

var _ access.Registry = (*Issuer)(nil)

// Open loads the node's credentials directory, and reissues the node's certificates if they are due. It needs no
// other node, so a cluster that was off past the end of its certificates comes back.
func Open(opt Options) (*Issuer, error) {
	i := &Issuer{replica: opt.Replica, peers: opt.Peers, log: opt.Log}
	i.exchange = &exchange.Server{Admit: i.forwardAdmit, Log: opt.Log}
	i.serving, i.stopServing = context.WithCancel(context.Background())
	var err error
	if i.store, err = openStore(opt.Credentials.Identity().Node, opt.Replica, opt.Credentials.Dir()); err != nil {
		return nil, err
	}
	known := i.store.known.Load()
	if i.keys, err = openKeyring(opt.Credentials, known, opt.Log); err != nil {
		return nil, err
	}
	if err := i.keys.checkCluster(known); err != nil {
		return nil, err
	}
	if err := i.keys.reissue(known.Trust, time.Now()); err != nil {
		i.log.Error("cannot renew this node's certificates", "error", err)
	}
	return i, nil
}

// Register adds the Enrolment service to a node's server.
func (i *Issuer) Register(server grpc.ServiceRegistrar) {
	enrolpb.RegisterEnrolmentServer(server, &service{Issuer: i})
}

// Enrolled implements access.Registry. It answers from memory.
func (i *Issuer) Enrolled(_ context.Context, p pki.Peer) (pki.Identity, error) {
	return i.store.known.Load().Accept(p)
}

// Serve runs the enrolment exchange on a connection without a client certificate.
func (i *Issuer) Serve(conn *tls.Conn) { i.exchange.Serve(i.serving, conn) }

// Run does every member's background work until ctx ends. Exchanges end with it.
func (i *Issuer) Run(ctx context.Context) {
	context.AfterFunc(ctx, i.stopServing)
	done := make(chan struct{})
	go func() { // apart from the rest, which may wait for other nodes
		defer close(done)
		repeat(ctx, i.log, "cannot update the list of enrolled keys", func(context.Context) error { return i.store.sync() })
	}()
	i.maintain(ctx, i.refreshOwn)
	<-done
}

// MaintainRoster prunes tokens and follows the membership, until ctx ends. It is work for leading.Run.
func (i *Issuer) MaintainRoster(ctx context.Context) {
	i.maintain(ctx, func(ctx context.Context) error {
		_, err := i.change(ctx, nil)
		return err
	})
}

// maintain repeats step until ctx ends, and bounds each call by maintenanceWait.
func (i *Issuer) maintain(ctx context.Context, step func(context.Context) error) {
	repeat(ctx, i.log, "cannot maintain the certificates", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, maintenanceWait)
		defer cancel()
		return step(ctx)
	})
}

// repeat calls step once in each tick. It logs a failure when it first appears, unless it only shows that there is
// no leader.
func repeat(ctx context.Context, log *slog.Logger, failure string, step func(context.Context) error) {
	for logged := ""; ; {
		switch err := step(ctx); {
		case err == nil:
			logged = ""
		case ctx.Err() == nil && !leaderMissing(err) && err.Error() != logged:
			logged = err.Error()
			log.Warn(failure, "error", err)
		}
		if retry.Sleep(ctx, tickEvery) != nil {
			return
		}
	}
}

// change is store.change for edit, which may be nil. It first prunes tokens and follows the membership, so that no
// decision rests on a key that is about to go.
func (i *Issuer) change(ctx context.Context, edit func(*roster.Roster) error) (*roster.Roster, error) {
	var removed []string
	r, err := i.store.change(ctx, func(r *roster.Roster) error {
		r.PruneTokens(time.Now())
		r.PruneOrphanedTokens()
		removed = followMembers(r, i.replica.Members())
		if edit == nil {
			return nil
		}
		return edit(r)
	})
	if err == nil && len(removed) > 0 {
		i.log.Info("revoked the certificates of a former member; it still has the CA's key, so run dfs cert rotate-ca",
			"names", removed)
	}
	return r, err
}

// nodeCall is a call of another node's Enrolment service.
type nodeCall func(context.Context, enrolpb.EnrolmentClient) error

// atLeader makes an idempotent call at the leader, which may be this node, and follows a change of leaders.
func (i *Issuer) atLeader(ctx context.Context, call nodeCall) error {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}
	for {
		conn, leader, err := i.peers.Leader(ctx)
		if err != nil {
			return errors.New(errors.KindUnavailable, "node %s finds no leader: a majority of the nodes must run", i.store.node)
		}
		if err = call(ctx, enrolpb.NewEnrolmentClient(conn)); !leaderMissing(err) {
			return err
		}
		i.peers.Failed(leader.Address, err)
		if backoff.Wait(ctx) != nil {
			return errors.New(errors.KindUnavailable, "%w", err)
		}
	}
}

// at makes a call at one member.
func (i *Issuer) at(ctx context.Context, m raftstore.Member, call nodeCall) error {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	conn, err := i.peers.Conn(cmp.Or(m.MovedTo, m.Address))
	if err != nil {
		return err
	}
	return call(ctx, enrolpb.NewEnrolmentClient(conn))
}

func leaderMissing(err error) bool {
	return errors.Is(err, errors.KindNotLeader) || errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout)
}
