package storage_test

import (
	"maps"
	"sync"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

func TestAnIdleDiskIsReadOnceADay(t *testing.T) {
	run(t, func(r rig) {
		a := r.node("a")
		r.Silent.Store(true) // makes the day cheaper
		before := a.disk.Accesses()
		time.Sleep(25 * time.Hour)
		if got := a.disk.Accesses() - before; got != 1 {
			r.Errorf("%d accesses", got)
		}
	})
}

// working returns the disks that work, by path.
func (n *node) working() map[string]uint64 {
	ids := map[string]uint64{}
	for _, d := range n.Reports() {
		if d.Health == poolpb.Health_HEALTH_OK {
			ids[d.Path] = d.Id
		}
	}
	return ids
}

func TestDisksAreFoundAtAnyOfTheNodesPaths(t *testing.T) {
	run(t, func(r rig) {
		paths := []string{"/1", "/2", "/3"}
		disks := simdisk.Mounts{"/1": newDisk(), "/2": newDisk(), "/3": newDisk()}
		mounts := maps.Clone(disks)
		a := r.nodeOn("a", mounts, paths...)
		ids := a.working()
		disks["clone"] = r.clone(disks["/3"])
		for _, order := range [][]string{{"/2", "/1", "/3"}, {"/3", "/2", "/1"}, {"/2", "/1", "none"},
			{"/1", "/2", "/3"}, {"clone", "/2", "/3"}, {"/1", "/2", "/3"}} {
			a.Close()
			want := map[string]uint64{}
			for i, name := range order {
				mounts[paths[i]] = disks[name]
				if ids[name] != 0 {
					want[paths[i]] = ids[name]
				}
			}
			r.EditReplies(func(*poolpb.ReportResponse) { // no report may start healing
				if got := a.working(); !maps.Equal(got, want) || len(a.Reports()) != len(paths) {
					r.Errorf("in the order %v, the reports are %v", order, a.Reports())
				}
			})
			r.start(a)
		}
	})
}

func TestARefusedAddLeavesARefusedDiskListed(t *testing.T) {
	run(t, func(r rig) {
		a := r.node("a")
		a.Close()
		r.EditReplies(func(reply *poolpb.ReportResponse) {
			reply.Refusals = []*poolpb.Refusal{{Disk: uint64(a.id), Reason: "a clone"}}
		})
		b := r.nodeOn("b", a.mounts, "/d")
		r.fails(r.add(b, "/d"), errors.KindInvalid, "a clone")
		if len(b.Reports()) != 1 {
			r.Error("the disk is no longer reported")
		}
	})
}

func TestADiskIsAddedRightAfterItsPathWasForgotten(t *testing.T) {
	run(t, func(r rig) {
		a := r.node("a")
		a.Close()
		a.mounts["/d"] = newDisk()
		a.mounts["/"] = a.mounts["/d"] // the directory is no mount point
		r.start(a)
		r.fails(r.add(a, "/d"), errors.KindNotExist, "dfs disk forget")
		r.ok(r.Change(table.Forget{Disks: []slot.DiskID{a.id}}))
		r.ok(r.add(a, "/d"))
	})
}

func TestAReplacementSharesItsPathAcrossRestarts(t *testing.T) {
	run(t, func(r rig) {
		a := r.node("a")
		a.Close()
		a.mounts["/d"] = newDisk()
		r.start(a)
		r.ok(r.add(a, "/d"))
		want := a.working()
		a.Close()
		r.start(a)
		r.reports(a, poolpb.Health_HEALTH_MISSING, "dfs disk forget "+a.id.String())
		if !maps.Equal(a.working(), want) {
			r.Error(a.Reports())
		}
	})
}

// linkedPool has a link at /d/pool, which leads to a directory that the node has locked.
type linkedPool struct{ simdisk.Mounts }

func (m linkedPool) Open(path string) (disk.Dir, error) {
	if path == "/d/pool" && m.Mounts["/d/.dfs-pool"] != nil {
		return nil, errors.Of(errors.KindBusy)
	}
	return m.Mounts.Open(path)
}

func TestAReplacementMayHaveTheHiddenName(t *testing.T) {
	run(t, func(r rig) {
		mounts := simdisk.Mounts{"/d/pool": newDisk()}
		a := r.nodeOn("a", linkedPool{mounts}, "/d/pool")
		a.Close()
		delete(mounts, "/d/pool")
		r.start(a)
		mounts["/d/.dfs-pool"] = newDisk()
		r.ok(r.add(a, "/d/.dfs-pool"))
		time.Sleep(time.Minute)
		r.reports(a, poolpb.Health_HEALTH_MISSING, "dfs disk forget "+a.id.String())
	})
}

// hookedFile calls a function before a scrub reads.
type hookedFile struct {
	disk.File
	hook *func()
}

func (f hookedFile) Prefetch(_, _ int64) { (*f.hook)() }

func TestASlotThatIsFreedDuringAScrubIsNoDamage(t *testing.T) {
	run(t, func(r rig) {
		rotting, hook := newDisk(), func() {}
		wrap := func(_ string, f disk.File) disk.File { return hookedFile{f, &hook} }
		a := r.nodeOn("a", &pooltest.Wrapped{Machine: simdisk.Mounts{"/d": rotting}, Wrap: wrap}, "/d")
		b := r.node("b")
		freed := ref(r.fill(a, b), 1)
		rotting.RotBlock(block(freed))
		hook = sync.OnceFunc(func() {
			r.free(freed)
			r.fails(r.put(b, freed), errors.KindStale, "free") // so b hears of it before a
		})
		reply, err := a.Scrub(r.Context(), nil)
		r.ok(err)
		if d := reply.Disks[0]; d.DamagedSlots != 0 || d.Problem != "" {
			r.Error(d)
		}
	})
}
