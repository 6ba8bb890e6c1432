package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/cluster"
	"dfs/internal/net/mux"
	"dfs/internal/net/transport"
	"dfs/internal/wire/blockpb"
)

const tlsTestWait = time.Minute

// tlsCluster is a cluster of real nodes on loopback.
type tlsCluster struct {
	ca    *pki.CA // nil: the cluster is plain
	addrs []string
	nodes []*Node

	mu  sync.Mutex
	log bytes.Buffer
}

func (c *tlsCluster) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(p)
}

// logged reports whether one line of the nodes' log has all parts.
func (c *tlsCluster) logged(parts ...string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(strings.Split(c.log.String(), "\n"), func(line string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

func succeeded[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func startTLSCluster(t *testing.T, ca *pki.CA, size int) *tlsCluster {
	t.Helper()
	c := &tlsCluster{ca: ca}
	founders, listeners := map[blockstore.NodeID]string{}, map[blockstore.NodeID]net.Listener{}
	for i := range size {
		id, l := blockstore.NodeID(fmt.Sprint("n", i+1)), succeeded(net.Listen("tcp", "127.0.0.1:0"))
		founders[id], listeners[id] = l.Addr().String(), l
	}
	for id, addr := range founders {
		opt := Options{
			ID: id, Listen: addr, Data: t.TempDir(), Bootstrap: founders, LogKind: raftstore.LogSeg, CacheBytes: 16 << 20,
			Host:   Host{Listen: func(string) (net.Listener, error) { return listeners[id], nil }},
			Logger: slog.New(slog.NewTextHandler(c, nil)), Fatal: func(err error) { t.Errorf("node %s: %v", id, err) },
		}
		if ca != nil {
			opt.Credentials = succeeded(ca.NewCredentials(pki.Identity{Name: string(id), Role: pki.RoleNode, Node: string(id)}))
		}
		n := succeeded(Start(opt))
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if err := n.Close(ctx); err != nil {
				t.Logf("closing node %s: %v", id, err)
			}
		})
		if ca != nil {
			n.host.setEnrolment(everyCertificate{}, nil)
		}
		c.addrs, c.nodes = append(c.addrs, addr), append(c.nodes, n)
	}
	return c
}

// everyCertificate is a registry that has every key, except that of a holder named "revoked".
type everyCertificate struct{}

func (everyCertificate) Enrolled(_ context.Context, p pki.Peer) (pki.Identity, error) {
	if p.Name == "revoked" {
		return pki.Identity{}, errors.New(errors.KindPermission, "it was revoked")
	}
	return p.Identity, nil
}

func (c *tlsCluster) dialer(role pki.Role) transport.DialFunc {
	id := pki.Identity{Name: "the-" + string(role), Role: role}
	if role.IsServer() {
		id.Node = id.Name
	}
	return transport.Dialer(succeeded(c.ca.NewCredentials(id)))
}

// leader returns a connection to the leader with that role.
func (c *tlsCluster) leader(t *testing.T, role pki.Role) *grpc.ClientConn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), tlsTestWait)
	defer cancel()
	peers := succeeded(cluster.Dial(c.addrs, cluster.Options{Dialer: c.dialer(role)}))
	t.Cleanup(peers.Close)
	conn, _, err := peers.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// methods returns the full name of each registered RPC, and whether it streams.
func (c *tlsCluster) methods() map[string]bool {
	streams := map[string]bool{}
	for service, info := range c.nodes[0].host.grpc.GetServiceInfo() {
		for _, m := range info.Methods {
			streams["/"+service+"/"+m.Name] = m.IsClientStream || m.IsServerStream
		}
	}
	return streams
}

func callEmpty(ctx context.Context, conn *grpc.ClientConn, method string, streams bool) error {
	if !streams {
		return conn.Invoke(ctx, method, &emptypb.Empty{}, &emptypb.Empty{})
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	_, _ = stream.SendMsg(&emptypb.Empty{}), stream.CloseSend() // a refusal shows in RecvMsg
	return stream.RecvMsg(&emptypb.Empty{})
}

func TestTLSCluster(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 3)
	t.Run("every call has a row", func(t *testing.T) {
		for method := range c.methods() {
			if err := access.Check(pki.Identity{Role: pki.RoleNode}, method); err != nil {
				t.Errorf("add a row to internal/auth/access/table.go: %v", err)
			}
		}
	})
	t.Run("every role tries every forbidden call", c.testForbiddenCalls)
	t.Run("a mount sends only its own commands", c.testMountCommands)
	t.Run("only nodes probe and speak Raft", c.testNodeProtocols)
	t.Run("entries replicate", c.testReplication)
	t.Run("acts are logged", c.testAudit)
	t.Run("refusals name the cause", c.testRefusals)
}

