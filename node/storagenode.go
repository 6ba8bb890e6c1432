package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
	"dfs/internal/wire/clusterpb"
	"dfs/node/issuer"
	"dfs/node/observe/metrics"
	"dfs/node/storage"
)

// membersRefresh is how often a storage node asks for the member list.
const membersRefresh = 2 * time.Second

// Storage is a running storage node. It serves its pool disks, and has no replica, no CA key and no file service.
type Storage struct {
	opt    Options
	dir    *storageDir
	host   *host
	peers  *cluster.Cluster
	mirror *issuer.Mirror // nil without a credentials directory
	disks  *storage.Service

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// StartStorage is Start for a storage node. If configured is not nil, the node keeps the members' addresses there
// current too, for the commands on its machine.
func StartStorage(opt Options, configured *config.Config) (*Storage, error) {
	opt.Storage = true
	opt.complete()
	dir, err := openStorageDir(&opt)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Storage{opt: opt, dir: dir, cancel: cancel}
	if err := s.open(); err != nil {
		return nil, cmp.Or(err, s.Close(ctx))
	}
	s.host.serve(opt.Fatal)
	s.disks.Start()
	s.wg.Go(func() { s.followMembers(ctx, configured) })
	if s.mirror != nil {
		s.wg.Go(func() { s.mirror.Run(ctx, opt.Logger) })
	}
	return s, nil
}

func (s *Storage) open() (err error) {
	opt := &s.opt
	if s.host, err = openHost(opt); err != nil {
		return err
	}
	if s.peers, err = cluster.Dial(s.dir.seeds, cluster.Options{Log: opt.Logger, Dialer: opt.Host.Dial}); err != nil {
		return err
	}
	s.host.reportChecksTo(s.peers, opt)
	if opt.Credentials != nil && opt.Credentials.Dir() != "" {
		renewer := &enrol.Renewer{Credentials: opt.Credentials, Addrs: s.Members, Dial: opt.Host.Dial}
		if s.mirror, err = issuer.OpenMirror(renewer, s.peers); err != nil {
			return err
		}
		s.host.setEnrolment(s.mirror, func(*tls.Conn) {})
	}
	clusterpb.RegisterClusterServer(s.host, noMember{address: opt.Advertise})
	linkcheck.Register(s.host.life, s.host, opt.Host.Dial, s.linkPeers)
	s.disks, err = openDisks(opt, s.host, s.peers, nil)
	return err
}

// noMember explains the mistake to whoever takes a plain storage node for a member.
type noMember struct {
	clusterpb.UnimplementedClusterServer
	address string
}

func (n noMember) Info(context.Context, *clusterpb.InfoRequest) (*clusterpb.InfoResponse, error) {
	return nil, errors.New(errors.KindUnavailable, "%s is a storage node: give the address of a member", n.address)
}

// Members returns the members' addresses.
func (s *Storage) Members() []string { return cluster.Addresses(s.peers.Members()) }

// followMembers stores the members' addresses, so that the node finds its cluster after all were replaced.
func (s *Storage) followMembers(ctx context.Context, configured *config.Config) {
	for failing := false; retry.Sleep(ctx, membersRefresh) == nil; {
		if s.peers.Refresh(ctx) != nil || s.Stats().Ready() != nil {
			continue
		}
		err := s.dir.remember(s.Members())
		if configured != nil {
			err = cmp.Or(err, configured.RememberMembers(s.Members()))
		}
		if err != nil && !failing {
			s.opt.Logger.Warn("cannot store the members' addresses", "because", err)
		}
		failing = err != nil
	}
}

// Admit is the web.Admit of this node.
func (s *Storage) Admit(ctx context.Context, p pki.Peer, _ []*x509.Certificate) (pki.Identity, error) {
	return s.host.admit(ctx, p)
}

// Stats returns what the node exports as metrics.
func (s *Storage) Stats() (stats metrics.Storage) {
	stats.LastReply, stats.Failure = s.disks.Contact()
	if s.opt.Credentials != nil {
		stats.CertificateExpires = s.opt.Credentials.Material().Certificate.NotAfter
	}
	return stats
}

// Close stops the node. Calls in flight are bounded by ctx.
func (s *Storage) Close(ctx context.Context) error {
	s.cancel()
	if s.host != nil {
		s.host.close(ctx)
	}
	if s.disks != nil {
		s.disks.Close()
	}
	if s.peers != nil {
		s.peers.Close()
	}
	s.wg.Wait()
	return s.dir.lock.Close()
}
