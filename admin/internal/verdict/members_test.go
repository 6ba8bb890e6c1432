package verdict

import (
	"regexp"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/tests/support/expect"
)

var verdictCases = map[string]struct {
	change  func(r reports)
	summary string
}{
	"all up":                {func(reports) {}, `^healthy: all 3 nodes are up; 1 more may fail$`},
	"a little lag":          {func(r reports) { r["b:1"].AppliedIndex -= LagMax }, `^healthy`},
	"much lag":              {func(r reports) { r["b:1"].AppliedIndex -= LagMax + 1 }, `^degraded: node b is catching up; one more failure .*--wait-healthy`},
	"held by fsck":          {func(r reports) { r["b:1"].AppliedIndex, r["b:1"].Held = 1, true }, `^healthy`},
	"neighbouring releases": {func(r reports) { r.setVersions("0.9.0", "0.10.0", "0.10.1") }, `^healthy`},
	"a distant release": {func(r reports) { r.setVersions("0.10.0", "0.8.0", "0.10.0") },
		`^degraded: node b runs dfs 0.8.0, which is too old for dfs 0.10.0 on node a; 1 more.*Next: upgrade node b to 0.9`},
	"replays": {func(r reports) { r["b:1"].Ready = false }, `^degraded: .*b is catching up`},
	"cut off": {func(r reports) { r["b:1"].Role, r["b:1"].Leader = "Candidate", "" }, `^degraded: .*b does not hear from the leader`},
	"deposed": {func(r reports) { r["b:1"].Role, r["b:1"].Leader, r["b:1"].Term = "Leader", "b", 1 },
		`^degraded: node b does not hear from the leader; one more failure stops the file system`},
	"failed":     {func(r reports) { r["c:1"].Failure = "disk error\nmore" }, `^degraded: .*c has failed: disk error; .*Next: start node c`},
	"two silent": {func(r reports) { delete(r, "b:1"); delete(r, "c:1") }, `^degraded: node b .*; fewer than a majority`},
	"emptied":    {func(r reports) { r["c:1"] = joiner("c", "c:1") }, `^degraded: .*c is lost.*Next: dfs node replace -c \S+ c c c:1$`},
	"one moved": {func(r reports) { r["c:1"].Address = "c:2"; r["c:2"] = r["c:1"]; delete(r, "c:1") },
		`^degraded: .*c has moved from c:1 to c:2; .*Next: dfs node move`},
	"reached by another name": {func(r reports) { r["tunnel:1"] = r["c:1"]; delete(r, "c:1") }, `^healthy`},
	"two names":               {func(r reports) { r["alias:1"] = r["c:1"] }, `^healthy`},
	"a node waits to join":    {func(r reports) { r["d:1"] = joiner("d", "d:1") }, `^healthy`},
	"unfinished add":          {func(r reports) { r["a:1"].Members[2].Voter = false }, `^degraded: .*c does not vote yet; .*Next: dfs node add -c \S+ c c:1$`},
	"election":                {func(r reports) { r["a:1"].Role = "Candidate" }, `^down: no leader: 3 of 3 nodes answer; an election`},
	"swapped": {func(r reports) {
		r["a:1"].Role, r["a:1"].Address, r["b:1"].Address = "Candidate", "b:1", "a:1"
		r["a:1"], r["b:1"] = r["b:1"], r["a:1"]
	}, `^down: .*a has moved from a:1 to b:1; node b has moved from b:1 to a:1\. Next: dfs node move`},
	"degraded and full": {func(r reports) {
		r["a:1"].Space = blockstore.Space{CapacityBlocks: 9999, UsedBlocks: 9999}
		delete(r, "c:1")
	}, `^degraded and full: the store is full.*c does not answer`},
}

func (r reports) setVersions(a, b, c string) {
	r["a:1"].Version, r["b:1"].Version, r["c:1"].Version = a, b, c
}

func TestTwoMembersWithoutAFaultAreHealthy(t *testing.T) {
	r := healthyReports("a", "b")
	summary := func() string { return Judge(r.figures(), time.Now()).Summary() }
	expect.Match(t, `^healthy: only two nodes vote, and both are up; one more failure stops the file system$`, summary())
	r["c:1"] = joiner("c", "c:1")
	expect.Match(t, `^healthy: .*Next: dfs node add -c \S+ c c:1$`, summary())
	r["b:1"].Ready = false
	expect.Match(t, `^degraded: node b is catching up.*Next: dfs status --wait-healthy`, summary())
}

func TestVerdict(t *testing.T) {
	for name, c := range verdictCases {
		r := healthyReports("a", "b", "c")
		c.change(r)
		if got := Judge(r.figures(), time.Now()).Summary(); !regexp.MustCompile(c.summary).MatchString(got) {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.summary)
		}
	}
}

func TestLimitedBy(t *testing.T) {
	for _, c := range []struct {
		offerGiB, capacityGiB uint64 // of node b, beside two with 100; of the cluster
		want                  string
	}{{20, 17, "b"}, {98, 87, ""}, {20, 5, ""}} {
		r := healthyReports("a", "b", "c")
		for addr, gib := range map[string]uint64{"a:1": 100, "b:1": c.offerGiB, "c:1": 100} {
			r[addr].Disk = &raftstore.DiskStatus{CapacityBytes: gib << 30}
		}
		r["a:1"].Space.CapacityBlocks = c.capacityGiB << 18
		if got := Judge(r.figures(), time.Now()).LimitedBy; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
