package autocheck

import (
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/checkpb"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

func TestBoxesThatAreOffAtNightAreCheckedWeekly(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		for range 21 {
			c.powerOff()
			now := time.Now()
			time.Sleep(time.Until(time.Date(now.Year(), now.Month(), now.Day()+1, 18, 0, 0, 0, time.Local)))
			c.powerOn()
			c.after(time.Hour)
		}
		if r, n := c.after(0), c.now(); n.fscks != 3 || n.read != 3 || r.Fsck.SoundIndex == 0 || c.snapshots() != 0 {
			t.Errorf("after three weeks: %+v, %+v", n, r)
		}
	})
}

func TestComparisonRestsAndOutlastsItsLeaders(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		const pages, term = 3000, 32 * time.Minute
		c.set(func() { c.pages = pages })
		c.startNow()
		terms := 1
		for ; c.after(term).Compare.Ended.IsZero(); terms++ {
			if terms > 15 || c.after(0).Compare.Stalled() {
				t.Fatalf("after %d terms: %+v", terms, c.after(0))
			}
			c.powerOff()
			c.powerOn()
		}
		read := c.now().read
		if read < pages || read > pages*5/4 || time.Duration(terms)*term < 5*pages*time.Second {
			t.Errorf("%d pages were read in %d terms", read, terms)
		}
	})
}

func TestAbsentMemberPostponesWithoutAnAlarm(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		c.set(func() { c.memberOff, c.healing = true, true })
		c.startNow()
		if r := c.after(14 * time.Hour); r.Compare.Stalled() || r.Fsck.Stalled() || c.now().fscks > 0 {
			t.Errorf("after a night: %+v", r)
		}
		if r := c.after(34 * time.Hour); !r.Compare.Stalled() || c.now().fscks != 1 {
			t.Errorf("after two days: %+v", r)
		}
		c.set(func() { c.memberOff = false })
		if r := c.after(62 * time.Minute); r.Compare.Stalled() || r.Compare.Ended.IsZero() {
			t.Errorf("after the member's return: %+v", r)
		}
	})
}

func TestMemberThatJoinsBreaksNoTie(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		for _, hashes := range [][]string{{"x", "y"}, {"x", "y", "x"}, {"x", "y", "x"}} {
			c.set(func() { c.hashes = hashes })
			c.startNow()
			if r := c.after(time.Minute); !r.Compare.Tied || c.now().repairs > 0 || c.now().fscks > 0 {
				t.Fatalf("%v: %+v, %+v", hashes, r, c.now())
			}
		}
		expect.Value(c.leader.NoteComparison(t.Context(), &checkpb.Comparison{}))
		c.startNow()
		if r := c.after(time.Minute); r.Compare.Tied || !r.Compare.Differs() || c.now().repairs != 1 {
			t.Errorf("a later difference, whose repair has no effect: %+v, %+v", r, c.now())
		}
	})
}

func TestFirstDifferenceIsRecordedAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		c.set(func() { c.hashes, c.pages = []string{"x", "y"}, 1000 })
		c.startNow()
		if r := c.after(time.Minute); !r.Compare.Pass.Tied {
			t.Errorf("%+v", r)
		}
	})
}

func TestFsckGivesUpItsSnapshot(t *testing.T) {
	hold := func(blocks uint64) func(*fakeCluster) {
		return func(c *fakeCluster) { c.apply(blockstore.SetHeldCommand(blockstore.HeldMeasurement{Blocks: blocks})) }
	}
	for _, tc := range []struct {
		reason  string
		change  func(*fakeCluster)
		retries bool
	}{
		{reason: "store is too full", change: hold(950)},
		{reason: "held too much", change: hold(300), retries: true},
		{reason: "pool has too little", change: func(c *fakeCluster) { c.set(func() { c.poolFree = 50 }) }},
		{reason: "^$", change: func(c *fakeCluster) { expect.Value(c.leader.SetSchedule(t.Context(), &checkpb.Schedule{})) }},
	} {
		simulate(t, func(t *testing.T, c *fakeCluster) {
			c.set(func() { c.fsckTakes = time.Minute })
			c.startNow()
			c.after(10 * time.Second)
			if c.snapshots() != 1 || !c.leader.r.Uses(snapshotName()) {
				t.Fatal("fsck has no snapshot")
			}
			tc.change(c)
			expect.Match(t, tc.reason, c.after(time.Second).Fsck.Error)
			if c.snapshots() != 0 || c.leader.r.Uses(snapshotName()) {
				t.Errorf("%s: the snapshot stays", tc.reason)
			}
			if r := c.after(time.Hour); (c.now().fscks == 2) != tc.retries || r.Fsck.Ended.IsZero() == tc.retries {
				t.Errorf("%s: %+v, %+v", tc.reason, r, c.now())
			}
		})
	}
}

