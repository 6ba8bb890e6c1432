package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/auth/pki"
	"dfs/internal/base/retry"
	"dfs/tests/support/badmemory"
	"dfs/tests/support/expect"
)

func TestLeaderWithAWrongTableIsRepairedOnSchedule(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 3)
	ctx, cancel := context.WithTimeout(t.Context(), 3*tlsTestWait)
	defer cancel()
	await := func(what string, done func() bool) {
		for !done() {
			if retry.Sleep(ctx, 50*time.Millisecond) != nil {
				c.mu.Lock()
				log := c.log.String()
				c.mu.Unlock()
				t.Fatalf("not in time: %s\n%s", what, log)
			}
		}
	}
	var leader *Node
	await("a table", func() bool {
		return slices.ContainsFunc(c.nodes, func(n *Node) bool {
			leader = n
			res, err := n.Replica().Propose(ctx, blockstore.Command{Kind: blockstore.CmdActivateFeatures,
				Value: uint64(blockstore.SupportedFeatures | blockstore.FeaturePool)})
			return err == nil && res.Err == nil
		})
	})
	client := succeeded(admin.Dial(ctx, c.addrs, admin.Options{Dial: c.dialer(pki.RoleAdmin)}))
	defer client.Close()
	warns := func(kind admin.WarningKind, node string) bool {
		return slices.ContainsFunc(succeeded(client.Status(ctx)).Warnings,
			func(w admin.Warning) bool { return w.Kind == kind && w.Node == node })
	}
	expect.NoError(t, succeeded(client.Compare(ctx, tlsTestWait, nil)).Err())

	badmemory.Damage(leader.Replica(), func(s *blockstore.State) { s.Pool().Created ^= 1 })
	id := string(leader.Replica().Status().Node)
	if found := succeeded(client.Compare(ctx, tlsTestWait, nil)); found.Err() == nil || !slices.Equal(found.Outvoted, []string{id}) {
		t.Fatalf("the table of node %s differs, but compare has found %+v", id, found)
	}
	await("a warning", func() bool { return warns(admin.WarnReplicas, "") })

	succeeded(client.SetCheckSchedule(ctx, admin.CheckSchedule{EverySeconds: 1}))
	await("the repair, and an fsck", func() bool {
		record, err := client.CheckRecord(ctx)
		return err == nil && !record.Compare.Differs() && record.Fsck.SoundIndex > 0
	})
	await("status to name the machine", func() bool { return warns(admin.WarnFailedCheck, id) })
	for _, n := range c.nodes {
		n.Replica().View(func(s *blockstore.State, _ uint64) {
			if s.Pool().Created != 0 {
				t.Error("a node has the wrong table")
			}
		})
	}
}
