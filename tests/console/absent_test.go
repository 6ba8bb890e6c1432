package console

import (
	"context"
	"time"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/vocab/lockstate"
	"dfs/node/observe/console"
	"dfs/tests/support/chromium"
)

// sleepingLaptop is a healthy cluster with one active mount and one absent mount.
type sleepingLaptop struct{ hostile }

func (sleepingLaptop) Status(context.Context) (*admin.Status, error) {
	return &admin.Status{Verdict: admin.Healthy, Cause: "the only node is up",
		Nodes: []admin.Node{{ID: "a", Role: "leader", State: admin.StateUp}}}, nil
}

func (sleepingLaptop) Sessions(context.Context) ([]admin.Session, error) {
	absent := lockstate.Client{ID: 1, State: lockstate.Absent, AbsentFor: 8 * time.Hour}
	active := lockstate.Client{ID: 2, State: lockstate.Active, LeaseLeft: 9 * time.Second}
	return []admin.Session{{Client: absent, Host: "laptop", MountPoint: "/mnt/dfs", Usage: &admin.SessionUsage{}},
		{Client: active, Host: "desk", MountPoint: "/mnt/dfs", Usage: &admin.SessionUsage{}}}, nil
}

func (sleepingLaptop) Locks(context.Context, bool) (*admin.Locks, error)   { return &admin.Locks{}, nil }
func (sleepingLaptop) Snapshots(context.Context) ([]admin.Snapshot, error) { return nil, nil }

func testAbsentMounts(b chromium.Browser) {
	server := serveAs(pki.RoleMonitor, console.New(b.T.Context(), "a", sleepingLaptop{}, &console.Events{}))
	defer server.Close()
	b.Emulate(desktop, "light")
	b.Open(server.URL)
	b.Await("#verdict.good", "Healthy")
	b.Await("#sessions", "absent for 8 h", "1 mount is absent", "dfs session evict")
	if chromium.Evaluate[bool](b, `document.querySelector("#sessions .warn, #sessions .bad") !== null`) {
		b.T.Error("an absent mount looks like a fault")
	}
	b.Inspect("absent")
	b.Emulate(phone, "dark")
	b.Inspect("absent-phone")
	b.Open("about:blank") // the page would report the closed server to the next test
}
