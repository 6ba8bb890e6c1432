package verdict

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/snapshotpb"
	"dfs/pool/report"
	"dfs/wal"
)

// percent is a hundredth of the store and of the pool of twoBoxes, in blocks: 100 MiB.
const percent = 25600

// twoBoxes is the figures of two boxes and a witness. It has the snapshots s0 to s3.
type twoBoxes struct{ *Figures }

func newTwoBoxes() twoBoxes {
	p := newPooledCluster()
	for _, r := range p.reports {
		r.CertificateExpires = time.Now().Add(100 * day)
	}
	s := p.figures()
	s.Leader.Space.CapacityBlocks = 100 * percent
	s.Pool.Nodes = s.Pool.Nodes[:2]
	s.Pool.UsedBytes, s.Pool.AvailableBytes = 0, 100*percent*wal.BlockSize
	s.Snapshots = &snapshotpb.OverviewResponse{Count: 4}
	s.Holdings = &snapshotpb.Holdings{}
	for i := range s.Snapshots.Count {
		s.Holdings.Holders = append(s.Holdings.Holders, &snapshotpb.Holder{Name: fmt.Sprint("s", i)})
	}
	return twoBoxes{s}
}

// held is a run whose size is in percent.
type held struct{ first, last, size uint32 }

func runsOf(list []held) (runs []*snapshotpb.Run) {
	for _, h := range list {
		runs = append(runs, &snapshotpb.Run{First: h.first, Last: h.last, Blocks: uint64(h.size) * percent})
	}
	return runs
}

func (b twoBoxes) fillStore(livePercent uint64, list ...held) {
	b.Holdings.LiveStoreBlocks, b.Holdings.Store = livePercent*percent, runsOf(list)
	b.Leader.Space.UsedBlocks = livePercent*percent + blocksOf(b.Holdings.Store)
	b.Snapshots.HeldBlocks = blocksOf(b.Holdings.Store)
}

func (b twoBoxes) fillPool(livePercent uint64, list ...held) {
	b.Holdings.LivePoolBlocks, b.Holdings.Pool = livePercent*percent, runsOf(list)
	b.Pool.UsedBytes = (livePercent*percent + blocksOf(b.Holdings.Pool)) * wal.BlockSize
	b.Pool.AvailableBytes -= b.Pool.UsedBytes
}

func (b twoBoxes) addJob(holder int) {
	b.Holdings.Holders[holder].BackupId = "0123abcd"
	job := backupjob.Job{Node: "a", Repositories: []string{"0123abcd"}, Due: time.Now().Add(day),
		Name: "nightly"}
	b.BackupJobs = []backupjob.Job{job}
}

