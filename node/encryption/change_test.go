package encryption

import (
	"context"
	"encoding/json"
	stderrors "errors"
	"log/slog"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/vocab/membership"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/encryptionpb"
	"dfs/node/unlock"
)

// member is a leader whose only member is itself.
type member struct {
	*Service
	roster   roster.Roster
	store    vault.State
	self     raftstore.Member
	tooOld   error
	recovery string
	wrapDate int64
}

func (m *member) SaveRoster() (*roster.Roster, error) { return &m.roster, nil }

func (m *member) ChangeRoster(_ context.Context, edit func(*roster.Roster) error) (*roster.Roster, error) {
	next := m.roster.Clone()
	if err := edit(next); err != nil {
		return nil, err
	}
	m.roster = *next
	return next, nil
}

// replica reports the incarnation of a member's data directory.
type replica struct {
	blockpb.UnimplementedAdminServer
	self *raftstore.Member
}

func (r replica) Status(context.Context, *blockpb.StatusRequest) (*blockpb.StatusResponse, error) {
	status, err := json.Marshal(raftstore.Status{Incarnation: r.self.Incarnation})
	return &blockpb.StatusResponse{Json: status}, err
}

func newMember(t *testing.T) *member {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &member{store: vault.Plain, self: raftstore.Member{ID: "a", Incarnation: "1", Address: listener.Addr().String()}}
	_, m.recovery, _ = vault.NewRecoveryKey()
	server := grpc.NewServer(cluster.ServerOptions(nil)...)
	blockpb.RegisterAdminServer(server, replica{self: &m.self})
	m.Service = Register(server, Options{Rosters: m, Dial: transport.Dial, Log: slog.New(slog.DiscardHandler),
		State: func() (*encryptionpb.MemberState, error) {
			return &encryptionpb.MemberState{Node: string(m.self.ID), Store: string(m.store), Sequence: m.roster.Sequence,
				RecoveryDate: m.wrapDate}, nil
		},
		Members:  func() []raftstore.Member { return []raftstore.Member{m.self} },
		Activate: func(context.Context) error { return m.tooOld }})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return m
}

