package placement

import (
	"slices"

	"dfs/pool/slot"
)

// setSlots sets the size of the grant that is being tried, and its slack.
func (c *chooser) setSlots(slots uint64) {
	usableAfter := c.usable - slots
	var sum uint64
	for _, free := range c.free {
		sum += min(free, usableAfter)
	}
	c.slots = slots
	c.slack = sum - uint64(c.shards)*usableAfter
}

// loss returns how much of the slack the grant would use up in a disk's domain. The disk must have room for the grant.
func (c *chooser) loss(d *Disk) uint64 {
	free := c.free[d.Domain]
	usableAfter := c.usable - c.slots
	return min(free, usableAfter) - min(free-c.slots, usableAfter)
}

// fits reports whether the disks can take the grant: there is one for each copy, each is in a domain of its own and has
// room, and U falls by no more than the grant.
func (c *chooser) fits(disks []slot.DiskID) bool {
	if len(disks) != c.shards {
		return false
	}
	var loss uint64
	for i, id := range disks {
		d := c.disks[id]
		hasRoom := d != nil && d.Free >= c.slots
		if !hasRoom || c.hasDomain(disks[:i], d.Domain) {
			return false
		}
		loss += c.loss(d)
	}
	return loss <= c.slack
}

func (c *chooser) hasDomain(disks []slot.DiskID, domain string) bool {
	return slices.ContainsFunc(disks, func(id slot.DiskID) bool { return c.disks[id].Domain == domain })
}