// The patterns match the cause, followed by a line for each shortage and warning.
var spaceCases = map[string]struct {
	change func(b twoBoxes)
	want   string
}{
	"room to spare": {func(b twoBoxes) { b.fillStore(10, held{size: 30}) }, `1 more may fail$`},
	"shared blocks": {func(b twoBoxes) { b.fillStore(1, held{size: 1}, held{first: 1, last: 2, size: 76}) },
		`may fail, but then only 200.0 MiB of .*\nsnapshots_filling store: .*to free 7.4 GiB, run: dfs snapshot rm s1 s2$`},
	"early, and the oldest of equals": {func(b twoBoxes) { b.fillStore(1, held{size: 21}, held{first: 3, last: 3, size: 21}) },
		`\nsnapshots_filling store: .* rm s0$`},
	"small files":        {func(b twoBoxes) { b.fillStore(78) }, `but then only .*\nno_outage_room : remove files.*$`},
	"resting overwrites": {func(b twoBoxes) { b.fillStore(71) }, `1 more may fail$`},
	"a third box": {func(b twoBoxes) {
		b.fillStore(78)
		b.Pool.Nodes = b.Pool.Nodes[:3]
	}, `1 more may fail$`},
	"data on its way": {func(b twoBoxes) {
		b.fillStore(60, held{size: 19})
		b.Pool.Work.MoveBytes = 55 * percent * wal.BlockSize
	}, `1 more may fail$`},
	"full of files": {func(b twoBoxes) { b.fillStore(100) }, `^the store is full.*\nstore_full : remove files.*$`},
	"full of snapshots": {func(b twoBoxes) { b.fillStore(5, held{last: 1, size: 95}) },
		`snapshots hold 9.3 GiB of the store.*\nsnapshots_full store: .* rm s0 s1$`},
	"without a pool": {func(b twoBoxes) {
		b.Pool, b.Leader.ActiveFeatures = nil, blockstore.FeatureSnapshots
		b.fillStore(60, held{size: 26})
	}, `1 more may fail\nsnapshots_filling store: .* rm s0\nfilling .*$`},
	"a removed snapshot is being freed": {func(b twoBoxes) {
		b.fillStore(5, held{size: 20})
		b.Leader.Space.UsedBlocks = 100 * percent
	}, `\nstore_full : wait.*$`},
	"filling pool": {func(b twoBoxes) { b.fillPool(70, held{first: 2, last: 3, size: 20}) },
		`\nsnapshots_filling pool: .* rm s2 s3\npool_filling.*$`},
	"files fill the pool, and snapshots little": {func(b twoBoxes) {
		b.fillStore(80)
		b.fillPool(99, held{size: 1})
	}, `^the pool is full.*\npool_full : remove files.*\nsnapshots_full pool: .* rm s0$`},
	"a removed tree is copied back": {func(b twoBoxes) {
		b.fillStore(80)
		b.fillPool(30, held{size: 70})
	}, `\nsnapshots_full pool: .*only copy of removed or overwritten files.* dfs snapshot diff s0; .* rm s0$`},
	"a name like a flag": {func(b twoBoxes) {
		b.fillStore(1, held{last: 1, size: 60})
		b.Holdings.Holders[0].Name = "-my day"
	}, `each.* dfs snapshot diff -- '-my day'; .* rm -- '-my day' && dfs snapshot rm s1$`},
	"waiting data takes the room first": {func(b twoBoxes) {
		b.fillStore(80)
		b.fillPool(50, held{size: 25}, held{first: 1, last: 1, size: 25})
		b.Pool.Work.MoveBytes = 25 * percent * wal.BlockSize
	}, `\nsnapshots_full pool: .* rm s0 s1$`},
	"one snapshot fills the store, and all of them the pool": {func(b twoBoxes) {
		b.fillStore(5, held{size: 95})
		b.fillPool(55, held{size: 1}, held{first: 1, last: 1, size: 10}, held{first: 2, last: 2, size: 10},
			held{first: 3, last: 3, size: 10})
	}, `^the store is full.*snapshots hold 9.3 GiB of the store.*\nsnapshots_full store: .* rm s0$`},
	"a member's disk": {func(b twoBoxes) {
		b.fillStore(100)
		b.Members[2].Details.Disk = &raftstore.DiskStatus{Short: true, OtherBytes: 1 << 30}
	}, `^the disk of node c is full \(other programs use 1.0 GiB.*\ndisk_full : on node c, free space.*$`},
	"the standby's disk": {func(b twoBoxes) {
		b.fillStore(100)
		b.Pool.StandbyLimitsStore = true
	}, `^the store is full.*standby's disk.*\nstore_full : remove files, or add a disk.*$`},
	"a store that can grow": {func(b twoBoxes) {
		b.fillStore(1, held{size: 60})
		for _, n := range b.Members {
			n.Details.Disk = &raftstore.DiskStatus{CapacityBytes: 100 * percent * wal.BlockSize, CapacityBytesMax: 1 << 40}
		}
	}, `1 more may fail$`},
	"a pool that lacks a disk": {func(b twoBoxes) {
		b.fillPool(70, held{size: 30})
		b.Pool.Nodes[0].Disks[0].State = report.Offline
	}, `^.*\npool_full : bring back.*$`},
	"both are full": {func(b twoBoxes) {
		b.fillStore(100)
		b.fillPool(100)
	}, `\nstore_full .*\npool_full .*$`},
	"outage": {func(b twoBoxes) {
		b.fillStore(2, held{size: 78})
		b.Pool.Writable = false
	}, `\npool_down : bring back.*\nsnapshots_full store: .* rm s0$`},
	"a job's snapshot goes first": {func(b twoBoxes) {
		b.fillStore(1, held{size: 21}, held{first: 3, last: 3, size: 21})
		b.addJob(3)
	}, `run: dfs backup job run nightly$`},
	"a job shares the blocks": {func(b twoBoxes) {
		b.fillStore(1, held{last: 1, size: 60})
		b.addJob(0)
	}, `run: dfs snapshot rm s1 && dfs backup job run nightly$`},
	"a backup by hand": {func(b twoBoxes) {
		b.fillStore(1, held{size: 60})
		b.Holdings.Holders[0].BackupId = "0123abcd"
	}, `only copy.* diff s0; .*GiB, run dfs backup again into the target with the id 0123abcd [^:]*$`},
	"a monitor": {func(b twoBoxes) {
		b.fillStore(1, held{size: 60})
		b.Holdings.Holders[0].Name = ""
	}, `store: as an admin, run dfs status`},
}

func TestAdviceOnSpace(t *testing.T) {
	for name, c := range spaceCases {
		b := newTwoBoxes()
		c.change(b)
		if !b.NeedsHoldings() {
			b.Holdings = nil
		}
		j := Judge(b.Figures, time.Now())
		got := j.Cause
		for _, w := range slices.Concat(j.Shortages, j.Warnings) {
			got += fmt.Sprintf("\n%s %s: %s", w.Kind, w.Subject, w.Next)
		}
		if !regexp.MustCompile(c.want).MatchString(got) || j.Full != (len(j.Shortages) > 0) {
			t.Errorf("%s: full is %t\ngot  %s\nwant %s", name, j.Full, got, c.want)
		}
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
		f := healthyReports("a").figures()
		f.Leader.Space = space
		if s := Judge(f, time.Now()); s.Full != want {
			t.Errorf("%+v: full is %t", space, s.Full)
		}
	}
}
