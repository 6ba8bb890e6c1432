package dcache

import "sync"

const (
	// refsMax bounds the inodes that are counted, at about 20 bytes each. The kernel spends fifty times that on an inode.
	refsMax = 1 << 22
	// retriesCounted bounds the retries of DropAttr, a millisecond apart, while a reply is on its way. The bound is rarely
	// reached: a reply that does not arrive was lost with its caller.
	retriesCounted = 1000
	// retriesUnsure is that bound for an inode that may not have been counted.
	retriesUnsure = 50
)

// refs mirrors the kernel's lookup count of each inode. If the count is positive and the kernel does not have the inode, a
// reply that names the inode is on its way.
type refs struct {
	mu       sync.Mutex
	counts   map[uint64]uint64
	overflow bool // some inodes were not counted
}

// Referenced counts a reply that names ino. Call it before the reply is written.
func (c *Cache) Referenced(ino uint64) {
	r := &c.refs
	r.mu.Lock()
	defer r.mu.Unlock()
	if n, counted := r.counts[ino]; counted || len(r.counts) < refsMax {
		r.counts[ino] = n + 1
	} else {
		r.overflow = true
	}
}

// Forgotten subtracts the n references of a FORGET.
func (c *Cache) Forgotten(ino, n uint64) {
	r := &c.refs
	r.mu.Lock()
	defer r.mu.Unlock()
	if count := r.counts[ino]; count > n {
		r.counts[ino] = count - n
		return
	}
	delete(r.counts, ino)
	if !r.overflow { // otherwise the kernel may have the inode again already
		c.forgetDir(ino)
	}
}

// MayKnow reports whether the kernel has ino, or may get it from a reply that is on its way.
func (c *Cache) MayKnow(ino uint64) bool { return c.refs.retries(ino) > 0 }

// retries returns how often to retry the invalidation of an inode that the kernel does not have.
func (r *refs) retries(ino uint64) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.counts[ino] > 0:
		return retriesCounted
	case r.overflow:
		return retriesUnsure
	}
	return 0
}
