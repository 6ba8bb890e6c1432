package blockcache

import "dfs/wal"

// frameList is a doubly linked list of frames.
type frameList struct {
	head, tail *Frame
	n          int
}

func (l *frameList) pushFront(f *Frame) {
	f.list, f.prev, f.next = l, nil, l.head
	if l.head != nil {
		l.head.prev = f
	} else {
		l.tail = f
	}
	l.head = f
	l.n++
}

func (l *frameList) remove(f *Frame) {
	if f.prev != nil {
		f.prev.next = f.next
	} else {
		l.head = f.next
	}
	if f.next != nil {
		f.next.prev = f.prev
	} else {
		l.tail = f.prev
	}
	f.list, f.prev, f.next = nil, nil, nil
	l.n--
}

// home is the list of f while f is clean.
func (c *Cache) home(f *Frame) *frameList {
	if f.protected {
		return &c.protected
	}
	return &c.probation
}

// touch records a use of f.
func (c *Cache) touch(f *Frame) {
	if f.list == &c.dirty {
		return
	}
	if !f.protected {
		if c.inserts-f.stamp < uint64(c.probation.n/2+1) {
			return
		}
		f.protected = true
	}
	if c.protected.head != f {
		f.list.remove(f)
		c.protected.pushFront(f)
	}
}

// Protect moves a frame that the caller references to the protected list.
func (c *Cache) Protect(f *Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !f.protected {
		f.protected = true
		if f.list == &c.probation {
			f.list.remove(f)
			c.protected.pushFront(f)
		}
	}
}

// makeRoom evicts until one more frame fits or nothing can be evicted.
func (c *Cache) makeRoom() {
	for c.table.n >= c.limit && c.evictOne() {
	}
}

// shrink evicts what exceeds the limit.
func (c *Cache) shrink() {
	for c.table.n > c.limit && c.evictOne() {
	}
}

func (c *Cache) evictOne() bool {
	c.settle()
	lists := [2]*frameList{&c.protected, &c.probation}
	if c.probation.n > c.limit/4 || c.protected.n == 0 {
		lists = [2]*frameList{&c.probation, &c.protected}
	}
	for _, l := range lists {
		for f := l.tail; f != nil; f = f.prev {
			if f.refs == 0 && f.loading == nil {
				c.dropFrame(f)
				return true
			}
		}
	}
	return false
}

// Evict evicts the n blocks from a on, except those that are referenced or not yet durable.
func (c *Cache) Evict(a wal.Addr, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settle()
	for i := n - 1; i >= 0; i-- { // backwards, so that the next inserts get the buffers in their order
		if f := c.table.get(wal.Addr{VDisk: a.VDisk, Block: a.Block + uint64(i)}); f != nil && f.refs == 0 && f.list != &c.dirty {
			c.dropFrame(f)
		}
	}
}

// settle moves frames that have become durable to their clean lists.
func (c *Cache) settle() {
	if c.dirty.tail == nil {
		return
	}
	d := c.durable()
	for f := c.dirty.tail; f != nil && f.gen <= d; f = c.dirty.tail {
		f.gen = 0
		c.dirty.remove(f)
		c.home(f).pushFront(f)
	}
}

// Overfull reports whether dirty frames alone exceed the limit, so that the caller should flush.
func (c *Cache) Overfull() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.table.n <= c.limit {
		return false
	}
	c.settle()
	c.shrink()
	return c.dirty.n > c.limit && c.dirty.n > 64
}
