package console

import (
	"context"
	"strings"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/node/observe/console"
	"dfs/pool/report"
	"dfs/tests/support/chromium"
)

// damagedPool is a cluster that has lost data, and has disks in many states.
type damagedPool struct{ hostile }

func (damagedPool) Status(context.Context) (*admin.Status, error) {
	disk := func(id string, state report.DiskState, usedGiB uint64) report.Disk {
		return report.Disk{ID: id, Path: "/srv/disk" + id, State: state, SizeBytes: 4 << 40, UsedBytes: usedGiB << 30}
	}
	failed := disk("2", report.Failed, 900)
	failed.Path, failed.Problem = nasty("/srv/"), nasty("write /srv/problem")
	failed.Problem += ": input/output error; check the disk and its cable, or replace it and run: dfs disk forget 2"
	slow := disk("6", report.OK, 10)
	slow.Slow = true
	s := &admin.Status{Verdict: admin.Degraded, Critical: true, Cause: "1.0 MiB of file data is lost",
		Leader: &raftstore.Status{Space: blockstore.Space{CapacityBlocks: 1 << 24, UsedBlocks: 1 << 20}},
		Pool: &report.Pool{Copies: 2, UsedBytes: 3 << 40, AvailableBytes: 5 << 40, Work: report.Work{HealBytes: 9 << 30},
			Nodes: []report.Node{
				{ID: "a", Up: true, Disks: []report.Disk{disk("1", report.OK, 1024), failed}},
				{ID: "s", Up: true, Disks: []report.Disk{disk("3", report.Full, 4090), disk("4", report.Draining, 70), slow}},
				{ID: "t", Disks: []report.Disk{disk("5", report.Offline, 2000)}}}}}
	s.Pool.Work.MoveBytes, s.Pool.Work.MoveWaits = 1<<30, "the pool is full"
	s.Pool.Standby = &report.Standby{State: report.StandbyFollowing, Disk: "1", Path: "/srv/disk1", LagSeconds: 2}
	s.Space = &admin.Space{SizeBytes: 8 << 40, UsedBytes: 3 << 40, AvailableBytes: 3 << 20}
	s.Snapshots = &admin.SnapshotStatus{HeldBytes: 101 << 20, PoolHeldBytes: 100 << 20, WaitsUntil: time.Now()}
	s.Shortages = []admin.Warning{{Cause: "snapshots hold 100.0 MiB of the pool", Next: "run: dfs snapshot rm monday"}}
	for _, id := range []string{"a", "witness"} {
		s.Nodes = append(s.Nodes, admin.Node{ID: id, State: admin.StateUp, Voter: true, Details: s.Leader})
	}
	return s, nil
}

// convertingPool is halfway from copies to parity.
type convertingPool struct{ damagedPool }

func (p convertingPool) Status(ctx context.Context) (*admin.Status, error) {
	s, err := p.damagedPool.Status(ctx)
	s.Pool.Parity, s.Pool.SavedBytes = 1, 700<<30
	s.Pool.Work = report.Work{ConvertBytes: 1 << 40, ConvertWaits: "healing comes first"}
	return s, err
}

func testParity(b chromium.Browser) {
	c := console.New(b.T.Context(), "a", convertingPool{}, new(console.Events))
	server := serveAs(pki.RoleMonitor, c)
	defer server.Close()
	b.Emulate(desktop, "light")
	b.Open(server.URL)
	b.Await("#verdict", "Parity 1", "saves 700 GiB", "1 TiB to convert", "Converting waits: healing")
	b.Inspect("pool-parity")
	b.Open("about:blank")
}

func testPool(b chromium.Browser) {
	testParity(b)
	c := console.New(b.T.Context(), "a", damagedPool{}, new(console.Events))
	for _, role := range []pki.Role{pki.RoleMonitor, pki.RoleAdmin} {
		server := serveAs(role, c)
		b.Emulate(desktop, "light")
		b.Open(server.URL)
		b.Await("#verdict.bad", "Critical", "3 TiB of 8 TiB", "2 copies", "9 GiB to heal")
		b.Await("#verdict", "3 MiB available", "Moving waits: the pool is full", "dfs snapshot rm")
		b.Await("#verdict", "Standby: on ", ", 2s behind")
		b.Await("#snapshots", "hold 101 MiB, 100 MiB of it in the pool", "waits for data to move")
		b.Await(".node.warn", "1 TiB of 4 TiB", "failed")
		b.Await(".node.bad", "storage", "silent", "offline")
		b.Await("#nodes", "No pool disks", "draining", "full", "slow")
		if fill := chromium.Evaluate[string](b, `document.querySelector(".disk rect").getAttribute("width")`); fill != "25.0%" {
			b.T.Errorf("a quarter of a disk is drawn as %s", fill)
		}
		reply := chromium.Evaluate[string](b, `fetch("api/overview").then((r) => r.text())`)
		if isAdmin := role == pki.RoleAdmin; strings.Contains(reply, "/srv/") != isAdmin {
			b.T.Errorf("wrong paths for the role %s:\n%s", role, b.Text("#nodes"))
		} else if isAdmin {
			b.Await("#nodes", "/srv/"+markup, "problem"+markup)
		}
		b.Inspect("pool-" + string(role))
		b.Emulate(phone, "dark")
		b.Inspect("pool-phone-" + string(role))
		b.Open("about:blank")
		server.Close()
	}
}
