package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
)

func TestMonitorSeesTheCommandAfterADisksPath(t *testing.T) {
	for text, want := range map[string]string{
		"/srv/a has failed: dfs disk forget 1":        "DIR has failed: dfs disk forget 1",
		"at /srv/a b: run dfs disk add '/srv/a b'; x": "at DIR: run dfs disk add DIR; x",
		"read /srv/another: failed":                   "read [hidden: run dfs console as an admin]",
		"read /srv/a/file: failed":                    "read [hidden: run dfs console as an admin]",
	} {
		disks := []report.Disk{{Path: "/srv/a", Problem: text}, {Path: "/srv/a b"}, {}}
		view := viewer{}.status(&admin.Status{Cause: text, Next: text, Pool: &report.Pool{Nodes: []report.Node{{Disks: disks}}}})
		if problem := view.Nodes[0].Disks[0].Problem; view.Cause != want || view.Next != want || problem != want {
			t.Errorf("got %q, %q and %q, want %q", view.Cause, view.Next, problem, want)
		}
	}
}

func TestOnlyAnAdminSeesTheStandbysPaths(t *testing.T) {
	p := &report.Pool{Nodes: []report.Node{{Disks: []report.Disk{{Path: "/srv/a b"}, {Path: "/srv/c"}}}},
		Standby: &report.Standby{State: report.StandbyFollowing, Path: "/srv/a b", LagSeconds: 2, MovingTo: "/srv/c"}}
	for isAdmin, want := range map[bool]string{
		true: "on /srv/a b, 2s behind; moving to /srv/c", false: "on DIR, 2s behind; moving to DIR",
	} {
		if got := (viewer{admin: isAdmin}).status(&admin.Status{Pool: p}).Pool.Standby; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMonitorSeesNoSnapshotsNameInAdvice(t *testing.T) {
	const command = "dfs snapshot rm 'my secret'"
	advice := []admin.Warning{
		{Next: "run: " + command, Command: command},
		{Next: "see dfs snapshot diff 'my secret'; run: " + command},
	}
	s := &admin.Status{Next: advice[0].Next, Warnings: advice, Shortages: advice}
	for _, v := range []viewer{{admin: false}, {admin: true}} {
		if view := fmt.Sprint(v.status(s)); strings.Contains(view, "secret") != v.admin {
			t.Errorf("%+v sees %s", v, view)
		}
	}
}

func TestASlowDiskIsOneEvent(t *testing.T) {
	pool := func(slow bool) *report.Pool {
		return &report.Pool{Nodes: []report.Node{{ID: "a", Disks: []report.Disk{{ID: "1", State: report.OK, Slow: slow}}}}}
	}
	var got []string
	note := func(good bool, message string) { got = append(got, fmt.Sprint(good, " ", message)) }
	noteDisks(pool(false), pool(true), note)
	noteDisks(pool(true), pool(true), note)
	noteDisks(pool(true), pool(false), note)
	if want := []string{"false disk 1 of node a: slow", "true disk 1 of node a: ok"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
