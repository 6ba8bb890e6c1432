package harness

import (
	"fmt"
	"slices"

	"dfs/pool/report"
)

// WaitPooled waits until the pool is idle, and fails unless the live files then have at least so many bytes in it.
func (c *Cluster) WaitPooled(bytes int) {
	c.t.Helper()
	c.WaitIdle()
	if p := c.PoolStatus(); p.UsedBytes-p.SnapshotBytes < uint64(bytes) {
		c.t.Fatalf("the pool should hold %d bytes:\n%s", bytes, c.Run("pool", "status"))
	}
}

// FullestDisk returns the pool disk with the most data, and its node.
func (c *Cluster) FullestDisk() (node *Node, disk *Disk) {
	c.t.Helper()
	p, most := c.PoolStatus(), uint64(0)
	for _, n := range slices.Concat(c.Nodes, c.Storage) {
		for _, d := range n.Disks {
			if listed := d.In(p); listed.Segments > 0 && listed.UsedBytes > most {
				node, disk, most = n, d, listed.UsedBytes
			}
		}
	}
	if disk == nil {
		c.t.Fatalf("no pool disk has data:\n%s", c.Run("pool", "status"))
	}
	return node, disk
}

// RotPool damages each copy on the fullest disk. repair scrubs that node, and waits until it has repaired a slot. So
// the damaged data must not all be freed before.
func (c *Cluster) RotPool() (repair func()) {
	c.t.Helper()
	n, d := c.FullestDisk()
	before := d.In(c.PoolStatus())
	if d.rot(int64(before.ErasableBytes)) == 0 { // a copy may begin with deleted slots
		c.t.Fatalf("no copy on %s was damaged", d.Dir)
	}
	return func() {
		c.t.Helper()
		c.Run("scrub", "--node", n.ID)
		c.WaitPool("a repaired slot", func(p report.Pool) bool {
			return d.In(p).RepairedSlots > before.RepairedSlots && p.Safety.DegradedSegments == 0
		})
	}
}

// LosePoolDisk destroys the fullest disk. replace waits until the pool has healed without help, and then gives that
// node the fresh disk.
func (c *Cluster) LosePoolDisk() (replace func(fresh *Disk)) {
	c.t.Helper()
	n, d := c.FullestDisk()
	d.Lose()
	return func(fresh *Disk) {
		c.t.Helper()
		c.WaitPool(fmt.Sprint("healing after the loss of ", d.Dir), func(p report.Pool) bool {
			return d.In(p).Segments == 0 && p.Safety == report.Safety{Survives: p.Copies - 1}
		})
		c.Run("disk", "forget", d.In(c.PoolStatus()).ID)
		n.Disks = slices.DeleteFunc(n.Disks, func(other *Disk) bool { return other == d })
		n.AddDisk(fresh)
	}
}
