package verdict

import (
	"regexp"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/stats"
)

var crawl = stats.Slow{Count: 4, Time: 8 * time.Second, Bytes: 1e6}

func slowTo(r reports, peers ...blockstore.NodeID) {
	for _, p := range peers {
		r["a:1"].Stats.Peers = append(r["a:1"].Stats.Peers, raftstore.PeerStats{Node: p, Slow: crawl})
	}
}

var warningCases = map[string]struct {
	change   func(r reports)
	warnings string
}{
	"nothing":        {func(reports) {}, `^$`},
	"one long sync":  {func(r reports) { r["b:1"].Stats.SlowSync = stats.Slow{Count: 1, Time: time.Minute} }, `^$`},
	"a short streak": {func(r reports) { r["b:1"].Stats.SlowSync = stats.Slow{Count: 9, Time: time.Second} }, `^$`},
	"leader's disk":  {func(r reports) { r["a:1"].Stats.SlowSync = crawl }, `^slow_disk a: .*takes 2s.*dfs node stepdown.*\n$`},
	"follower's disk": {func(r reports) { slowTo(r, "b"); r["b:1"].Stats.SlowSync, r["b:1"].Stats.SlowIntake = crawl, crawl },
		`^slow_disk b: .*\n$`},
	"overworked follower": {func(r reports) { slowTo(r, "b"); r["b:1"].Stats.SlowIntake = crawl }, `^lagging b: node b takes 2s to store.*\n$`},
	"one link":            {func(r reports) { slowTo(r, "c") }, `^slow_link a: the link from node a to node c is slow: 1 Mbit/s.*\n$`},
	"all links":           {func(r reports) { slowTo(r, "b", "c") }, `^slow_link a: the links from node a .*to b.*to c.*stepdown.*\n$`},
	"link to a spinning disk": {func(r reports) {
		slowTo(r, "c")
		r["c:1"].Stats.SlowIntake = stats.Slow{Count: 2000, Time: time.Minute}
	},
		`^slow_link a: .*\n$`},
	"silent peer":     {func(r reports) { slowTo(r, "c"); delete(r, "c:1") }, `^$`},
	"released peer":   {func(r reports) { slowTo(r, "c"); r["c:1"].Stats = nil }, `^slow_link a: .*or its disk is slow`},
	"released leader": {func(r reports) { r["a:1"].Stats = nil }, `^$`},
	"lag":             {func(r reports) { r["b:1"].AppliedIndex = 1000 }, `^lagging b: node b lags by 4000 log entries`},
	"held":            {func(r reports) { r["b:1"].AppliedIndex, r["b:1"].Held = 1000, true }, `^$`},
	"84%":             {func(r reports) { r["a:1"].Space = blockstore.Space{CapacityBlocks: 1e6, UsedBlocks: 84e4} }, `^$`},
	"85%": {func(r reports) { r["a:1"].Space = blockstore.Space{CapacityBlocks: 1e6, UsedBlocks: 85e4} },
		`^filling : .*85% is used, and 585.9 MiB is left`},
	"fresh certificate": {func(r reports) { r["c:1"].CertificateExpires = time.Now().Add(31 * day) }, `^$`},
	"old certificate":   {func(r reports) { r["c:1"].CertificateExpires = time.Now().Add(9 * day) }, `^certificate c: .*expires in 9 days`},
	"failed scrub":      {func(r reports) { r["b:1"].Repairs.ScrubError = "timed out" }, `^scrub b: .*timed out.*dfs scrub --node b.*\n$`},
}

func figuresWithStats(change func(reports)) *Figures {
	r := healthyReports("a", "b", "c")
	for _, status := range r {
		status.Stats = new(raftstore.Stats)
	}
	change(r)
	return r.figures()
}

func TestWarnings(t *testing.T) {
	for name, c := range warningCases {
		now := time.Now()
		if got := warningLines(Judge(figuresWithStats(c.change), now)); !regexp.MustCompile(c.warnings).MatchString(got) {
			t.Errorf("%s: got\n%swant %s", name, got, c.warnings)
		}
	}
}
