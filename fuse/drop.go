package fuse

import "dfs/fs"

// The file system invalidates the kernel's caches through these methods. Package dcache does the work.

// DropData implements fs.Invalidator.
func (c *conn) DropData(ino fs.Ino, off, length uint64) {
	c.beforeWait()
	c.cache.DropData(uint64(ino), off, length)
}

// DropAttr implements fs.Invalidator.
func (c *conn) DropAttr(ino fs.Ino) { c.cache.DropAttr(uint64(ino)) }

// DropNames implements fs.Invalidator.
func (c *conn) DropNames(dir fs.Ino) { c.cache.DropNames(uint64(dir)) }

// Knows implements fs.Invalidator.
func (c *conn) Knows(ino fs.Ino) bool { return c.cache.Knows(uint64(ino)) }

// busy reports whether a request is under way whose task may hold the kernel's lock of the directory.
func (c *conn) busy(dir uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.inflight {
		if (r.ino == dir || r.also == dir) && !r.parked {
			return true
		}
	}
	return false
}

// concerns notes the other directory of a rename.
func (c *conn) concerns(r *inflight, dir uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.also = dir
}
