package doctor

import (
	"syscall"
	"testing"

	"dfs/host/mountpoint"
)

func TestMounts(t *testing.T) {
	p := mountpoint.Point{Dir: "/no/a b", Unit: `no-a\x20b.mount`}
	of := func(s mountpoint.State) func(check) { return func(c check) { checkMount(c, s) } }
	want(t, OK, "is mounted", of(mountpoint.State{Point: p, Mounted: true}))
	want(t, Problem, "'/no/a b' is not mounted", of(mountpoint.State{Point: p}))
	want(t, Problem, "is dead", of(mountpoint.State{Point: p, Mounted: true, Dead: true}))
	want(t, Problem, "does not work: input/output error", of(mountpoint.State{Point: p, Mounted: true, Failure: syscall.EIO}))
	want(t, Problem, "mv -n '/no/a b' '/no/a b.old-1'", of(mountpoint.State{Point: p, Stray: "photos"}))
	want(t, Warning, `"photos"; the mount hides`, of(mountpoint.State{Point: p, Mounted: true, Stray: "photos"}))
	want(t, Warning, "programs can write", of(mountpoint.State{Point: p, Mounted: true, Writable: true}))
	want(t, Warning, "dfs umount /no", of(mountpoint.State{Dir: "/no", Mounted: true, Dead: true}))

	p.OnDemand = true
	var r Report
	checkMount(r.check("mounts"), mountpoint.State{Point: p})
	if len(r.Findings) > 0 {
		t.Errorf("a line with noauto need not be mounted:\n%s", &r)
	}
}
