package verdict

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/wire/watchpb"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

// pooledCluster has the members a, b and c and the storage node s, each with one disk.
type pooledCluster struct {
	report.Pool
	reports      reports
	overview     watchpb.OverviewResponse
	leaderIsMute bool // about the pool
}

func newPooledCluster() *pooledCluster {
	p := &pooledCluster{Enabled: true, Writable: true, Copies: 3, UsedBytes: 10 << 30,
		AvailableBytes: 140 << 30, Safety: report.Safety{Survives: 2}}
	for _, id := range []string{"a", "b", "c", "s"} {
		p.Nodes = append(p.Nodes, report.Node{ID: id, Up: true, Storage: id == "s",
			Disks: []report.Disk{{ID: "d" + id, Path: "/my disk", State: report.OK}}})
	}
	p.reports = healthyReports("a", "b", "c")
	p.reports["a:1"].ActiveFeatures = blockstore.FeatureCatalog | blockstore.FeaturePool
	p.reports["a:1"].Space.CapacityBlocks = 1e6
	return p
}

func (p *pooledCluster) figures() *Figures {
	f := p.reports.figures()
	f.Watch = &p.overview
	if f.Leader.ActiveFeatures.Has(blockstore.FeaturePool) && !p.leaderIsMute {
		f.Pool = &p.Pool
		f.ZeroedFiles, f.ZeroedProblem = p.ZeroedFiles, p.ZeroedProblem
	}
	return f
}

// stripe gives the data three data shards and one of parity, so that no node is spare.
func (p *pooledCluster) stripe() {
	p.Copies, p.Parity, p.Safety.Survives = 2, 1, 1
	p.Layouts = []report.Layout{{Data: 3, Spare: 1, Bytes: p.UsedBytes}}
}