// forbidden states the policy independently of the table. A role may also lack calls that are not listed.
var forbidden = map[pki.Role]func(method string) bool{
	pki.RoleAdmin: func(m string) bool {
		return hasAny(m, ".Peer/", "/Admit", "/RecordCertificate", "/OfferCA", "/FetchCA", ".DiskKeys/", "/FetchState")
	},
	pki.RoleMount: func(m string) bool {
		return !hasAny(m, ".BlockStore/", ".Lock/", ".Feed/", ".Files/", ".Visitors/Check", "/RecordFailedCheck") && !isStatusCall(m) &&
			!hasAny(m, ".Pool/Grant", ".Pool/Space", ".Pool/Locate", ".Quotas/Grant", ".Quotas/Recall", ".Quotas/Room") &&
			!hasAny(m, ".ChunkMap/Diff", ".History/")
	},
	pki.RoleClient: func(m string) bool {
		return !hasAny(m, ".Files/", ".Cluster/Info", "/Renew", ".Visitors/Check", ".History/")
	},
	pki.RoleMonitor: func(m string) bool { return !isStatusCall(m) },
	pki.RoleShare: func(m string) bool {
		return !hasAny(m, ".Cluster/Info", "/Renew", ".Accounts/LogIn", ".Accounts/ChangeOwnPassword", ".Accounts/FindEnded",
			".History/") && !slices.Contains([]string{"Make", "List", "Carry", "End", "Open", "ReportRollback"},
			strings.TrimPrefix(m, "/dfs.account.v1.PublicLinks/"))
	},
	pki.RoleStorage: func(m string) bool {
		return !isStatusCall(m) && !hasAny(m, ".Pool/Report", ".Pool/Locate", "/FetchRoster", ".DiskKeys/", "/RecordFailedCheck")
	},
}

func isStatusCall(method string) bool {
	return hasAny(method, ".Cluster/Info", "/Status", ".Admin/Members", ".Admin/CatchUp", "/Renew", ".Snapshots/Overview",
		".Sessions/List", ".Sessions/Locks", ".Sessions/Rescued", ".AutoCheck/Get",
		".ThinClients/List", ".Watch/Overview", ".BackupJobs/List", ".Quotas/List", ".Links/Echo", ".Links/Check")
}

func hasAny(s string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(s, part) })
}

func (c *tlsCluster) testForbiddenCalls(t *testing.T) {
	if len(forbidden) != len(pki.Roles())-1 {
		t.Errorf("the policy has %d roles, and needs all but node: %v", len(forbidden), pki.Roles())
	}
	for role, isForbidden := range forbidden {
		conn, tried := c.leader(t, role), 0
		for method, streams := range c.methods() {
			if !isForbidden(method) && access.Check(pki.Identity{Role: role}, method) == nil {
				continue
			}
			tried++
			ctx, cancel := context.WithTimeout(t.Context(), tlsTestWait)
			err := callEmpty(ctx, conn, method, streams)
			cancel()
			if !errors.Is(err, errors.KindAccess) || !strings.Contains(err.Error(), "needs the role") {
				t.Errorf("%s calls %s: got %v, want a refusal", role, method, err)
			}
		}
		if tried == 0 {
			t.Errorf("%s tried no call", role)
		}
	}
}

func (c *tlsCluster) testMountCommands(t *testing.T) {
	store := blockpb.NewBlockStoreClient(c.leader(t, pki.RoleMount))
	own := []string{"TAKE_INODES", "RESERVE", "UNRESERVE", "FORGET_RETIRED", "RESERVE_BEYOND"}
	for kind := range blockpb.CommandRequest_Kind(256) {
		_, err := store.Command(t.Context(), &blockpb.CommandRequest{Kind: kind, Writer: 1 << 40, Token: make([]byte, 16), Op: 1, Count: 1})
		if rejected := errors.Is(err, errors.KindInvalid); err == nil || rejected == slices.Contains(own, kind.String()) {
			t.Errorf("command %v of an unknown writer: %v", kind, err)
		}
	}
}

func (c *tlsCluster) testNodeProtocols(t *testing.T) {
	for _, role := range pki.Roles() {
		if _, err := mux.Probe(t.Context(), c.dialer(role), c.addrs[0]); (err == nil) != (role == pki.RoleNode) {
			t.Errorf("%s probes: %v", role, err)
		}
		_, err := mux.DialRaft(t.Context(), c.dialer(role), c.addrs[0], mux.ClusterID{}, 1)
		if heard := err != nil && strings.Contains(err.Error(), "another dfs cluster"); heard != (role == pki.RoleNode) {
			t.Errorf("%s sends a Raft hello: %v", role, err)
		}
	}
}

