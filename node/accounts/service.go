// Package accounts is a node's side of the household's accounts, and of their public links (link_*.go). The leader adds
// and changes them, and checks logins. Every member checks the tickets of file calls against its own replica
// (Verifier).
package accounts

import (
	"context"
	"crypto/rand"
	"log/slog"
	"slices"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/internal/auth/access"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/base/throttle"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/clusterpb"
	"dfs/internal/wire/quotapb"
	"dfs/internal/wire/watchpb"
	"dfs/node/catalog"
	"dfs/node/quotas"
)

// accountKind has an entry for each account, under its account.ID.
var accountKind = catalog.Kind[account.Account]{
	Prefix: "accounts/user/", Magic: "dfs-account", Format: 1, Validate: account.Account.Validate,
	Remedy: "remove the account with dfs user rm, and add it again with --adopt",
}

type entry = catalog.Entry[account.Account]

// Options names the parts of a node that the service uses.
type Options struct {
	Replica  *raftstore.Node
	Activate func(context.Context) error // activates the feature accounts
	// ActivateLinks activates the feature public-links.
	ActivateLinks func(context.Context) error
	Age           func() clusterpb.Age
	Verifier      *Verifier
	Peers         *cluster.Cluster
	Quotas        *quotas.Service
	Log           *slog.Logger
}

// Replica is the part of raftstore.Node that the service uses.
type Replica interface {
	catalog.Viewer
	catalog.Proposer
	ProveLeadership(ctx context.Context) error
}

// node is what the service needs of the leader.
type node struct {
	replica   Replica
	verifier  *Verifier
	activate  func(context.Context) error
	withFiles func(context.Context, func(fs.FileSystem) error) error // the changes are durable when it returns
	setQuota  func(context.Context, *quotapb.SetRequest) (*quotapb.Quota, error)
	log       *slog.Logger
}

type service struct {
	accountpb.UnimplementedAccountsServer
	node
	changing *semaphore.Weighted // one change at a time
	hashing  *semaphore.Weighted // one hash at a time, so that logins take no more than a core
	guesses  *throttle.Throttle[string]
}

func newService(n node) *service {
	return &service{node: n, changing: semaphore.NewWeighted(1), hashing: semaphore.NewWeighted(1),
		guesses: throttle.New[string](wrongPasswordDelay, account.AccountsMax)}
}

// Register adds the services Accounts and PublicLinks to a gRPC server that was made with cluster.ServerOptions.
func Register(to grpc.ServiceRegistrar, opt Options) {
	n := node{replica: opt.Replica, verifier: opt.Verifier, activate: opt.Activate, setQuota: opt.Quotas.Set, log: opt.Log}
	n.withFiles = func(ctx context.Context, work func(fs.FileSystem) error) error {
		return fileserver.RunJob(ctx, opt.Peers, "dfs user", opt.Log, func(files *fs.Server) error { return work(files) })
	}
	s := newService(n)
	accountpb.RegisterAccountsServer(to, s)
	accountpb.RegisterPublicLinksServer(to, newLinkService(s, opt.ActivateLinks, opt.Age))
}

// checkPrivate refuses a call that has crossed a network without TLS.
func checkPrivate(ctx context.Context) error {
	if _, usesTLS := access.Caller(ctx); usesTLS {
		return nil
	}
	if p, ok := peer.FromContext(ctx); ok && parse.IsLoopback(parse.Host(p.Addr.String())) {
		return nil
	}
	return account.ErrPlain()
}

// begin admits a call, and makes sure that the replica is current.
func (s *service) begin(ctx context.Context) error {
	if err := checkPrivate(ctx); err != nil {
		return err
	}
	return s.replica.ProveLeadership(ctx)
}

// exclusively runs a change.
func (s *service) exclusively(ctx context.Context, change func() error) error {
	if err := s.changing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.changing.Release(1)
	if err := s.begin(ctx); err != nil {
		return err
	}
	return change()
}

// store puts an account in place of the entry with that version, which ends its logins.
func (s *service) store(ctx context.Context, a account.Account, replaces uint64, checks ...blockstore.CatalogOp) error {
	a.Secret = make([]byte, 32)
	_, _ = rand.Read(a.Secret) // it does not fail
	return accountKind.Put(ctx, s.replica, account.ID(a.Name), a, replaces, checks...)
}

// announce makes the followers apply a change now, so that they refuse the voided tickets. An idle follower learns of a
// commit only with the next entry, or after Raft's CommitTimeout. Until then it would let a request begin with the old
// ticket, and refuse it halfway. After a failure, the timeout still applies.
func (s *service) announce(ctx context.Context) {
	_ = catalog.Commit(ctx, s.replica, highestKind.CheckOp("", blockstore.AnyVersion))
}

// audit logs the account's name. Package access cannot, because it hides a request that may hold a password.
func (s *service) audit(ctx context.Context, event, name string) {
	s.log.Info(event, "account", name, "by", access.CallerName(ctx))
}

func errUnknown(name string) error {
	return errors.New(errors.KindNotExist, "there is no account %.40q: see dfs user ls", name)
}