// The patterns match the summary, followed by a line for each warning.
var poolVerdictCases = map[string]struct {
	change func(p *pooledCluster)
	want   string
}{
	"the voters are the limit": {func(*pooledCluster) {}, `^healthy: all 4 nodes are up; 1 more may fail$`},
	"failed disk": {func(p *pooledCluster) {
		p.Nodes[1].Disks[0].State, p.Safety = report.Failed, report.Safety{DegradedSegments: 3}
		p.Work = report.Work{HealBytes: 3 << 30, HealSeconds: 600}
	}, `^degraded: disk db of node b has failed; .*3.0 GiB will take about 10 minutes; one more failure can lose data.*` +
		`forget db.*on b, run: dfs disk add '/my disk'.*$`},
	"a member without its list of disks": {func(p *pooledCluster) { p.Nodes[1].Up = false },
		`node b does not report on its disks.*on b, run: dfs disk add '/my disk'`},
	"nothing to heal from": {func(p *pooledCluster) { p.Safety.UnreachableBytes, p.Safety.DegradedSegments = 1, 1 },
		`healing cannot finish until a disk with that data works`},
	"lost data and a refused disk": {func(p *pooledCluster) {
		p.Safety = report.Safety{LostBytes: 1, DegradedSegments: 1}
		p.Nodes[1].Disks[0].State = report.Refused
	}, `healing cannot finish.*Next: a refused disk of node b may have that data`},
	"a snapshot keeps a damaged piece": {func(p *pooledCluster) {
		p.Safety = report.Safety{DamagedBytes: 1, DegradedSegments: 1}
		p.Work = report.Work{Blocked: "snapshots keep a damaged piece", BlockingSnapshot: "my day"}
	}, `^degraded: .*cannot finish: snapshots keep.*; one more .*only copy.* diff .*'my day'.*dfs snapshot rm 'my day' -c a:1,b:1,c:1$`},
	"a damaged piece in a full pool": {func(p *pooledCluster) {
		p.Safety = report.Safety{DamagedBytes: 1, DegradedSegments: 1}
		p.Work.MoveWaits = "the pool is full"
	}, `the rewrite of a damaged piece waits: the pool is full`},
	"draining disk": {func(p *pooledCluster) { p.Nodes[1].Disks[0].State = report.Draining }, `^healthy.*$`},
	"unerased data": {func(p *pooledCluster) { p.Nodes[3].Disks[0].EraseProblem = "the tables differ" },
		`^healthy.*\nunerased: node s does not erase some data: the tables differ.*$`},
	"an old store comes before the data that it misses": {func(p *pooledCluster) {
		p.Safety = report.Safety{Survives: 2, Recovered: true, NewerDisk: "db", LostBytes: 1}
		p.Nodes[1].Disks[0].EraseProblem = report.OldStore
	}, `^degraded: CRITICAL: the pool's disks hold data that this store does not know \(first found on ` +
		`'/my disk' of node b\), so the files are read-only; 1 B of file data is lost; 1 more may fail\. ` +
		`Next: if a newer store exists.*dfs pool resume --accept-old-store.*newer standby permanently$`},
	"slow disk": {func(p *pooledCluster) {
		p.Nodes[3].Disks[0].Slow, p.Nodes[3].Disks[0].WriteBytesPerSecond = true, 1<<20
	},
		`^healthy.*\nslow_disk: disk ds of node s is slow: it writes 1.0 MiB/s.*$`},
	"silent storage node": {func(p *pooledCluster) {
		p.Nodes[3].Up, p.Nodes[3].SilentSeconds, p.Safety.DegradedSegments, p.Work.HealStartsInSeconds = false, 60, 1, 540
	}, `^degraded: storage node s has been silent for 60 s; .*starts in 9 minutes; 1 more may fail. Next: start node s`},
	"a silent member is named once": {func(p *pooledCluster) { p.Nodes[2].Up = false; delete(p.reports, "c:1") },
		`^degraded: node c does not answer; one more failure stops the file system\. Next`},
	"blocked healing": {func(p *pooledCluster) { p.Safety.DegradedSegments, p.Work.Blocked = 1, "no room" },
		`^degraded: .*cannot finish: no room; 1 more may fail. Next: add a disk.*$`},
	"parity and a silent storage node": {func(p *pooledCluster) {
		p.stripe()
		p.Nodes[3].Up, p.Safety.DegradedSegments = false, 1
	}, `some data lacks shards.*Next: start node s; if it is gone for good, add a node .*and then: dfs node remove s -c a:1,b:1,c:1$`},
	"parity, a silent storage node and a spare one": {func(p *pooledCluster) {
		p.stripe()
		p.Nodes[3].Up, p.Layouts[0].Data = false, 2
	}, `Next: start node s; if it is gone for good: dfs node remove s -c a:1,b:1,c:1$`},
	"narrowing is due": {func(p *pooledCluster) {
		p.stripe()
		p.Nodes[3].Up, p.Safety.DegradedSegments = false, 1
		p.Work = report.Work{HealBytes: 1 << 30, HealWaits: "no other disk can take that data",
			AwaitDiskBytes: 1 << 30, NarrowStartsInSeconds: 72*3600 + 540}
	}, `healing 1.0 GiB waits: no other disk.*\nnarrowing: .* 1.0 GiB, so narrowing starts to rewrite that data in 3 days$`},
	"only the warning says what waits for a disk": {func(p *pooledCluster) {
		p.stripe()
		p.Safety.DegradedSegments = 1
		p.Work = report.Work{Blocked: "no disk can take the missing shards of 1.0 GiB", AwaitDiskBytes: 1 << 30}
	}, `lacks shards, and healing cannot finish without another disk; 1 more may fail\. Next: .*\nnarrowing: no disk can take the missing`},
	"narrowing needs a command": {func(p *pooledCluster) { p.Work.AwaitDiskBytes = 1 << 30 },
		`\nnarrowing: no disk can take the missing shards of 1.0 GiB$`},
	"parity and too few nodes": {func(p *pooledCluster) {
		p.stripe()
		p.Nodes, p.Safety.DegradedSegments, p.Work.Blocked = p.Nodes[:3], 1, "no room"
	}, `Next: each shard needs a node of its own: add a node with a disk`},
	"parity and too little room": {func(p *pooledCluster) {
		p.stripe()
		p.Safety.DegradedSegments, p.Work.Blocked = 1, "no room"
	}, `Next: add a disk with dfs disk add DIR --node NODE -c \S+; each shard needs`},
	"parity and unreachable data": {func(p *pooledCluster) {
		p.stripe()
		p.Safety.UnreachableBytes = 1
	}, `^degraded: CRITICAL: .*too few shards on the disks that work.*erase none`},
	"full during a conversion": {func(p *pooledCluster) {
		p.stripe()
		p.AvailableBytes, p.reports["a:1"].Space.UsedBlocks, p.Work.ConvertBytes = 0, 8e5, 1
	}, `^healthy but full: .*Next: wait for the conversion`},
	"too full to convert": {func(p *pooledCluster) {
		p.stripe()
		p.AvailableBytes, p.reports["a:1"].Space.UsedBlocks = 0, 8e5
		p.Work = report.Work{ConvertBytes: 1, ConvertWaits: "no room"}
	}, `^healthy but full: .*Next: remove files`},
	"blocked drain": {func(p *pooledCluster) { p.Work.Blocked = "no room" }, `^healthy.*\ndrain_blocked: .*no room$`},
	"only snapshots have lost data": {func(p *pooledCluster) {
		p.Safety = report.Safety{LostBytes: 1, UnusedLostBytes: 1, DegradedSegments: 1}
		p.DamagedSnapshots = []string{"my day", "b", "c", "d", "e", "f"}
	}, `^degraded: .*no current file uses.*; one more .* diff .*is in 'my day', b, c, d, e and 1 more.*dfs snapshot rm .*'my day'`},
	"lost data is about to be freed": {func(p *pooledCluster) { p.Safety.LostBytes, p.Safety.UnusedLostBytes = 1, 1 },
		`^degraded: .*; 1 more .*Next: wait until the pool has freed`},
	"zeroed files": {func(p *pooledCluster) { p.ZeroedFiles = 1200 },
		`^healthy.*\nzeroed_files: .*1200 in all$`},
	"an unreadable list of zeroed files": {func(p *pooledCluster) { p.ZeroedProblem = "move it aside" },
		`^healthy.*\nzeroed_files: some files may have zeros`},
	"lost data comes first": {func(p *pooledCluster) { p.Safety.LostBytes = 1 << 20; delete(p.reports, "c:1") },
		`^degraded: CRITICAL: .*1.0 MiB of file data is lost.*Next: dfs pool status --lost`},
	"unreachable": {func(p *pooledCluster) { p.Safety.UnreachableBytes = 1 }, `^degraded: CRITICAL: .*erase none`},
	"collector":   {func(p *pooledCluster) { p.Safety.Stopped = "slot 7" }, `^degraded: CRITICAL: .*slot 7.*dfs pool resume`},
	"recovered":   {func(p *pooledCluster) { p.Safety.Recovered = true }, `^degraded: .*recovered; 1 more .*dfs pool resume`},
	"new leader": {func(p *pooledCluster) { p.Settling, p.Writable, p.Safety.UnreachableBytes = true, false, 1 },
		`^degraded: the state of the pool's disks is not known yet\. Next.*$`},
	"no report":     {func(p *pooledCluster) { p.leaderIsMute = true }, `^degraded: the state of the pool's disks is not known`},
	"filling":       {func(p *pooledCluster) { p.AvailableBytes = 1 << 30 }, `^healthy: .*\npool_filling: .*90% is used.*$`},
	"full pool":     {func(p *pooledCluster) { p.AvailableBytes = 0 }, `^healthy: .*\npool_full: the pool is full.*$`},
	"too few disks": {func(p *pooledCluster) { p.Writable, p.Nodes = false, p.Nodes[:1] }, `\npool_full: too few nodes`},
	"full pool and no fallback": {func(p *pooledCluster) { p.AvailableBytes, p.reports["a:1"].Space.UsedBlocks = 0, 8e5 },
		`^healthy but full: the pool is full, so writes of large files fail.*dfs disk add DIR --node NODE -c \S+$`},
	"full store": {func(p *pooledCluster) {
		large := &raftstore.DiskStatus{CapacityBytes: 1 << 40}
		p.reports["a:1"].Space.UsedBlocks, p.reports["a:1"].Disk, p.reports["c:1"].Disk = 1e6, large, large
	}, `^healthy but full: the store is full.*node b is the smallest voter.*dfs node replace$`},
	"14 days left": {func(p *pooledCluster) { p.overview.PoolBytesPerDay = 10 << 30 }, `^healthy.*$`},
	"7 days left": {func(p *pooledCluster) { p.overview.PoolBytesPerDay = 20 << 30 },
		`\nrunning_out: the pool will be full in about 7 days: it grows by 20.0 GiB a day`},
	"growth without a pool": {func(p *pooledCluster) {
		p.reports["a:1"].ActiveFeatures, p.overview.StoreBytesPerDay = blockstore.FeatureCatalog, 1<<30
	}, `^healthy: all 3 .*\nrunning_out: the store will be full in about 3 days`},
}

func TestPoolVerdicts(t *testing.T) {
	for name, c := range poolVerdictCases {
		p := newPooledCluster()
		c.change(p)
		j := Judge(p.figures(), time.Now())
		got := j.Summary()
		for _, w := range j.Warnings {
			got += fmt.Sprintf("\n%s: %s", w.Kind, w.Cause)
		}
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

func TestASilentMemberComesBeforeItsConsequences(t *testing.T) {
	p := newPooledCluster()
	p.stripe()
	delete(p.reports, "c:1")
	p.Safety.Survives, p.Safety.DegradedSegments = 0, 1
	p.Work = report.Work{HealBytes: 1 << 30, HealWaits: "no disk", AwaitDiskBytes: 1 << 30, NarrowStartsInSeconds: 3 * 86400}
	expect.Match(t, `^degraded: node c does not answer; some data lacks shards; one more failure [^;]*\. Next: start node c.*\n`+
		`narrowing: .* in 3 days\. Next: bring the node back, or see dfs pool status -c \S+$`, summaryAndWarnings(p.figures()))
}