func (c *tlsCluster) testReplication(t *testing.T) {
	c.leader(t, pki.RoleMonitor)
	succeeded(fileconn.DialWith(t.Context(), c.addrs, tlsTestWait, c.dialer(pki.RoleAdmin), fileconn.Unrestricted())).Close()
	var appends uint64
	for _, n := range c.nodes {
		appends += n.host.mux.Stats().Append
	}
	if appends == 0 {
		t.Error("no node has accepted a connection for entries")
	}
}

func (c *tlsCluster) testAudit(t *testing.T) {
	conn := c.leader(t, pki.RoleAdmin)
	_, err := blockpb.NewAdminClient(conn).Promote(t.Context(), &blockpb.PromoteRequest{Node: "ghost"})
	if err == nil || !c.logged("administrative act", "Admin.Promote", "by=the-admin", "ghost") {
		t.Errorf("the failed promotion (%v) is not in the log", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), tlsTestWait)
	defer cancel()
	err = callEmpty(ctx, conn, blockpb.Admin_Scrub_FullMethodName, true)
	if !c.logged("administrative act", "Admin.Scrub", "by=the-admin") {
		t.Errorf("the scrub (%v) is not in the log", err)
	}
}

func (c *tlsCluster) testRefusals(t *testing.T) {
	dialer := func(ca *pki.CA, name string, issued time.Time) transport.DialFunc {
		m := succeeded(c.ca.NewCredentials(pki.Identity{Name: name, Role: pki.RoleAdmin})).Material()
		m.Certificate = succeeded(ca.Issue(pki.Identity{Name: name, Role: pki.RoleAdmin}, m.Key.Public(), pki.IssueOptions{Now: issued}))
		m.CAs[0] = ca.Certificate()
		return transport.Dialer(succeeded(pki.NewCredentials(m)))
	}
	now, plain := time.Now(), startTLSCluster(t, nil, 1)
	for _, tc := range []struct {
		want  string
		addrs []string
		dial  transport.DialFunc
	}{
		{"accepts only TLS", c.addrs, nil},
		{"does not use TLS", plain.addrs, c.dialer(pki.RoleAdmin)},
		{"another cluster", c.addrs, dialer(succeeded(pki.NewCA()), "ann", now)},
		{"expired", c.addrs, dialer(c.ca, "ann", now.Add(-2*pki.Lifetime))},
		{"a clock is wrong", c.addrs, dialer(c.ca, "ann", now.Add(pki.Lifetime+time.Hour))},
		{"revoked", c.addrs, dialer(c.ca, "revoked", now)},
	} {
		check := func(client string, err error) {
			if !errors.Is(err, errors.KindForeign) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%s: got %v, want a final error with %q", client, err, tc.want)
			}
		}
		_, err := fileconn.DialWith(t.Context(), tc.addrs, tlsTestWait, tc.dial, fileconn.Unrestricted())
		check("a thin client", err)
		client, err := admin.Dial(t.Context(), tc.addrs, admin.Options{Dial: tc.dial})
		if err == nil {
			client.Close()
		}
		check("an administrator", err)
	}
	if _, err := fileconn.DialWith(t.Context(), c.addrs, tlsTestWait, c.dialer(pki.RoleMonitor), fileconn.Unrestricted()); !errors.Is(err, errors.KindForeign) {
		t.Errorf("a monitor as a thin client: %v", err)
	}
	_, probeErr := mux.Probe(t.Context(), nil, c.addrs[0])
	_, raftErr := mux.DialRaft(t.Context(), nil, c.addrs[0], mux.ClusterID{}, 1)
	for _, err := range []error{probeErr, raftErr} {
		if err == nil || !strings.Contains(err.Error(), "accepts only TLS") {
			t.Errorf("a plain node: %v", err)
		}
	}
}

func TestNodeNeedsItsOwnCertificate(t *testing.T) {
	ca := succeeded(pki.NewCA())
	for _, id := range []pki.Identity{{Name: "n1", Role: pki.RoleAdmin}, {Name: "n2", Role: pki.RoleNode, Node: "n2"}} {
		_, err := Start(Options{ID: "n1", Data: t.TempDir(), Credentials: succeeded(ca.NewCredentials(id))})
		if err == nil || !strings.Contains(err.Error(), "cannot run with the certificate") {
			t.Errorf("%s: %v", id, err)
		}
	}
}