func TestFsckThatEndsItsLeaderIsGivenUp(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		c.set(func() { c.fsckTakes = day })
		c.startNow()
		for range 60 {
			c.after(3 * time.Minute)
			c.powerOff()
			c.powerOn()
		}
		if r := c.after(0); c.now().fscks != 5 || !r.Fsck.Stalled() {
			t.Errorf("%+v, %+v", r, c.now())
		}
		expect.Value(c.leader.NoteFsck(t.Context(), &checkpb.FsckResult{Index: 2}))
		if r := c.after(0); r.Fsck.Stalled() {
			t.Errorf("after the owner's fsck: %+v", r)
		}
	})
}

func TestOnlyALaterFsckClearsAResult(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		c.set(func() { c.problems = []fsck.Problem{{Kind: fsck.UnreachableData}, {Kind: fsck.LinkCount}} })
		c.startNow()
		bad := c.after(time.Minute).Fsck
		expect.Value(c.leader.NoteFsck(t.Context(), &checkpb.FsckResult{Index: bad.Index - 1}))
		_, err := c.leader.NoteFsck(t.Context(), &checkpb.FsckResult{Index: bad.Index + 1, Kinds: []string{string(fsck.UnreachableData)}})
		expect.Error(t, err, errors.KindAgain, "do not work")
		_, err = c.leader.NoteFsck(t.Context(), &checkpb.FsckResult{Index: 1 << 40})
		expect.Error(t, err, errors.KindInvalid, "no index")
		if f := c.after(0).Fsck; f.Problems != 1 || f.First != string(fsck.LinkCount) || f.SoundIndex != 0 {
			t.Errorf("%+v", f)
		}
		expect.Value(c.leader.NoteFsck(t.Context(), &checkpb.FsckResult{Index: bad.Index + 1}))
		if f := c.after(0).Fsck; f.Problems != 0 || f.SoundIndex != bad.Index+1 {
			t.Errorf("%+v", f)
		}
	})
}

func TestScheduleReplacesAnUnreadableRecord(t *testing.T) {
	simulate(t, func(t *testing.T, c *fakeCluster) {
		c.apply(blockstore.CatalogCommand(recordKind.PutOp("", []byte("garbage"), 0)))
		for _, bad := range []*checkpb.Schedule{{EverySeconds: -1}, {At: "03:00"}, {EverySeconds: 86400, At: "25:00"}} {
			_, err := c.leader.SetSchedule(t.Context(), bad)
			expect.Error(t, err, errors.KindInvalid, "--")
		}
		time.Sleep(time.Hour)
		_, err := c.leader.Get(t.Context(), nil)
		expect.Error(t, err, errors.KindCorrupt, "dfs autocheck --every")
		c.startNow()
		if r := c.after(time.Minute); r.Fsck.Ended.IsZero() {
			t.Errorf("%+v", r)
		}
	})
}

func TestRepairNeedsOtherMembers(t *testing.T) {
	members := []raftstore.Member{{ID: "a", Self: true}, {ID: "b"}, {ID: "c"}}
	_, err := sourcesOf(&checkpb.RepairRequest{Sources: []string{"b"}}, members[:2])
	expect.Error(t, err, errors.KindInvalid, "three members")
	for _, sources := range [][]string{nil, {"a"}, {"b", "stranger"}} {
		_, err := sourcesOf(&checkpb.RepairRequest{Sources: sources}, members)
		expect.Error(t, err, errors.KindInvalid, "other members")
	}
}

func TestGoldenRecord(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)
	attempts := checkrecord.Attempts{Due: at, Attempted: at, Setbacks: 2, Unfinished: 1, Error: "why"}
	found := checkrecord.Findings{Chunks: 3, State: true, Outvoted: []string{"b"}, Tied: true, Unsettled: 4}
	golden.Check(t, "record-v1.hex", expect.Value(recordKind.Encode(checkrecord.Record{
		Schedule: checkrecord.Weekly(),
		Fsck:     checkrecord.Fsck{Attempts: attempts, Ended: at, Index: 9, Problems: 1, First: "quota", SoundIndex: 5, SoundAt: at},
		Compare: checkrecord.Compare{Attempts: attempts, Findings: found, Ended: at,
			Pass: checkrecord.Pass{Findings: found, After: &checkrecord.Chunk{VDisk: 16, Chunk: 2}}},
	})))
}
