package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/tests/support/expect"
	"dfs/wal"
)

func TestStatusNamesTheLeaderThatDamagedAnEntry(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 3)
	ctx, cancel := context.WithTimeout(t.Context(), tlsTestWait)
	defer cancel()
	client := succeeded(admin.Dial(ctx, c.addrs, admin.Options{Dial: c.dialer(pki.RoleAdmin)}))
	defer client.Close()
	record := &wal.Record{Ranges: []wal.Range{{Data: make([]byte, wal.BlockSize)}}}
	cmd := blockstore.Command{Kind: blockstore.CmdWrite, Writer: 1, Seq: 1, Record: record.AppendTo(nil)}
	expect.NoError(t, cmd.Validate())
	cmd.Record[100] ^= 1
	var bad string
	for !c.logged("test this machine's memory") {
		expect.NoError(t, retry.Sleep(ctx, 50*time.Millisecond))
		if i := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.Replica().Leadership().Self }); i >= 0 {
			bad = string(c.nodes[i].Replica().Status().Node)
			_, _ = c.nodes[i].Replica().Propose(ctx, cmd) // the log shows whether this node still led
		}
	}
	began := time.Now()
	isNamed := func() bool {
		return slices.ContainsFunc(succeeded(client.StatusWithLeader(ctx)).Warnings, func(w admin.Warning) bool {
			return w.Kind == admin.WarnFailedCheck && w.Node == bad && w.Subject == "entry"
		})
	}
	for !isNamed() {
		expect.NoError(t, retry.Sleep(ctx, 100*time.Millisecond))
	}
	t.Logf("a new leader has committed the warning after %v", time.Since(began))
	expect.Error(t, client.DismissFailedChecks(ctx, "other"), errors.KindNotExist, "no machine")
	expect.NoError(t, client.DismissFailedChecks(ctx, bad))
	if isNamed() {
		t.Error("the warning has stayed")
	}
}
