package blockcache

import "dfs/wal"

// Len is the number of frames.
func (c *Cache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.n
}

// Pinned lists the blocks that are referenced or loading. A file server at rest has none.
func (c *Cache) Pinned() (blocks []wal.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.vdisks {
		for ; f != nil; f = f.vnext {
			if f.refs != 0 || f.loading != nil {
				blocks = append(blocks, f.addr)
			}
		}
	}
	return blocks
}

// CheckInvariants panics if the lists and the table disagree.
func (c *Cache) CheckInvariants() {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, l := range []*frameList{&c.probation, &c.protected, &c.dirty} {
		for f := l.head; f != nil; f = f.next {
			if f.list != l || c.table.get(f.addr) != f {
				panic("blockcache: a listed frame is not in the table")
			}
			n++
		}
	}
	if n != c.table.n {
		panic("blockcache: frames in lists and in the table differ")
	}
	v := 0
	for id, h := range c.vdisks {
		for f := h; f != nil; f = f.vnext {
			if f.addr.VDisk != id {
				panic("blockcache: a frame in the wrong vdisk list")
			}
			v++
		}
	}
	if v != n {
		panic("blockcache: vdisk lists and table differ")
	}
}
