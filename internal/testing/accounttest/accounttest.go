// Package accounttest runs a plain cluster of one node on loopback, for the tests of shares with accounts.
package accounttest

import (
	"context"
	"log/slog"
	"net"
	"path"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/account"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/internal/node"
	"dfs/posixclient"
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
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Start starts a cluster with one or more accounts.
func Start(t testing.TB, names ...string) *Cluster {
	t.Helper()
	c := &Cluster{Target: &config.Target{Addrs: []string{startNode(t)}}}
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

func startNode(t testing.TB) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	address = listener.Addr().String()
	n, err := node.Start(node.Options{
		ID: "a", Listen: address, Bootstrap: map[blockstore.NodeID]string{"a": address},
		Data: t.TempDir(), LogKind: raftstore.LogSeg, CapacityBlocks: 1 << 16, CacheBytes: 16 << 20,
		Identity: func(_, _ uint32) bool { return true },
		Host:     node.Host{Listen: func(string) (net.Listener, error) { return listener, nil }},
		Logger:   slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) },
	})
	must(t, err)
	t.Cleanup(func() { _ = n.Close(context.Background()) })
	return address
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
