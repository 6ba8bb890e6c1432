package console

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/blockstore/raftstore"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

func TestMonitorSeesNoPathInTheProtection(t *testing.T) {
	s := &admin.Status{Pool: &report.Pool{Nodes: []report.Node{{Disks: []report.Disk{{Path: "/secret"}}}}},
		Protection: []protection.Line{{Fact: "standby on /secret, up to date", Command: "dfs backup job add j /secret2"}}}
	for _, v := range []viewer{{admin: false}, {admin: true}} {
		view := fmt.Sprint(v.status(s).Protection)
		if strings.Contains(view, "secret") != v.admin || !strings.Contains(view, "up to date") {
			t.Errorf("%+v sees %s", v, view)
		}
	}
}

func TestMonitorSeesOnlyTheTotalsOfWhatIsLeftOut(t *testing.T) {
	leftOut := &protection.LeftOut{Files: 3, Bytes: 1 << 30, Paths: []string{"/secret"}}
	s := &admin.Status{Protection: []protection.Line{{Fact: "job j sent a backup", LeftOut: leftOut}}}
	for _, v := range []viewer{{admin: false}, {admin: true}} {
		view := string(expect.Value(json.Marshal(v.status(s))))
		expect.Contains(t, view, "backup. Not protected: 3 files (1.0 GiB)", "only large files")
		if strings.Contains(view, "secret") != v.admin {
			t.Errorf("%+v sees %s", v, view)
		}
	}
}

func TestTheLastScrubIsTheOldestOfWhatWorks(t *testing.T) {
	early, late := time.Unix(1, 0), time.Unix(2, 0)
	scrubbed := new(raftstore.Status)
	scrubbed.Repairs.LastScrub = late
	disks := []report.Disk{{State: report.OK, Scrubbed: late}, {State: report.Full, Scrubbed: early}, {State: report.Failed}}
	s := &admin.Status{Nodes: []admin.Node{{Details: scrubbed}, {}}, Pool: &report.Pool{Nodes: []report.Node{{Disks: disks}}}}
	if got := checksOf(s); got != (checksView{StoreScrub: late, PoolScrub: early}) {
		t.Errorf("%+v", got)
	}
	s.Nodes[1].Details = new(raftstore.Status)
	if got := checksOf(s); !got.StoreScrub.IsZero() {
		t.Errorf("with a store that was never scrubbed: %+v", got)
	}
}
