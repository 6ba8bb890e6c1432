package snapshots

import (
	"slices"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/wire/snapshotpb"
	"dfs/node/poolleader/collector"
)

func TestDriftCountsWhatEachSnapshotHas(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		var views []blockstore.View
		for _, name := range []string{"a", "b", "c"} {
			s, err := c.create(name)
			c.must(err)
			views = append(views, blockstore.View(s.GetIndex()))
		}
		c.pooled = map[[2]blockstore.View]uint64{{views[0], views[0]}: 1, {views[0], views[1]}: 20, {views[1], views[2]}: 300}
		c.revived = []collector.BrokenRun{{Oldest: views[0], Newest: views[2], Gaps: views[1:2], Blocks: 4000}}
		var got []int64
		for _, s := range c.leader.service.m.Drift().Snapshots {
			got = append(got, s.Pool)
		}
		if !slices.Equal(got, []int64{4021, 320, 4300}) {
			t.Errorf("the snapshots have %v", got)
		}
	})
}

func TestThePoolCountsForEachSnapshotAndForAll(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		var views []blockstore.View
		for _, name := range []string{"a", "b", "c"} {
			s, err := c.create(name)
			c.must(err)
			views = append(views, blockstore.View(s.GetIndex()))
		}
		c.pooled = map[[2]blockstore.View]uint64{{views[0], views[0]}: 1, {views[0], views[1]}: 20, {views[1], views[2]}: 300}
		c.remove("a", uint64(views[0]))
		all, err := c.leader.service.m.Overview()
		c.must(err)
		if list := c.list(); list[0].PoolHeldBlocks != 20 || list[1].PoolHeldBlocks != 0 || all.PoolHeldBlocks != 320 {
			t.Errorf("%v hold %d blocks together", list, all.PoolHeldBlocks)
		}
	})
}

func TestASnapshotBetweenTwoHoldersHoldsNoRevivedBlocks(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		var views []blockstore.View
		for _, name := range []string{"a", "gap", "c"} {
			s, err := c.create(name)
			c.must(err)
			views = append(views, blockstore.View(s.GetIndex()))
		}
		c.revived = []collector.BrokenRun{{Oldest: views[0], Newest: views[2], Gaps: views[1:2], Blocks: 7}}
		runs := c.leader.service.m.holdings(t.Context()).Pool
		if len(runs) != 1 || runs[0].First != 0 || runs[0].Last != 2 || !slices.Equal(runs[0].Gaps, []uint32{1}) {
			t.Errorf("the runs are %v", runs)
		}
		c.remove("a", uint64(views[0]))
		all, err := c.leader.service.m.Overview()
		c.must(err)
		if list := c.list(); list[0].PoolHeldBlocks != 0 || list[1].PoolHeldBlocks != 7 || all.PoolHeldBlocks != 7 {
			t.Errorf("%v hold %d blocks together", list, all.PoolHeldBlocks)
		}
	})
}

func TestOnlyAdminsGetTheNamesOfHolders(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		_, err := c.create("secret")
		c.must(err)
		for _, role := range []pki.Role{pki.RoleAdmin, pki.RoleMonitor, pki.RoleStorage} {
			ctx := access.WithCaller(t.Context(), pki.Peer{Role: role})
			reply, err := c.leader.service.Overview(ctx, &snapshotpb.OverviewRequest{Holdings: true})
			c.must(err)
			if strings.Contains(reply.String(), "secret") != (role == pki.RoleAdmin) {
				t.Errorf("the role %s gets %v", role, reply)
			}
		}
	})
}
