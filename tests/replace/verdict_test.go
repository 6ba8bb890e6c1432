package replace

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// The verdict and the exit codes follow the failure and the return of nodes.
func TestVerdicts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 3)
	cluster := o.Addresses()
	o.expect(0, `(?s)ROLE +LAG .*\nhealthy: all 3 nodes are up; 1 more may fail\n$`, "status --check "+cluster)

	followers := o.Followers()
	followers[0].Kill()
	degraded := "\ndegraded: node " + followers[0].ID + ` does not answer; one more failure stops the file system\. Next: start node`
	o.expect(0, degraded, "status "+cluster)
	o.expect(4, degraded, "status --check "+cluster)
	o.expect(4, `"verdict": "degraded"`, "status --check --json "+cluster)
	o.expect(4, "after 200ms, not every node is up", "status --wait-healthy --wait 200ms "+cluster)
	o.write("/missed")

	followers[1].Kill()
	if v := o.waitCause("^no leader: 1 of 3 nodes answer; a majority must run"); v.Verdict != "down" {
		t.Errorf("%+v", v)
	}
	o.expect(3, "\ndown: .*dfs node recover", "status --check "+cluster)
	o.expect(3, "\ndown: ", "status --wait-healthy --wait 200ms "+cluster)

	followers[0].Start()
	followers[1].Start()
	o.waitHealthy()
}

// A rolling restart beside a mount, whose lease renewals keep the applied indexes apart.
func TestRollingRestart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 3)
	m := o.Mount()
	for _, n := range o.Nodes {
		n.Process().Stop()
		expect.NoError(t, os.WriteFile(m.Path(n.ID), []byte(content), 0o644))
		m.Sync()
		written := o.StatusOf(o.WaitLeader()).Applied
		n.Start()
		o.waitHealthy()
		if s := o.StatusOf(n); s.Applied < written || !s.Details.Ready {
			t.Errorf("after the wait, node %s has applied %d of %d entries; ready: %t", n.ID, s.Applied, written, s.Details.Ready)
		}
	}
}

func TestFullStoreIsReported(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 1, "--capacity", "16M")
	cluster := o.Addresses()
	o.expect(0, `"full": false`, "status --check --json "+cluster)
	large := filepath.Join(t.TempDir(), "large")
	expect.NoError(t, os.WriteFile(large, []byte(strings.Repeat("x", 20<<20)), 0o644))
	o.expect(1, "no space left", "cp -c "+cluster+" "+large+" dfs:/large")
	o.expect(0, `\nhealthy but full: the store is full, so writes fail with ENOSPC.*Next: remove files`, "status "+cluster)
	o.expect(4, `"full": true`, "status --check --json "+cluster)
	o.expect(0, "healthy but full", "status --wait-healthy "+cluster)
}

// Every command takes the cluster as its first argument, from -c before or after a subcommand, or from DFS_CLUSTER.
func TestWaysToNameTheCluster(t *testing.T) {
	tier.Long(t)
	o := startOperator(t, harness.Options{Nodes: 1}) // plain, because a login would supply the addresses
	addr := o.Addresses()
	for _, command := range []struct{ words, operands, says string }{
		{"status", "", "healthy"},
		{"fsck", "", " 0 problems"},
		{"scrub", "", "chunks checked"},
		{"compare --wait 1min", "", "identical"},
		{"node ls --wait 30", "", "leader"},
		{"node move", "", "recorded address"},
		{"node add", "a dfs://" + addr, "node a votes"},
		{"node remove", "z", "no member z"},
		{"node replace", "z y " + addr, `no node "z"`},
	} {
		for _, form := range []string{addr, "-c " + addr, "--cluster dfs://" + addr + ",", ""} {
			t.Setenv("DFS_CLUSTER", "")
			if form == "" {
				t.Setenv("DFS_CLUSTER", addr)
			}
			line := command.words + " " + form + " " + command.operands
			if _, out := o.Exit(strings.Fields(line)...); !strings.Contains(out, command.says) {
				t.Errorf("dfs %s did not say %q:\n%s", line, command.says, out)
			}
		}
	}
	o.expect(0, "leader", "node -c "+addr+" ls")
	o.expect(2, "write --wait-healthy --wait 5s", "status --wait 5 "+addr)
	o.expect(2, "port", "node add "+addr+" d boxd:99999")
}
