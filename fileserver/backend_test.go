package fileserver_test

import (
	"context"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/node"
)

// soloCluster is a cluster of one node on loopback, and a client's connection to it.
type soloCluster struct {
	t      *testing.T
	node   *node.Node
	client *cluster.Cluster
}

func startSoloCluster(t *testing.T) *soloCluster {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	addr := listener.Addr().String()
	node, err := node.Start(node.Options{
		ID: "a", Listen: addr, Data: t.TempDir(), Bootstrap: map[blockstore.NodeID]string{"a": addr},
		LogKind: raftstore.LogSeg, CapacityBlocks: 1 << 24,
		Host:   node.Host{Listen: func(string) (net.Listener, error) { return listener, nil }},
		Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Errorf("the node stopped: %v", err) },
	})
	noError(t, err)
	t.Cleanup(func() { noError(t, node.Close(context.Background())) })
	client, err := cluster.Dial([]string{addr}, cluster.Options{})
	noError(t, err)
	t.Cleanup(client.Close)
	return &soloCluster{t: t, node: node, client: client}
}

var noError = fileserver.NoError

func (c *soloCluster) fileServer() *fileserver.FileServer {
	f, err := fileserver.Open(c.t.Context(), c.client, fileserver.Options{Name: c.t.Name()})
	noError(c.t, err)
	return f
}

// counts returns the numbers of live writers, retired writers and used blocks.
func (c *soloCluster) counts() (live, retired int, used uint64) {
	c.node.Replica().View(func(s *blockstore.State, _ uint64) {
		live, retired, used = len(s.Writers()), len(s.Retired()), s.Used()
	})
	return live, retired, used
}

func (c *soloCluster) await(what string, limit time.Duration, done func() bool) {
	c.t.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > limit {
			c.t.Fatalf("waited %v for %s", limit, what)
		}
	}
}

// TestFailedAttachEndsItsSession: a file server that cannot be built leaves no session that renews its lease for ever.
func TestFailedAttachEndsItsSession(t *testing.T) {
	c := startSoloCluster(t)
	_, err := fileserver.Open(t.Context(), c.client, fileserver.Options{Name: t.Name(), PendingBytesMax: 1})
	if !errors.Is(err, errors.KindInvalid) {
		t.Fatalf("opening with a dirty limit of one byte: %v", err)
	}
	if live, _, _ := c.counts(); live != 0 {
		t.Errorf("%d sessions are left", live)
	}
}

// TestFileServerFlushesWhenIdle: the idle rule is on in a real file server. Package wal tests its timing.
func TestFileServerFlushesWhenIdle(t *testing.T) {
	c := startSoloCluster(t)
	f := c.fileServer()
	_, err := f.Mknod(t.Context(), nil, fs.RootIno, "f", syscall.S_IFREG|0o644, 0)
	noError(t, err)
	c.await("the flush", time.Minute, func() bool { return f.Stats().PendingBytes == 0 })
	if s := f.Stats(); s.SealedIdle == 0 {
		t.Errorf("no record was sealed as idle: %+v", s)
	}
	noError(t, f.Close(t.Context()))
}
