package main

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/node/catalog"
)

// startLeader starts a cluster of one node on loopback.
func startLeader(t *testing.T) (replica *raftstore.Node, address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address = listener.Addr().String()
	n, err := node.Start(node.Options{
		ID: "a", Listen: address, Bootstrap: map[blockstore.NodeID]string{"a": address},
		Data: t.TempDir(), LogKind: raftstore.LogSeg, CapacityBlocks: 4096,
		Host:   node.Host{Listen: func(string) (net.Listener, error) { return listener, nil }},
		Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close(context.Background()) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for now := range n.Replica().WatchLeadership(ctx) {
		if now.Self {
			return n.Replica(), address
		}
	}
	t.Fatal("the node does not lead")
	return nil, ""
}

func replyTo(t *testing.T, command string) string {
	t.Helper()
	var out bytes.Buffer
	root := newRoot()
	root.SetIn(strings.NewReader("a password"))
	root.SetOut(&out)
	root.SetArgs(strings.Fields(command))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("dfs %s: %v", command, err)
	}
	return out.String()
}

func TestAnOperatorGetsRidOfAnUnreadableAccount(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	replica, address := startLeader(t)
	t.Setenv(clusterVariable, address)
	const key = "accounts/user/anna"
	damage := blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: key, Value: []byte("{")}
	if err := catalog.Commit(t.Context(), replica, damage); err != nil {
		t.Fatal(err)
	}
	if list := replyTo(t, "user ls"); !strings.Contains(list, "catalog entry "+key) {
		t.Errorf("the list does not name %s:\n%s", key, list)
	}
	if after := replyTo(t, "user rm Anna") + replyTo(t, "user ls"); strings.Contains(after, key) {
		t.Errorf("after dfs user rm:\n%s", after)
	}
}

func TestAnOperatorGetsRidOfAnUnreadableCatalogEntry(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	replica, address := startLeader(t)
	t.Setenv(clusterVariable, address)
	for _, c := range []struct{ key, remedy string }{
		{"snapshot/schedule", "snapshot schedule --daily 0"},
		{"snapshot/history", "snapshot schedule --daily 0"},
		{"backup/job/nightly", "backup job rm nightly"},
		{"notify/target/3fa9c1", "notify rm 3fa9c1"},
		{"accounts/user/anna", "user rm anna"},
		{"accounts/highest-uid", "user add ben --uid 70005 --password-stdin"},
	} {
		damage := blockstore.CatalogOp{
			Action: blockstore.CatalogPut, Key: c.key, Value: []byte("{"), IfVersion: blockstore.AnyVersion}
		if err := catalog.Commit(t.Context(), replica, damage); err != nil {
			t.Fatal(err)
		}
		if status := replyTo(t, "status"); !strings.Contains(status, "catalog entry "+c.key) {
			t.Errorf("the status does not name %s:\n%s", c.key, status)
		}
		if after := replyTo(t, c.remedy) + replyTo(t, "status"); strings.Contains(after, c.key) {
			t.Errorf("after dfs %s:\n%s", c.remedy, after)
		}
	}
}
