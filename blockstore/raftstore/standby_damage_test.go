package raftstore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dfs/blockstore/device"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

// rotLog damages the entry in the standby's log that has written block 0 with a tag.
func (r *standbyRig) rotLog(tag byte) {
	r.t.Helper()
	for _, path := range expect.Value(filepath.Glob(filepath.Join(r.c.dirOf("standby"), "raft/log/seg-*"))) {
		if at := bytes.Index(expect.Value(os.ReadFile(path)), fill(0, tag)); at >= 0 {
			f := expect.Value(os.OpenFile(path, os.O_WRONLY, 0))
			expect.Value(f.WriteAt(make([]byte, 512), int64(at)))
			expect.NoError(r.t, f.Close())
			return
		}
	}
	r.t.Fatal("the log lacks that entry")
}

// withRottenLog has applied two writes, of which the log has lost the first.
func withRottenLog(t *testing.T) *standbyRig {
	r := newStandbyRig(t)
	r.build()
	for i, tag := range []byte("yz") {
		r.write(20+uint64(i), 0, 1, tag, 1)
		r.awaitSynced()
	}
	time.Sleep(time.Minute)
	r.rotLog('y')
	return r
}

// checkSaved fails unless the run ends with the damage, and a cut of the standby would lose nothing.
func (r *standbyRig) checkSaved() {
	r.t.Helper()
	expect.Error(r.t, r.result(), errors.KindCorrupt, "raft/log is damaged")
	dir := r.c.dirOf("standby")
	dev := expect.Value(device.Options{Logger: r.c.logger()}.Peek(filepath.Join(dir, "blocks")))
	defer func() { expect.NoError(r.t, dev.Close()) }()
	standby := Options{Dir: dir, Device: dev.Device, Logger: r.c.logger()}
	plan := expect.Value(standby.Stopped().PlanStandbyCut("", ""))
	defer plan.Close()
	if cut := plan.Summary(); cut.Obstacle != nil || cut.Kept.Index < r.last {
		r.t.Errorf("the last write is %d, and the cut is %+v", r.last, cut)
	}
}

func TestScrubFindsDamageInTheStandbysLog(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := withRottenLog(t)
		_, err := r.c.leader().Scrub(t.Context(), nil)
		expect.Error(t, err, errors.KindCorrupt, "the standby: entry")
		r.checkSaved()
	})
}

func TestTheStandbyRereadsItsLogOnlyAfterAChange(t *testing.T) {
	virtually(t, func(t *testing.T) {
		r := withRottenLog(t)
		time.Sleep(3 * time.Hour)
		if chans.Closed(r.ended) {
			t.Fatal("an idle standby has read its log: ", r.stop())
		}
		r.write(22, 0, 1, 'c', 1)
		r.checkSaved()
	})
}
