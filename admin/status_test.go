package admin

import (
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
)

type reports = map[string]*raftstore.Status

var verdictCases = map[string]struct {
	change  func(r reports)
	summary string
}{
	"all up":       {func(reports) {}, `^healthy: all 3 nodes are up; 1 more may fail$`},
	"a little lag": {func(r reports) { r["b:1"].AppliedIndex -= LagMax }, `^healthy`},
	"much lag":     {func(r reports) { r["b:1"].AppliedIndex -= LagMax + 1 }, `^degraded: one more failure .*b is catching up.*--wait-healthy`},
	"held by fsck": {func(r reports) { r["b:1"].AppliedIndex, r["b:1"].Held = 1, true }, `^healthy`},
	"replays":      {func(r reports) { r["b:1"].Ready = false }, `^degraded: .*b is catching up`},
	"cut off":      {func(r reports) { r["b:1"].Role, r["b:1"].Leader = "Candidate", "" }, `^degraded: .*b does not hear from the leader`},
	"deposed": {func(r reports) { r["b:1"].Role, r["b:1"].Leader, r["b:1"].Term = "Leader", "b", 1 },
		`^degraded: one more failure stops the file system; node b does not hear`},
	"failed":     {func(r reports) { r["c:1"].Failure = "disk error\nmore" }, `^degraded: .*c has failed: disk error\. Next: start node c`},
	"two silent": {func(r reports) { delete(r, "b:1"); delete(r, "c:1") }, `^degraded: fewer than a majority`},
	"emptied":    {func(r reports) { r["c:1"] = joiner("c", "c:1") }, `^degraded: .*c is lost.*Next: dfs node replace -c \S+ c c c:1$`},
	"one moved": {func(r reports) { r["c:1"].Address = "c:2"; r["c:2"] = r["c:1"]; delete(r, "c:1") },
		`^degraded: .*c has moved from c:1 to c:2\. Next: dfs node move`},
	"reached by another name": {func(r reports) { r["tunnel:1"] = r["c:1"]; delete(r, "c:1") }, `^healthy`},
	"two names":               {func(r reports) { r["alias:1"] = r["c:1"] }, `^healthy`},
	"a node waits to join":    {func(r reports) { r["d:1"] = joiner("d", "d:1") }, `^healthy`},
	"unfinished add":          {func(r reports) { r["a:1"].Members[2].Voter = false }, `^degraded: .*c does not vote yet\. Next: dfs node add -c \S+ c c:1$`},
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

func TestVerdict(t *testing.T) {
	for name, c := range verdictCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeCluster{reports: healthyReports("a", "b", "c")}
				c.change(f.reports)
				s, err := f.dial(t).Status(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if !regexp.MustCompile(c.summary).MatchString(s.Summary()) {
					t.Errorf("got  %s\nwant %s", s.Summary(), c.summary)
				}
			})
		})
	}
}

// Reservations do not count, because the leader recalls them before it refuses a write.
func TestIsFull(t *testing.T) {
	const gib = 1 << 18
	for space, want := range map[blockstore.Space]bool{
		{}: false,
		{CapacityBlocks: 4096, ReservedBlocks: 4096}:                                   false,
		{CapacityBlocks: 4096, UsedBlocks: 3900}:                                       true,
		{CapacityBlocks: 4096, UsedBlocks: 5000}:                                       true,
		{CapacityBlocks: 100 * gib, UsedBlocks: 99 * gib}:                              false,
		{CapacityBlocks: 100 * gib, UsedBlocks: 100*gib - 1000}:                        true,
		{CapacityBlocks: 100 * gib, UsedBlocks: 99 * gib, ReservedBlocks: gib}:         false,
		{CapacityBlocks: 10000 * gib, UsedBlocks: 9990 * gib, ReservedBlocks: gib / 4}: false,
	} {
		s := &Status{Leader: healthyReports("a")["a:1"]}
		s.Leader.Space = space
		s.judgeSpace()
		if s.Full != want {
			t.Errorf("%+v: full is %t", space, s.Full)
		}
	}
}

// A small lag is healthy, but WaitHealthy waits until the follower has what the leader had at first. It does not wait
// for what the leader applies later.
func TestWaitHealthyWaitsForTheFirstIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("a", "b", "c")}
		f.reports["b:1"].AppliedIndex -= 10
		client, polls := f.dial(t), 0
		if s, ok, err := client.WaitHealthy(t.Context(), time.Second, nil); ok || err != nil {
			t.Fatalf("with a follower behind: %v, %v", s, err)
		}
		_, ok, err := client.WaitHealthy(t.Context(), time.Minute, func(*Status) {
			polls++
			f.update(func() {
				for _, r := range f.reports {
					r.AppliedIndex++
				}
			})
		})
		if !ok || err != nil || polls != 10 {
			t.Errorf("reached: %t after %d polls, error %v", ok, polls, err)
		}
	})
}
