package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/blockrpc"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/readconn"
	"dfs/internal/net/transport"
	"dfs/wal"
)

// TestReadsOpenReadConnections checks that reads over gRPC lead to a read connection, with and without TLS.
func TestReadsOpenReadConnections(t *testing.T) {
	t.Parallel()
	for name, ca := range map[string]*pki.CA{"plain": nil, "tls": succeeded(pki.NewCA())} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startTLSCluster(t, ca, 1)
			var options cluster.Options
			if ca != nil {
				options.Dialer = cluster.Dialer(c.dialer(pki.RoleMount))
			}
			nodes := succeeded(cluster.Dial(c.addrs, options))
			defer nodes.Close()
			store := succeeded(blockrpc.NewSnapshotReader(nodes, blockrpc.ClientOptions{})).At(blockstore.Live)
			ctx, cancel := context.WithTimeout(t.Context(), tlsTestWait)
			defer cancel()
			r := readconn.Request{Spans: []blockstore.ReadSpan{{VDisk: 99, Count: 1}}, MinIndex: 1}
			block := bytes.Repeat([]byte{1}, wal.BlockSize)
			for {
				if _, _, err := store.Read(ctx, r.Spans, r.MinIndex); err != nil {
					t.Fatal(err)
				}
				if _, err := nodes.ReadConns(c.addrs[0]).Read(ctx, r, [][]byte{block}, tlsTestWait); err == nil {
					break
				}
				_ = retry.Sleep(ctx, time.Millisecond) // the next read reports the end of ctx
			}
			if !bytes.Equal(block, make([]byte, wal.BlockSize)) {
				t.Fatal("an absent block is not zeros")
			}
			r.MinIndex = 1 << 40
			if _, err := nodes.ReadConns(c.addrs[0]).Read(ctx, r, [][]byte{block}, tlsTestWait); !errors.Is(err, errors.KindNotReached) {
				t.Fatalf("a read at an index that the node lacks: %v", err)
			}
		})
	}
}

func TestReadConnectionsNeedTheRoleForReads(t *testing.T) {
	t.Parallel()
	c := startTLSCluster(t, succeeded(pki.NewCA()), 1)
	hello := binary.LittleEndian.AppendUint64([]byte(readconn.Magic+"\x01"), c.nodes[0].host.reads.Instance())
	accepts := func(dial transport.DialFunc) bool {
		conn := succeeded(dial(t.Context(), c.addrs[0]))
		defer func() { _ = conn.Close() }()
		succeeded(conn.Write(hello))
		reply := make([]byte, len(readconn.Magic))
		_, err := io.ReadFull(conn, reply)
		return err == nil && string(reply) == readconn.Magic
	}
	for role, want := range map[pki.Role]bool{
		pki.RoleNode: true, pki.RoleAdmin: true, pki.RoleMount: true, pki.RoleClient: false, pki.RoleMonitor: false,
		pki.RoleShare: false,
	} {
		if got := accepts(c.dialer(role)); got != want {
			t.Errorf("role %s: accepted %v, want %v", role, got, want)
		}
	}
	if accepts(transport.Dial) {
		t.Error("a TLS node has accepted a plain read connection")
	}
}
