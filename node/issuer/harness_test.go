package issuer_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/client/enrol"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/node"
	"dfs/tests/support/expect"
)

const patience = time.Minute

var noError = expect.NoError

var wantError = expect.Error

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out: %s", what)
		}
	}
}

// site is a cluster of real nodes on loopback.
type site struct {
	t     *testing.T
	nodes map[string]*machine
	plain bool // nodes start without credentials

	mu  sync.Mutex
	log bytes.Buffer
}

type machine struct {
	opt  node.Options
	dir  string // of the credentials
	node *node.Node
	// port stays open while the node is stopped, so that no other test can take it.
	port  net.Listener
	mu    sync.Mutex
	inbox *transport.Queue // the listener of one run of the node; nil before the first
}

func (m *machine) listen(string) (net.Listener, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inbox = transport.NewQueue(m.port.Addr())
	return m.inbox, nil
}

func (m *machine) accept() {
	for {
		conn, err := m.port.Accept()
		if err != nil {
			return
		}
		m.mu.Lock()
		b := m.inbox
		m.mu.Unlock()
		if b == nil {
			conn.Close()
			continue
		}
		_ = b.Push(conn, nil) // it closes conn if the node has stopped
	}
}

// newSite prepares the founders. It neither makes credentials nor starts a node.
func newSite(t *testing.T, founders ...string) *site {
	t.Parallel()
	s := &site{t: t, nodes: map[string]*machine{}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.logText())
		}
	})
	bootstrap := map[blockstore.NodeID]string{}
	for _, id := range founders {
		m := s.add(id)
		bootstrap[m.opt.ID], m.opt.Bootstrap = m.opt.Listen, bootstrap
	}
	return s
}

func startSite(t *testing.T, founders ...string) *site {
	s := newSite(t, founders...)
	s.found(nil)
	s.start(founders...)
	return s
}

func (s *site) add(id string) *machine {
	m := &machine{dir: s.t.TempDir(), port: expect.Value(net.Listen("tcp", "127.0.0.1:0"))}
	m.opt = node.Options{
		ID: blockstore.NodeID(id), Listen: m.port.Addr().String(), Data: s.t.TempDir(), LogKind: raftstore.LogSeg,
		Host: node.Host{Listen: m.listen}, Logger: slog.New(slog.NewTextHandler(s, nil)).With("at", id),
		Fatal: func(err error) { s.t.Errorf("node %s: %v", id, err) },
	}
	go m.accept()
	s.nodes[id] = m
	s.t.Cleanup(func() {
		s.stop(id)
		m.port.Close()
	})
	return m
}

func (s *site) found(first *enrol.FirstTokens) []string {
	dirs := map[string]string{}
	for id, m := range s.nodes {
		dirs[id] = m.dir
	}
	return expect.Value(enrol.Found(dirs, first))
}

func (s *site) start(ids ...string) {
	for _, id := range ids {
		m := s.nodes[id]
		if !s.plain {
			m.opt.Credentials = expect.Value(pki.LoadCredentials(m.dir))
		}
		m.node = expect.Value(node.Start(m.opt))
	}
}

func (s *site) stop(ids ...string) {
	var wg sync.WaitGroup
	for _, id := range ids {
		if m := s.nodes[id]; m.node != nil {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
				defer cancel()
				if err := m.node.Close(ctx); err != nil {
					s.t.Logf("closing node %s: %v", id, err)
				}
				m.node = nil
			})
		}
	}
	wg.Wait()
}

// join enrols a new node, starts it and makes it a voter.
func (s *site) join(id string, t token.Token) {
	s.t.Helper()
	m := s.add(id)
	m.opt.Join = expect.Value(enrol.Enrol(s.t.Context(), t, m.dir, enrol.Options{Name: id, Wait: patience})).Addrs
	s.start(id)
	noError(s.t, s.admin(id).AddNode(s.t.Context(), id, m.opt.Listen, nil))
}

func (s *site) addr(id string) string { return s.nodes[id].opt.Listen }

// addrs lists the running nodes.
func (s *site) addrs() (addrs []string) {
	for _, m := range s.nodes {
		if m.node != nil {
			addrs = append(addrs, m.opt.Listen)
		}
	}
	return addrs
}

// admin connects with the admin identity of a node.
func (s *site) admin(id string) *admin.Client {
	opt := admin.Options{LeaderWait: patience}
	if !s.plain {
		opt.Dial = transport.Dialer(expect.Value(enrol.Open(s.nodes[id].dir)))
	}
	client := expect.Value(admin.Dial(s.t.Context(), s.addrs(), opt))
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) follower() string {
	var found string
	eventually(s.t, "a follower knows the leader", func() bool {
		for id, m := range s.nodes {
			if m.node != nil && !slices.Contains([]string{"", id}, string(m.node.Replica().Leadership().Leader)) {
				found = id
			}
		}
		return found != ""
	})
	return found
}

func (s *site) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(p)
}

func (s *site) logText() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

// logged reports whether one line of the nodes' log has all parts.
func (s *site) logged(parts ...string) bool {
	return slices.ContainsFunc(strings.Split(s.logText(), "\n"), func(line string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

func newToken(t *testing.T, by *admin.Client, role pki.Role) token.Token {
	text := expect.Value(by.CreateToken(t.Context(), admin.TokenOptions{Role: string(role)}))
	return expect.Value(token.Parse(text))
}

// login enrols in a new directory.
func login(t *testing.T, with token.Token, name string) (*pki.Credentials, error) {
	dir := t.TempDir()
	if _, err := enrol.Enrol(t.Context(), with, dir, enrol.Options{Name: name, Wait: patience}); err != nil {
		return nil, err
	}
	return pki.LoadCredentials(dir)
}

// reach makes one call on a new connection.
func reach(t *testing.T, creds *pki.Credentials, addr string) error {
	nodes := expect.Value(cluster.Dial([]string{addr}, cluster.Options{Dialer: transport.Dialer(creds)}))
	defer nodes.Close()
	_, err := cluster.Ask(t.Context(), expect.Value(nodes.Conn(addr)))
	return err
}

func refuses(t *testing.T, creds *pki.Credentials, addr string) bool {
	err := reach(t, creds, addr)
	return err != nil && strings.Contains(err.Error(), "revoked")
}

func certificate(t *testing.T, by *admin.Client, name string) *admin.Certificate {
	list := expect.Value(by.Certificates(t.Context()))
	if i := slices.IndexFunc(list, func(c admin.Certificate) bool { return c.Name == name }); i >= 0 {
		return &list[i]
	}
	return nil
}

// age replaces the certificate in dir by one that was issued that long ago. The CA is the one in caDir.
func age(t *testing.T, dir, caDir string, ago time.Duration) {
	creds := expect.Value(pki.LoadCredentials(dir))
	m := creds.Material()
	m.Certificate = expect.Value(expect.Value(pki.LoadCA(caDir)).Issue(creds.Identity(), m.Key.Public(),
		pki.IssueOptions{Now: time.Now().Add(-ago), Voucher: pki.VoucherOf(m.Certificate)}))
	noError(t, creds.Replace(m))
}
