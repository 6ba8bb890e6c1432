package storage_test

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/disk"
	"dfs/pool/table"
	"dfs/tests/support/simdisk"
)

// partitions is a machine whose mount points are named like /sda1.
type partitions struct{ simdisk.Mounts }

func (m partitions) Open(path string) (disk.Dir, error) {
	dir, err := m.Mounts.Open(path)
	return partition{Dir: dir, drive: path[1:4]}, err
}

type partition struct {
	disk.Dir
	drive string
}

func (p partition) Drives() []string { return []string{p.drive} }

func TestASecondPartitionOfAHomeGetsNoLabel(t *testing.T) {
	run(t, func(r rig) {
		machine := partitions{simdisk.Mounts{"/sda1": newDisk(), "/sda2": newDisk(), "/sdb1": newDisk()}}
		a := r.nodeOn("a", machine, "/sda1")
		r.ok(r.Change(table.SetSettings{Copies: 2, HealAfterSeconds: 600, Home: "a"}))

		r.fails(r.add(a, "/sda2"), errors.KindInvalid, "same drive as the disk /sda1")

		refused, err := disk.Open(r.Context(), machine, "/sda2", "")
		r.ok(err)
		if id := refused.Label().ID; id != 0 {
			r.Errorf("the refused directory has the label %v", id)
		}
		refused.Close()
		r.ok(r.add(a, "/sdb1"))
		r.ok(r.Change(table.SetSettings{Copies: 2, HealAfterSeconds: 600}))
		r.ok(r.add(a, "/sda2"))
	})
}
