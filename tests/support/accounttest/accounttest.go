// Package accounttest runs a plain cluster of one node on loopback, for the tests of shares with accounts.
package accounttest

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/account"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/posixclient"
	"dfs/tests/support/expect"
)

// Every account has these credentials.
const (
	Password  = "correct horse"
	PublicKey = "a public key"
)

// Cluster ends with the test that has started it.
type Cluster struct {
	Target   *config.Target
	Accounts *accountrpc.Client
	Admin    *admin.Client
	Homes    *posixclient.Client // acts as root, and has the paths of a share

	SentBytes atomic.Int64 // by the node

	clockLagNanos atomic.Int64
}

type countingListener struct {
	net.Listener
	sentBytes *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countingConn{Conn: conn, sentBytes: l.sentBytes}, nil
}

type countingConn struct {
	net.Conn
	sentBytes *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.sentBytes.Add(int64(len(p)))
	return c.Conn.Write(p)
}

var must = expect.NoError

// Start starts a cluster with one or more accounts.
func Start(t testing.TB, names ...string) *Cluster {
	t.Helper()
	c := &Cluster{}
	c.Target = &config.Target{Addrs: []string{c.startNode(t)}}
	var err error
	c.Accounts, err = accountrpc.Dial(c.Target)
	must(t, err)
	t.Cleanup(c.Accounts.Close)
	c.Admin, err = admin.Dial(t.Context(), c.Target.Addrs, admin.Options{})
	must(t, err)
	t.Cleanup(c.Admin.Close)
	for _, name := range names {
		c.Add(t, name)
	}
	root, err := posixclient.Dial(t.Context(), c.Target.Addrs, posixclient.Options{Config: config.None})
	must(t, err)
	t.Cleanup(func() { _ = root.Close() })
	c.Homes, err = root.WithRoot(account.Root)
	must(t, err)
	return c
}

func (c *Cluster) startNode(t testing.TB) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	address = listener.Addr().String()
	listener = countingListener{Listener: listener, sentBytes: &c.SentBytes}
	n, err := node.Start(node.Options{
		ID: "a", Listen: address, Bootstrap: map[blockstore.NodeID]string{"a": address},
		Data: t.TempDir(), LogKind: raftstore.LogSeg, CapacityBlocks: 1 << 16, CacheBytes: 16 << 20,
		Identity: func(_, _ uint32) bool { return true },
		Host:     node.Host{Listen: func(string) (net.Listener, error) { return listener, nil }, Now: c.now},
		Logger:   slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) },
	})
	must(t, err)
	t.Cleanup(func() { _ = n.Close(context.Background()) })
	return address
}

func (c *Cluster) now() time.Time { return time.Now().Add(-time.Duration(c.clockLagNanos.Load())) }

// Age makes a tree look as if its last change was age ago. No call sets a ctime, so it turns the node's clock back
// meanwhile. age must exceed a minute.
func (c *Cluster) Age(t testing.TB, name string, age time.Duration) {
	t.Helper()
	c.clockLagNanos.Store(int64(age))
	defer c.clockLagNanos.Store(0)
	c.touchTree(t, name)
}

func (c *Cluster) touchTree(t testing.TB, name string) {
	t.Helper()
	must(t, c.Homes.Lchtimes(name, c.now(), c.now()))
	info, err := c.Homes.Lstat(name)
	must(t, err)
	if !info.IsDir() {
		return
	}
	entries, err := c.Homes.ReadDir(name)
	must(t, err)
	ctime := func(entry os.DirEntry) time.Time {
		info, err := entry.Info()
		must(t, err)
		stat, _ := posixclient.StatOf(info)
		return stat.Ctime
	}
	slices.SortFunc(entries, func(a, b os.DirEntry) int { return ctime(a).Compare(ctime(b)) }) // which keeps their order
	for _, entry := range entries {
		c.touchTree(t, path.Join(name, entry.Name()))
	}
}

// Add adds an account with a quota of 16 MiB.
func (c *Cluster) Add(t testing.TB, name string) {
	t.Helper()
	_, _, err := c.Accounts.Add(t.Context(), accountrpc.Addition{Name: name, QuotaBlocks: 4096, Password: []byte(Password),
		Keys: []account.Key{{Fingerprint: account.Fingerprint([]byte(PublicKey))}}})
	must(t, err)
}

// Write makes files with their directories. Each has its path as its content.
func Write(t testing.TB, files *posixclient.Client, paths ...string) {
	t.Helper()
	for _, name := range paths {
		must(t, files.MkdirAll(path.Dir(name), 0o700))
		must(t, files.WriteFile(name, []byte(name), 0o600))
	}
}

// WantNames compares the sorted entries of a directory, which want separates by spaces.
func (c *Cluster) WantNames(t testing.TB, dir, want string) {
	t.Helper()
	entries, err := c.Homes.ReadDir(dir)
	must(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got := strings.Join(names, " "); got != want {
		t.Errorf("%s has %q, want %q", dir, got, want)
	}
}
