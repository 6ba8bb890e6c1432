package repair

import (
	"context"
	"testing"
	"testing/synctest"

	"dfs/admin"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/pool/report"
)

func TestDataIsGivenUpOnlyWhileAllDisksWork(t *testing.T) {
	for state, allowed := range map[report.DiskState]bool{report.OK: true, report.Full: true, report.Draining: true,
		report.Offline: false, report.Missing: false, report.Failed: false, report.Hanging: false, report.Refused: false} {
		status := &report.Pool{Nodes: []report.Node{{Disks: []report.Disk{{State: report.OK}, {State: state}}}}}
		if err := allDisksWork(status); (err == nil) != allowed {
			t.Errorf("with a disk that is %s: %v", state, err)
		}
	}
	if allDisksWork(&report.Pool{Nodes: []report.Node{{Storage: true}}}) == nil {
		t.Error("allowed while a storage node is silent")
	}
	if allDisksWork(&report.Pool{Settling: true}) == nil {
		t.Error("allowed before the disks have reported")
	}
}

func TestDataIsGivenUpOnlyByACheckThatKnewAllDisks(t *testing.T) {
	old, added := report.Disk{ID: "old", State: report.OK}, report.Disk{ID: "added", State: report.OK}
	checking, offline := added, added
	checking.Checking, offline.State = true, report.Offline
	for name, test := range map[string]struct {
		statuses      [][]report.Disk // the last one is repeated
		checks, waits int
		isRefused     bool
	}{
		"checked before":           {statuses: [][]report.Disk{{old, added}}, checks: 1},
		"still checking":           {statuses: [][]report.Disk{{checking}, {checking}, {checking}, {added}}, checks: 2, waits: 1},
		"checked during the check": {statuses: [][]report.Disk{{old, checking}, {old, added}}, checks: 2},
		"added during the check":   {statuses: [][]report.Disk{{old}, {old, added}}, checks: 2},
		"back during the check":    {statuses: [][]report.Disk{{old, offline}, {old, added}}, checks: 2},
		"opened during the check":  {statuses: [][]report.Disk{{added}, {checking}, {added}}, checks: 2, waits: 1},
		"gone during the wait":     {statuses: [][]report.Disk{{checking}, {checking}, {offline}}, checks: 1, waits: 1, isRefused: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var looks, checks, waits int
			guard := diskGuard{log: func(string) { waits++ }, status: func(context.Context) (*report.Pool, error) {
				looks = min(looks+1, len(test.statuses))
				return &report.Pool{Nodes: []report.Node{{Disks: test.statuses[looks-1]}}}, nil
			}}
			_, err := guard.check(t.Context(), func(context.Context) (*admin.FsckReport, error) {
				checks++
				return &admin.FsckReport{Repairs: []fsck.Repair{{Action: fsck.PunchLost}}}, nil
			})
			if checks != test.checks || waits != test.waits || errors.Is(err, errors.KindBusy) != test.isRefused {
				t.Errorf("%s: %d checks and %d waits: %v", name, checks, waits, err)
			}
		})
	}
}

func TestOtherRepairsNeedNoPool(t *testing.T) {
	guard := diskGuard{status: func(context.Context) (*report.Pool, error) { return nil, errors.Of(errors.KindNotSupported) }}
	found, err := guard.check(t.Context(), func(context.Context) (*admin.FsckReport, error) {
		return &admin.FsckReport{Repairs: []fsck.Repair{{Action: fsck.AdjustLinks}}}, nil
	})
	if err != nil || len(found.Repairs) != 1 {
		t.Error(found, err)
	}
}
