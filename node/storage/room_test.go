package storage_test

import (
	"testing"
	"time"

	"dfs/pool/disk"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

type slowPunches struct{ disk.File }

func (f slowPunches) Punch(off, n int64) error {
	time.Sleep(3 * time.Second)
	return f.File.Punch(off, n)
}

func TestAWriteWaitsForThePunchThatMakesItsRoom(t *testing.T) {
	run(t, func(r rig) {
		d, wrap := newDisk(), func(name string, f disk.File) disk.File {
			if name == "dfs.tmp" {
				return f
			}
			return slowPunches{f}
		}
		a, b := r.nodeOn("a", &pooltest.Wrapped{Machine: simdisk.Mounts{"/d": d}, Wrap: wrap}, "/d"), r.node("b")
		old, next := r.fill(a, b), r.grant(1, a, b)
		d.SetRoom(1)
		settle()
		r.free(ref(old, 0))
		time.Sleep(1500 * time.Millisecond) // the punch is under way
		r.ok(r.put(a, ref(next, 0)))
	})
}

func TestAPullGoesOnAsSoonAsItsDiskHasRoom(t *testing.T) {
	run(t, func(r rig) {
		a, b, c := r.node("a"), r.node("b"), r.node("c")
		segment := r.fill(a, b)
		c.disk.SetRoom(0)
		r.ok(r.Change(table.AddCopy{Segment: segment, Disk: c.id}))
		time.Sleep(20 * time.Minute)
		r.lacks(c, segment, 0, 1, 2)
		c.disk.SetRoom(-1)
		r.lacks(c, segment)
	})
}
