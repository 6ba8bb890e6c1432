package blockcache

import "dfs/wal"

// Each calls f for each loaded block of a vdisk, in no order. gen is that of the block's last change, or 0. f runs under
// the cache's mutex, so it must not call the cache, or keep data.
func (c *Cache) Each(vdisk uint64, f func(block uint64, data []byte, gen wal.Gen)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for frame := c.vdisks[vdisk]; frame != nil; frame = frame.vnext {
		if frame.loading == nil {
			f(frame.addr.Block, frame.Data(), frame.gen)
		}
	}
}

// Freeze stops the eviction of the blocks that are not durable yet, and returns the newest durable generation. Every
// block of a later generation is in the cache, and stays there. It is for a session that has ended.
func (c *Cache) Freeze() wal.Gen {
	c.mu.Lock()
	defer c.mu.Unlock()
	durable := c.durable()
	c.durable = func() wal.Gen { return durable }
	return durable
}
