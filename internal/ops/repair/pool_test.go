package repair

import (
	"testing"

	"dfs/internal/pool/report"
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
