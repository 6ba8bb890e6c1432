package node

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/tests/support/expect"
)

// stoppedLoneStore returns the directory of a lone voter that has led.
func stoppedLoneStore(t *testing.T) string {
	ctx, cancel := context.WithTimeout(t.Context(), tlsTestWait)
	defer cancel()
	dir, l := t.TempDir(), expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	n := expect.Value(Start(Options{ID: "a", Listen: l.Addr().String(), Data: dir, LogKind: raftstore.LogSeg, CacheBytes: 16 << 20,
		Bootstrap: map[blockstore.NodeID]string{"a": l.Addr().String()},
		Host:      Host{Listen: func(string) (net.Listener, error) { return l, nil }},
		Logger:    slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Error(err) }}))
	for n.Replica().ProveLeadership(ctx) != nil {
		expect.NoError(t, retry.Sleep(ctx, 50*time.Millisecond))
	}
	expect.NoError(t, n.Close(ctx))
	return dir
}

// A sector that goes bad during the copy leaves zeros. At the end of the log, they look like a torn write.
func TestACopyThatOpensMustHaveTheStandbysLastEntry(t *testing.T) {
	dir := stoppedLoneStore(t)
	_, stored, err := Inspect(dir)
	expect.NoError(t, err)
	expect.NoError(t, MendCopy(dir, stored))

	stored.LastIndex++
	expect.Error(t, MendCopy(dir, stored), errors.KindCorrupt, "has become unreadable")
}
