package links

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// countInNodeLogs returns how often the nodes have logged text.
func countInNodeLogs(t *testing.T, c *testcluster.Cluster, text string) (count int) {
	for _, n := range c.Nodes {
		count += strings.Count(expect.ReadFile(t, n.Log), text)
	}
	return count
}

// awaitLogCompaction waits until no node defers compaction, as the leader does after a node has joined by copying.
func awaitLogCompaction(t *testing.T, c *testcluster.Cluster) {
	type node struct{ Details struct{ LogKept bool } }
	harness.Eventually(t, 3*time.Minute, "compaction to resume", func() bool {
		status := testcluster.Query[struct{ Nodes []node }](t, c, "status")
		return !slices.ContainsFunc(status.Nodes, func(n node) bool { return n.Details.LogKept })
	})
}

// writeUntilOnlyACopyHelps repeats write until the leader has cut its present log, and a checkpoint covers the last
// write. A follower would get a write after that checkpoint twice: in its copy, and through the log.
func writeUntilOnlyACopyHelps(t *testing.T, c *testcluster.Cluster, write func()) {
	leader := c.WaitLeader()
	missed := c.StatusOf(leader).Applied + 1
	harness.Eventually(t, time.Minute, "the log to be cut", func() bool {
		write()
		return c.StatusOf(leader).Details.FirstLogIndex > missed
	})
	written, writtenAt := c.StatusOf(leader).Applied, time.Now()
	harness.Eventually(t, time.Minute, "a checkpoint after the last write", func() bool {
		if c.StatusOf(leader).Details.CheckpointIndex >= written {
			return true
		}
		// A checkpoint in the middle of a write may leave too little log for another checkpoint.
		if time.Since(writtenAt) > 3*time.Second {
			write()
			written, writtenAt = c.StatusOf(leader).Applied, time.Now()
		}
		return false
	})
}

// A follower returns behind 256 kbit/s. What it has missed takes longer than any time-out, and crosses the link once.
func TestSlowFollowerCatchesUp(t *testing.T) {
	tier.Long(t)
	for name, way := range map[string]struct {
		bytes  int64
		copies bool
		flags  []string
	}{
		"from the log": {bytes: 640 << 10},
		"by copying":   {bytes: 1280 << 10, copies: true, flags: []string{"--checkpoint", "1M", "--keep-log", "1M"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Hosts: true, NoPool: true, Mounts: 1, NodeFlags: way.flags})
			defer c.Network.Heal()
			awaitLogCompaction(t, c)
			m, leader, follower := c.Mounts[0], c.WaitLeader(), c.Followers()[0]
			follower.Kill()
			write := func() {
				must(t, os.RemoveAll(m.Path("file")))
				harness.WriteRandom(t, m.Path("file"), "file", 1, way.bytes)
				m.Sync()
			}
			if way.copies {
				writeUntilOnlyACopyHelps(t, c, write)
			} else {
				write()
			}
			goal, reigns := c.StatusOf(leader).Applied, countInNodeLogs(t, c, "this node leads")

			must(t, follower.Host.SetLink(hop.Both(hop.Shape{BitsPerSecond: 256e3})))
			before, began := follower.Host.Traffic(), time.Now()
			received := func() int64 { return follower.Host.Traffic().Since(before).Down }
			follower.Start()
			var status harness.Status
			var crossed int64
			harness.Eventually(t, 3*time.Minute, "the follower to catch up", func() bool {
				earlier := received()
				time.Sleep(2 * time.Second)
				crossed = received()
				// The probes of status would fill the link, so it is asked only once the link is half idle.
				if crossed < way.bytes || crossed-earlier > 32e3 {
					return false
				}
				status = c.StatusOf(follower)
				return status.Details.Ready && status.Applied >= goal
			})
			cost := float64(crossed) / float64(way.bytes)
			t.Logf("caught up after %.0f s, with %.2f bytes for each byte", time.Since(began).Seconds(), cost)
			if cost >= 2 {
				t.Errorf("the data was sent again; the follower's status: %+v", status.Details)
			}
			if pulled := status.Details.CatchUp.ChunksPulled; way.copies != (pulled > 0) {
				t.Errorf("the follower has copied %d chunks", pulled)
			}
			if countInNodeLogs(t, c, "this node leads") != reigns {
				t.Error("the leader has changed")
			}
		})
	}
}

// Two mounts keep the queues of slow links full, so packets of heartbeats and of path tests are lost too.
func TestFullLinksKeepTheLeader(t *testing.T) {
	tier.Long(t)
	for name, links := range map[string]struct {
		bitsPerSecond int64
		all, noPool   bool
	}{
		"all boxes":  {bitsPerSecond: 8e6, all: true},
		"the leader": {bitsPerSecond: 2e6, noPool: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Hosts: true, NoPool: links.noPool, Mounts: 2})
			defer c.Network.Heal()
			leader, reigns := c.WaitLeader(), countInNodeLogs(t, c, "this node leads")
			for _, n := range c.Nodes {
				if links.all || n == leader {
					must(t, n.Host.SetLink(hop.Both(hop.Shape{BitsPerSecond: links.bitsPerSecond})))
				}
			}
			before := leader.Host.Traffic()
			for round, began := 0, time.Now(); time.Since(began) < 40*time.Second; round++ {
				for i, m := range c.Mounts {
					name := fmt.Sprint("file-", round, "-", i)
					harness.WriteRandom(t, m.Path(name), name, 1, links.bitsPerSecond/2)
				}
				for _, m := range c.Mounts {
					m.Sync()
				}
			}
			t.Logf("the leader's link has carried %+v", leader.Host.Traffic().Since(before))
			if changes := countInNodeLogs(t, c, "this node leads") - reigns; changes > 0 {
				t.Errorf("the leader has changed %d times", changes)
			}
		})
	}
}