func toWire(a account.Account) *accountpb.Account {
	out := &accountpb.Account{Name: a.Name, Uid: a.UID, Gid: a.GID, HasPassword: a.Password != nil}
	for _, k := range a.Keys {
		out.Keys = append(out.Keys, &accountpb.Key{Fingerprint: k.Fingerprint, Comment: k.Comment})
	}
	return out
}

// Activate implements accountpb.AccountsServer.
func (s *service) Activate(ctx context.Context, _ *accountpb.Empty) (*accountpb.Empty, error) {
	return &accountpb.Empty{}, s.exclusively(ctx, func() error { return s.activate(ctx) })
}

// List implements accountpb.AccountsServer.
func (s *service) List(ctx context.Context, _ *accountpb.Empty) (*accountpb.ListResponse, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	out := &accountpb.ListResponse{}
	for _, e := range accountKind.List(s.replica) {
		if e.Err != nil {
			out.Accounts = append(out.Accounts, &accountpb.Account{Name: e.ID, Error: e.Err.Error()})
		} else if e.Value.Exists() {
			out.Accounts = append(out.Accounts, toWire(e.Value))
		}
	}
	return out, nil
}

// Unreadable lists the entries of this package that dfs status warns of.
func Unreadable(replica catalog.Viewer) (list []*watchpb.UnreadableAccount) {
	for _, e := range accountKind.List(replica) {
		if e.Err != nil {
			list = append(list, &watchpb.UnreadableAccount{Name: e.ID, Error: e.Err.Error()})
		}
	}
	if err := highestKind.Get(replica, "").Err; err != nil {
		list = append(list, &watchpb.UnreadableAccount{Error: err.Error()})
	}
	return list
}

// Remove implements accountpb.AccountsServer. The files stay.
func (s *service) Remove(ctx context.Context, in *accountpb.NameRequest) (*accountpb.Empty, error) {
	return &accountpb.Empty{}, s.exclusively(ctx, func() error {
		e := accountKind.Get(s.replica, account.ID(in.GetName()))
		if e.Version == 0 {
			return errUnknown(in.GetName())
		}
		defer s.announce(ctx)
		return catalog.Commit(ctx, s.replica, accountKind.DeleteOp(e.ID))
	})
}

// Change implements accountpb.AccountsServer.
func (s *service) Change(ctx context.Context, in *accountpb.ChangeRequest) (out *accountpb.Account, _ error) {
	err := s.exclusively(ctx, func() (err error) {
		e := accountKind.Get(s.replica, account.ID(in.GetName()))
		a := e.Value
		switch {
		case e.Err != nil:
			return e.Err
		case !a.Exists():
			return errUnknown(in.GetName())
		}
		if in.GetRemoveKey() != "" {
			if a.Keys, err = withoutKey(a, in.GetRemoveKey()); err != nil {
				return err
			}
		}
		if err := s.setCredentials(ctx, &a, in.GetPassword(), in.GetAddKeys()); err != nil {
			return err
		}
		out = toWire(a)
		return s.store(ctx, a, e.Version)
	})
	if err == nil {
		s.announce(ctx)
		s.audit(ctx, "account changed", out.GetName())
	}
	return out, err
}

// setCredentials replaces the password unless that is empty, and adds the keys that are new.
func (s *service) setCredentials(ctx context.Context, a *account.Account, password []byte, keys []*accountpb.Key,
) (err error) {
	for _, k := range keys {
		key := account.Key{Fingerprint: k.GetFingerprint(), Comment: k.GetComment()}
		if err := key.Validate(); err != nil {
			return err
		}
		if !a.HasKey(key.Fingerprint) {
			a.Keys = append(a.Keys, key)
		}
	}
	if len(a.Keys) > account.KeysMax {
		return errors.New(errors.KindInvalid, "an account has at most %d keys: see dfs user key ls", account.KeysMax)
	}
	if len(password) == 0 {
		return nil
	}
	a.Password, err = s.hash(ctx, password)
	return err
}

// hash refuses a password that is not valid.
func (s *service) hash(ctx context.Context, password []byte) (*account.Password, error) {
	if err := account.CheckPassword(string(password)); err != nil {
		return nil, err
	}
	if err := s.hashing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.hashing.Release(1)
	return account.HashPassword(string(password)), nil
}

func (s *service) matches(ctx context.Context, hash *account.Password, password []byte) (bool, error) {
	if err := s.hashing.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer s.hashing.Release(1)
	return hash.Matches(string(password)), nil
}

// withoutKey returns the account's keys except the one that has key as its fingerprint or comment.
func withoutKey(a account.Account, key string) ([]account.Key, error) {
	rest := slices.DeleteFunc(slices.Clone(a.Keys), func(k account.Key) bool {
		return k.Fingerprint == key || k.Comment == key
	})
	switch len(a.Keys) - len(rest) {
	case 0:
		return nil, errors.New(errors.KindNotExist, "%s has no key %.60q: see dfs user key ls %[1]s", a.Name, key)
	case 1:
		return rest, nil
	}
	return nil, errors.New(errors.KindInvalid, "several keys have the comment %q: give the fingerprint", key)
}
