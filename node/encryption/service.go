// Package encryption is a member's service for the settings of encryption at rest. It also keeps plain stores out of an
// encrypted cluster, because the log carries the keys of the pool disks.
package encryption

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/client/encryptionrpc"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/encryptionpb"
)

// activateEvery is the pause between attempts to activate the feature in a new cluster.
const activateEvery = time.Second

// The pauses of ConfirmRoster: while there is no leader, and in a cluster without encryption.
const (
	confirmPause  = 200 * time.Millisecond
	disabledPause = time.Second
)

// statusWait bounds the query for a node's incarnation.
const statusWait = 3 * time.Second

// Rosters reads and changes the roster, as an issuer.Issuer does.
type Rosters interface {
	SaveRoster() (*roster.Roster, error)
	ChangeRoster(ctx context.Context, edit func(*roster.Roster) error) (*roster.Roster, error)
}

// Peers finds a member that says that it leads, as a cluster.Cluster does.
type Peers interface {
	Leader(ctx context.Context) (*grpc.ClientConn, membership.Leadership, error)
	Failed(addr string, err error)
}

// Options connects a Service to its node.
type Options struct {
	Rosters Rosters
	State   func() (*encryptionpb.MemberState, error)
	Members func() []raftstore.Member
	Dial    transport.DialFunc
	Peers   Peers
	// Followed returns the leader that this member's replica follows, or "".
	Followed func() blockstore.NodeID
	// LatestDiskDate, if set, returns the highest date that a pool disk has reported for its recovery key.
	LatestDiskDate func(context.Context) (int64, error)
	// Activate activates blockstore.FeatureEncryption, or names the member or mount that is too old.
	Activate func(context.Context) error
	// CheckStorageNodes, if set, names a storage node that may be too old.
	CheckStorageNodes func(context.Context) error
	Log               *slog.Logger
}

// Service implements encryptionpb.EncryptionServer.
type Service struct {
	encryptionpb.UnimplementedEncryptionServer
	opt Options
	// admitting keeps a member from being added while encryption is enabled.
	admitting *semaphore.Weighted
	// leaderSequence is 0 until ConfirmRoster has ended.
	leaderSequence atomic.Uint64
}

// Register adds the service to a node's server.
func Register(server grpc.ServiceRegistrar, opt Options) *Service {
	s := &Service{opt: opt, admitting: semaphore.NewWeighted(1)}
	encryptionpb.RegisterEncryptionServer(server, s)
	return s
}

// settings returns nil unless encryption is enabled.
func (s *Service) settings() *roster.Encryption {
	r, _ := s.opt.Rosters.SaveRoster() // valid even with an error
	return r.Encryption
}

// IsEnabled reports whether the cluster is encrypted. A new cluster is so before it has activated the feature.
func (s *Service) IsEnabled() bool { return s.settings() != nil }

// Member implements encryptionpb.EncryptionServer.
func (s *Service) Member(context.Context, *encryptionpb.MemberRequest) (*encryptionpb.MemberState, error) {
	return s.opt.State()
}

// ActivateIfFounded activates the feature in a cluster that dfs init --encrypt has made. It is work for leading.Run.
func (s *Service) ActivateIfFounded(ctx context.Context) {
	for s.settings() != nil && s.opt.Activate(ctx) != nil {
		if retry.Sleep(ctx, activateEvery) != nil {
			return
		}
	}
}

// AddMember calls add, which records a member or its new address, unless a new node would store the log in the clear.
func (s *Service) AddMember(ctx context.Context, id blockstore.NodeID, addr string, add func() error) error {
	if err := s.admitting.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.admitting.Release(1)
	// A successor has a member's id too, but another store. This node runs, so it has no successor.
	isAtAddr := func(m raftstore.Member) bool {
		return m.ID == id && (m.Self || m.Incarnation == s.incarnationAt(ctx, addr))
	}
	if s.settings() == nil || slices.ContainsFunc(s.opt.Members(), isAtAddr) {
		return add()
	}
	node := encryptionrpc.Ask(ctx, s.opt.Dial, addr)
	switch {
	case node.Err != nil:
		return errors.New(errors.KindUnavailable, "cannot ask the node at %s about its encryption: %w", addr, node.Err)
	case vault.State(node.State.Store) == vault.Plain:
		return errors.New(errors.KindInvalid, "cannot add node %s: the cluster is encrypted, and that node's store is not; "+
			"stop the node, and run dfs join --force there, with a new token and --data at a new directory", node.State.Node)
	}
	return add()
}

// incarnationAt returns "" unless the node at addr reports its incarnation.
func (s *Service) incarnationAt(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, statusWait)
	defer cancel()
	conn, err := grpc.NewClient(cluster.DialTarget(addr), cluster.DialOptions(nil, s.opt.Dial)...)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }() // the call has ended
	reply, err := blockpb.NewAdminClient(conn).Status(ctx, &blockpb.StatusRequest{})
	var status raftstore.Status
	if err != nil || json.Unmarshal(reply.GetJson(), &status) != nil {
		return ""
	}
	return status.Incarnation
}

// CheckMembers fails while members have the plain stores with which encryption was enabled.
func (s *Service) CheckMembers(ctx context.Context) error {
	settings := s.settings()
	if settings == nil {
		return errNotEnabled()
	}
	var plain []string
	for _, m := range s.opt.Members() {
		if !slices.Contains(settings.Plain, m.Incarnation) {
			continue
		}
		node := encryptionrpc.Ask(ctx, s.opt.Dial, cmp.Or(m.MovedTo, m.Address))
		if isAdmitted := vault.State(node.State.GetStore()) == vault.Admitted; !isAdmitted {
			plain = append(plain, string(m.ID))
		}
	}
	if len(plain) > 0 {
		return errors.New(errors.KindBusy, "the stores of some members are not encrypted yet (%s): "+
			"convert them first (see: dfs encryption status)", strings.Join(plain, ", "))
	}
	return nil
}

func errNotEnabled() error {
	return errors.New(errors.KindInvalid, "this cluster is not encrypted: begin with dfs encryption enable")
}
