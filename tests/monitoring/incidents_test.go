package monitoring

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	dfsnode "dfs/node"
	"dfs/posixclient"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
	"dfs/wal"
	"dfs/wal/seglog"
)

const capacityMiB = 32

// node runs in the test's process, on a disk and a link that can be slowed.
type node struct {
	*dfsnode.Node
	id   string
	disk slowDisk
	link slowLink
}

// site is a cluster with a client.
type site struct {
	addrs []string
	nodes []*node
	files *posixclient.Client
}

func startSite(t *testing.T) *site {
	s, founders, listeners := new(site), map[blockstore.NodeID]string{}, map[string]net.Listener{}
	for _, id := range []string{"a", "b", "c"} {
		listeners[id] = expect.Value(net.Listen("tcp", "127.0.0.1:0"))
		addr := listeners[id].Addr().String()
		s.addrs, s.nodes = append(s.addrs, addr), append(s.nodes, &node{id: id, link: slowLink{own: addr}})
		founders[blockstore.NodeID(id)] = addr
	}
	for _, n := range s.nodes {
		dir := t.TempDir()
		n.disk.FS = expect.Value(seglog.OpenDir(filepath.Join(dir, "log"), false))
		n.Node = expect.Value(dfsnode.Start(dfsnode.Options{
			ID: blockstore.NodeID(n.id), Listen: n.link.own, Data: dir, Bootstrap: founders, LogKind: raftstore.LogSeg,
			CacheBytes: 16 << 20, CapacityBlocks: capacityMiB << 20 / wal.BlockSize, Identity: func(_, _ uint32) bool { return true },
			Host: dfsnode.Host{Listen: func(string) (net.Listener, error) { return listeners[n.id], nil },
				Dial: n.link.dial, Seg: seglog.Options{FS: &n.disk}},
			Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Errorf("node %s: %v", n.id, err) },
		}))
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if err := n.Close(ctx); err != nil {
				t.Logf("closing node %s: %v", n.id, err)
			}
		})
	}
	s.files = expect.Value(posixclient.Dial(t.Context(), s.addrs, posixclient.Options{}))
	t.Cleanup(func() { _ = s.files.Close() }) // every write was durable when it returned
	return s
}

// roles waits for a healthy cluster.
func (s *site) roles(t *testing.T) (leader, follower *node) {
	client := expect.Value(admin.Dial(t.Context(), s.addrs, admin.Options{}))
	defer client.Close()
	status, healthy, err := client.WaitHealthy(t.Context(), patience, nil)
	if !healthy {
		t.Fatalf("%+v, %v", status, err)
	}
	for _, n := range s.nodes {
		if n.id == string(status.Leader.Node) {
			leader = n
		} else {
			follower = n
		}
	}
	return leader, follower
}

func (s *site) write(t *testing.T, path string, bytes int) {
	expect.NoError(t, s.files.WriteFile(path, make([]byte, bytes), 0o644))
}

// awaitStatus keeps the cluster busy until the output of dfs status satisfies done, and returns that output.
func (s *site) awaitStatus(t *testing.T, what string, done func(out string) bool) (out string) {
	t.Helper()
	defer func() { t.Log(out) }() // for a failure
	harness.Eventually(t, patience, what, func() bool {
		s.write(t, "/load", 64<<10)
		out, _ = dfs(t, "status", strings.Join(s.addrs, ","))
		return done(out)
	})
	return out
}

func lacks(text string) func(string) bool {
	return func(out string) bool { return strings.Contains(out, "\nhealthy: ") && !strings.Contains(out, text) }
}

func TestStatusNamesTheCause(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startSite(t)
	t.Run("slow disk", func(t *testing.T) {
		_, slow := s.roles(t)
		slow.disk.delay.Store(int64(300 * time.Millisecond))
		named := regexp.MustCompile(`warning: the disk of node ` + slow.id + ` is slow: a sync of .* takes .*Next: `)
		out := s.awaitStatus(t, "the disk is named", named.MatchString)
		if strings.Contains(out, "Mbit/s to "+slow.id) {
			t.Error("the link is blamed too")
		}
		slow.disk.delay.Store(0)
		s.awaitStatus(t, "the warning ends", lacks("node "+slow.id))
	})
	t.Run("slow link", func(t *testing.T) {
		leader, _ := s.roles(t)
		leader.link.bitsPerSecond.Store(1e6)
		named := regexp.MustCompile(`warning: the links from node ` + leader.id + ` are slow: (0\.\d+|1) Mbit/s to .*Next: `)
		s.awaitStatus(t, "the link is named", named.MatchString)
		leader.link.bitsPerSecond.Store(0)
		s.awaitStatus(t, "the warning ends", lacks("Mbit/s"))
	})
	t.Run("filling store", func(t *testing.T) {
		for i := range capacityMiB * 85 / 100 {
			s.write(t, fmt.Sprint("/file", i), 1<<20)
		}
		s.write(t, "/more", 256<<10)
		named := regexp.MustCompile(`warning: the store is filling up: 8\d% is used, and .* MiB is left. Next: remove files.*\nhealthy: `)
		s.awaitStatus(t, "the store is named", named.MatchString)
		for flag, want := range map[string]int{"--json": 0, "--check": 0, "--strict": 4} {
			if out, code := dfs(t, "status", flag, s.addrs[0]); code != want || !strings.Contains(out, "filling up") {
				t.Errorf("%s: exit code %d, want %d\n%s", flag, code, want, out)
			}
		}
	})
	t.Run("figures", func(t *testing.T) {
		var commits, heartbeats, writes uint64
		for _, n := range s.nodes {
			all := n.Stats()
			commits, writes = commits+all.Status.Stats.Commit.Count(), writes+all.Operations["write"].Count()
			for _, p := range all.Status.Stats.Peers {
				heartbeats += p.RoundTrip.Count()
			}
		}
		if commits == 0 || heartbeats == 0 || writes == 0 {
			t.Errorf("%d commits, %d heartbeats and %d writes were timed", commits, heartbeats, writes)
		}
	})
}

func TestCauseOfADownClusterIsPrintedOnce(t *testing.T) {
	tier.Long(t)
	if out, code := dfs(t, "status", harness.FreeAddress(t)); code != 3 || strings.Count(out, "no leader: 0 of 1 nodes answer") != 1 {
		t.Errorf("exit code %d\n%s", code, out)
	}
}