// says expects no error for an empty text.
func says(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func (m *member) change(t *testing.T, in *encryptionpb.ChangeRequest, refusal string) {
	t.Helper()
	before := m.roster.Encryption
	_, err := m.Change(t.Context(), in)
	says(t, err, refusal)
	if (err != nil || in.CheckOnly) && m.roster.Encryption != before {
		t.Error("the settings have changed")
	}
}

func TestChange(t *testing.T) {
	m := newMember(t)
	key, other, _ := vault.NewRecoveryKey()
	m.change(t, &encryptionpb.ChangeRequest{Recovery: other}, "not encrypted")
	m.change(t, &encryptionpb.ChangeRequest{Enable: true}, "needs a recovery key")
	m.change(t, &encryptionpb.ChangeRequest{Enable: true, Recovery: key}, "no public age key")
	enable := &encryptionpb.ChangeRequest{Enable: true, Recovery: m.recovery}
	m.tooOld = errors.New(errors.KindBusy, "upgrade it first")
	m.change(t, enable, "upgrade it first")
	m.tooOld = nil
	m.change(t, &encryptionpb.ChangeRequest{Enable: true, Recovery: other, CheckOnly: true}, "")
	m.change(t, enable, "")
	m.change(t, enable, "")
	m.change(t, &encryptionpb.ChangeRequest{Enable: true, Recovery: other}, "enabled already")

	manual := &encryptionpb.ChangeRequest{Mode: encryptionpb.Mode_MODE_MANUAL}
	m.change(t, manual, "needs a passphrase")
	m.change(t, &encryptionpb.ChangeRequest{Passphrase: other}, "and an identity")
	m.change(t, &encryptionpb.ChangeRequest{Passphrase: other, PassphraseIdentity: []byte("x")}, "")
	m.change(t, manual, "not encrypted yet (a)")
	m.self.Incarnation = "2"
	m.change(t, manual, "")
	if got := m.roster.Encryption; !got.Manual || got.Recovery != m.recovery || got.Passphrase != other {
		t.Errorf("the settings are %+v", got)
	}
}

func TestNoPlainStoreGetsKeys(t *testing.T) {
	m := newMember(t)
	added := errors.New(errors.KindIO, "added")
	add := func() error { return added }
	says(t, m.AddMember(t.Context(), "b", m.self.Address, add), "added")
	m.change(t, &encryptionpb.ChangeRequest{Enable: true, Recovery: m.recovery}, "")
	says(t, m.CheckMembers(t.Context()), "not encrypted yet")
	says(t, m.AddMember(t.Context(), "b", m.self.Address, add), "that node's store is not")
	says(t, m.AddMember(t.Context(), "a", m.self.Address, add), "added") // a member that moves
	m.store = vault.Admitted
	says(t, m.CheckMembers(t.Context()), "")
	says(t, m.AddMember(t.Context(), "b", m.self.Address, add), "added")
}

func TestPlainSuccessorIsRefused(t *testing.T) {
	m, successor := newMember(t), newMember(t)
	successor.self.Incarnation = "2"
	add := func() error { return errors.New(errors.KindIO, "added") }
	m.change(t, &encryptionpb.ChangeRequest{Enable: true, Recovery: m.recovery}, "")
	says(t, m.AddMember(t.Context(), "a", successor.self.Address, add), "that node's store is not")
	successor.store = vault.Unlocked
	says(t, m.AddMember(t.Context(), "a", successor.self.Address, add), "added")
}

func TestRecoveryKeysAreDatedInOrder(t *testing.T) {
	m := newMember(t)
	ahead := time.Now().AddDate(50, 0, 0).UnixNano()
	m.roster.Encryption = &roster.Encryption{Recovery: m.recovery, RecoveryMade: ahead}
	_, next, _ := vault.NewRecoveryKey()
	for _, recovery := range []string{next, next, ""} {
		m.change(t, &encryptionpb.ChangeRequest{Recovery: recovery}, "")
		if got := m.roster.Encryption; got.Recovery != next || got.RecoveryMade != ahead+1 {
			t.Errorf("the settings are %+v", got)
		}
	}
}

func TestNewKeyIsDatedAfterEveryWrap(t *testing.T) {
	ahead := time.Now().AddDate(50, 0, 0).UnixNano()
	for _, test := range []struct{ store, disk, want int64 }{
		{store: ahead, disk: 1, want: ahead + 1},
		{store: 1, disk: ahead, want: ahead + 1},
		{disk: math.MaxInt64, want: wrapDateMax + 1},
	} {
		m := newMember(t)
		m.roster.Encryption = &roster.Encryption{Recovery: m.recovery, RecoveryMade: 1}
		m.wrapDate = test.store
		m.opt.LatestDiskDate = func(context.Context) (int64, error) { return test.disk, nil }
		_, next, _ := vault.NewRecoveryKey()
		m.change(t, &encryptionpb.ChangeRequest{Recovery: next}, "")
		if got := m.roster.Encryption.RecoveryMade; got != test.want {
			t.Errorf("%+v: the date is %d", test, got)
		}
	}
}

// claimants all say that they lead. The first one is found until it has failed.
type claimants struct {
	t       *testing.T
	members []*member
}

func (c *claimants) Leader(context.Context) (*grpc.ClientConn, membership.Leadership, error) {
	addr := c.members[0].self.Address
	conn, err := grpc.NewClient(cluster.DialTarget(addr), cluster.DialOptions(nil, transport.Dial)...)
	if err == nil {
		c.t.Cleanup(func() { _ = conn.Close() })
	}
	return conn, membership.Leadership{Address: addr}, err
}

func (c *claimants) Failed(_ string, err error) {
	if errors.Is(err, errors.KindNotLeader) {
		c.members = c.members[1:]
	}
}

func TestRosterIsUnconfirmedUntilItIsAsNewAsTheLeaders(t *testing.T) {
	m := newMember(t)
	m.roster.Head = roster.Head{Sequence: 4, Encryption: &roster.Encryption{Recovery: m.recovery}}
	wantRoster := func(want error, when string) {
		if r, err := m.Roster(); r != &m.roster || !stderrors.Is(err, want) {
			t.Errorf("%s, the error is %v", when, err)
		}
	}
	wantRoster(unlock.ErrUnconfirmed, "without a leader")
	deposed, leader := newMember(t), newMember(t)
	deposed.self.ID, deposed.roster.Sequence = "deposed", 4
	leader.self.ID, leader.roster.Sequence = "leader", 5
	m.opt.Peers = &claimants{t: t, members: []*member{deposed, leader}}
	m.opt.Followed = func() blockstore.NodeID { return leader.self.ID }
	m.ConfirmRoster(t.Context())
	wantRoster(unlock.ErrUnconfirmed, "while the log is replayed")
	m.roster.Sequence++
	wantRoster(nil, "at the end")
}

func TestPassphraseImpliesManual(t *testing.T) {
	m := newMember(t)
	m.roster.Encryption = &roster.Encryption{Recovery: m.recovery}
	passphrase := &encryptionpb.ChangeRequest{Passphrase: m.recovery, PassphraseIdentity: []byte("x")}
	for i, step := range []struct {
		in       *encryptionpb.ChangeRequest
		isManual bool
	}{
		{in: &encryptionpb.ChangeRequest{Recovery: m.recovery}},
		{in: passphrase, isManual: true},
		{in: &encryptionpb.ChangeRequest{Mode: encryptionpb.Mode_MODE_PEERS}},
		{in: passphrase},
		{in: &encryptionpb.ChangeRequest{Mode: encryptionpb.Mode_MODE_MANUAL}, isManual: true},
	} {
		m.change(t, step.in, "")
		if got := m.roster.Encryption; got.Manual != step.isManual {
			t.Errorf("after step %d, the settings are %+v", i, got)
		}
	}
}

func TestLeaderImpliesManualLater(t *testing.T) {
	for name, test := range map[string]struct {
		settings roster.Encryption
		isManual bool
	}{
		"an earlier release": {settings: roster.Encryption{Passphrase: "p"}, isManual: true},
		"converted stores":   {settings: roster.Encryption{Passphrase: "p", Plain: []string{"gone"}}, isManual: true},
		"a plain store":      {settings: roster.Encryption{Passphrase: "p", Plain: []string{"1"}}},
		"the owner's choice": {settings: roster.Encryption{Passphrase: "p", PeersChosen: true}},
		"no passphrase":      {},
	} {
		m := newMember(t)
		m.roster.Encryption = &test.settings
		m.implyMode(t.Context())
		if m.roster.Encryption.Manual != test.isManual {
			t.Errorf("%s: the settings are %+v", name, m.roster.Encryption)
		}
	}
}

// Their owner may have lost the passphrase and the recovery key, without having needed either.
func TestSeveralMembersBecomeManualOnlyWithANewPassphrase(t *testing.T) {
	m := newMember(t)
	m.opt.Members = func() []raftstore.Member { return []raftstore.Member{m.self, m.self} }
	m.roster.Encryption = &roster.Encryption{Recovery: m.recovery, Passphrase: "p"}
	m.implyMode(t.Context())
	m.change(t, &encryptionpb.ChangeRequest{Recovery: m.recovery}, "")
	if !m.roster.Encryption.BypassesPassphrase() {
		t.Errorf("without a request, the settings are %+v", m.roster.Encryption)
	}
	m.change(t, &encryptionpb.ChangeRequest{Passphrase: m.recovery, PassphraseIdentity: []byte("x")}, "")
	if !m.roster.Encryption.Manual {
		t.Errorf("with a new passphrase, the settings are %+v", m.roster.Encryption)
	}
}
