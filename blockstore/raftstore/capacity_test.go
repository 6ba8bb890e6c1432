package raftstore

import (
	"testing"
	"time"

	"dfs/internal/space/diskspace"
	"dfs/tests/support/simdisk"
)

// A writer that never pauses sends three times the size of the disks through the log, with the default limits.
func TestLogFollowsASmallDisk(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "overwrites", func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		p := newPower(1)
		c.disks = map[string]*simdisk.Disk{"a": simdisk.New(p), "b": simdisk.New(p), "c": simdisk.New(p)}
		c.limit.CheckpointBytes, c.limit.TrailingBytes = 0, 0
		for id, d := range c.disks {
			owner := diskspace.NewSimulatedOwner(simdisk.Log{Disk: d}.FreeBytes)
			c.startWith(id, func(o *Options) { o.Disk = owner })
		}
		w := c.writer('x')
		w.write(7, 0, 8, 'A', 8)
		for _, d := range c.disks {
			d.SetRoom(2048) // 8 MiB
		}
		time.Sleep(2 * time.Second)
		for i := range 768 {
			w.write(7, 0, 8, byte(i), 0)
		}
		c.caughtUp(w.last)
		sameStates(t, c, w.last)
	})
}
