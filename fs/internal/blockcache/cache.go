// Package blockcache is a file server's cache of 4 KiB blocks.
//
// # Contract
//
// A frame holds one block as the newest committed operation left it. The frame is valid while the session holds the
// cluster lock of the inode that owns the block. The caller reads a frame under that inode's local lock in shared
// mode and changes it in exclusive mode, so the content needs no lock here. One mutex guards the table, the lists
// and the reference counts. No method waits while it holds that mutex.
//
// A frame is never evicted while it is referenced or not yet durable. Only such frames can exceed the limit;
// wal.Log.Admit bounds the dirty ones.
//
// The cache does no I/O. After a miss the caller claims frames for a Load, fills them and calls Loaded.
// Other callers of Get wait for that Load.
//
// # Replacement
//
// The policy is 2Q. New data enters the probation list. Metadata enters the protected list, and so does a frame
// that is used again after half of the probation list has passed it. A long sequential read therefore evicts
// nothing that is protected.
package blockcache

import (
	"sync"

	"dfs/internal/base/crc"
	"dfs/wal"
)

// Cache is safe for concurrent use.
type Cache struct {
	mu        sync.Mutex
	limit     int // frames
	durable   func() wal.Gen
	table     frameTable
	vdisks    map[uint64]*Frame // head of each vdisk's list
	probation frameList         // newest first
	protected frameList         // newest first
	dirty     frameList         // not yet durable, newest first
	inserts   uint64
	arena     arena
	spare     *Frame // unused frames with their buffers, linked by next, the most recently freed first
}

// Frame is the memory of one cached block.
type Frame struct {
	addr         wal.Addr
	buf          []byte
	refs         int
	gen          wal.Gen // the generation that must be durable before eviction; 0: clean
	stamp        uint64  // Cache.inserts at its insertion
	protected    bool
	gone         bool // it was dropped while referenced
	hasSum       bool
	sum          uint32 // of a metadata block
	list         *frameList
	prev, next   *Frame // in list
	vprev, vnext *Frame // in the vdisk's list
	loading      *Load  // nil when buf is valid
}

// Data is the block's content. It is valid while the caller holds a reference.
func (f *Frame) Data() []byte { return f.buf[:wal.BlockSize:wal.BlockSize] }

// Target is Data for a Load. Its capacity covers the next frames in memory, so that adjacent ones can share a read.
func (f *Frame) Target() []byte { return f.buf }

func (f *Frame) setSum() { f.sum, f.hasSum = crc.Checksum(f.Data()), true }

// IsIntact reports whether the frame holds the block a, and matches its checksum if it has one.
func (f *Frame) IsIntact(a wal.Addr) bool {
	return f.addr == a && (!f.hasSum || f.sum == crc.Checksum(f.Data()))
}

// New returns a cache of limit frames. durable reports the newest durable generation of the log.
func New(limit int, durable func() wal.Gen) *Cache {
	return &Cache{limit: max(limit, 1), durable: durable, table: newFrameTable(), vdisks: map[uint64]*Frame{}}
}

// Limit is the size of the cache in frames.
func (c *Cache) Limit() int { return c.limit }

// GetRun fills frames with the consecutive blocks from a on, each with a reference, and returns how many it found. The
// entry of a block that is absent or loading is nil.
func (c *Cache) GetRun(a wal.Addr, frames []*Frame) (hits int) { return c.refRun(a, frames, true) }

// PeekRun is GetRun without an effect on which blocks are evicted next.
func (c *Cache) PeekRun(a wal.Addr, frames []*Frame) (hits int) { return c.refRun(a, frames, false) }

func (c *Cache) refRun(a wal.Addr, frames []*Frame, used bool) (hits int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range frames {
		f := c.table.get(a)
		if f != nil && f.loading == nil {
			f.refs++
			if used {
				c.touch(f)
			}
			hits++
		} else {
			f = nil
		}
		frames[i] = f
		a.Block++
	}
	return hits
}

// Has reports whether a is cached or loading.
func (c *Cache) Has(a wal.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.get(a) != nil
}

// Unref releases one reference of each frame that is not nil, and evicts what exceeds the limit.
func (c *Cache) Unref(frames ...*Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range frames {
		if f != nil {
			c.unrefLocked(f)
		}
	}
	c.shrink()
}

func (c *Cache) unrefLocked(f *Frame) {
	f.refs--
	if f.refs < 0 {
		panic("blockcache: frame reference count below zero")
	}
	if f.gone && f.refs == 0 {
		c.recycle(f)
	}
}

// recycle keeps a frame that is neither in the table nor referenced for the next insert.
func (c *Cache) recycle(f *Frame) {
	*f = Frame{buf: f.buf, next: c.spare}
	c.spare = f
}

// newFrame returns a zero frame with a buffer of unspecified content.
func (c *Cache) newFrame() *Frame {
	f := c.spare
	if f == nil {
		return &Frame{buf: c.arena.get()}
	}
	c.spare, f.next = f.next, nil
	return f
}

// Put stores one block, which is dirty until gen is durable. Metadata is protected at once, and gets a checksum. The caller
// holds the owner's lock exclusive, and no load of a is in progress.
func (c *Cache) Put(a wal.Addr, content []byte, gen wal.Gen, meta bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putLocked(a, content, gen, meta)
	c.shrink()
}

func (c *Cache) putLocked(a wal.Addr, content []byte, gen wal.Gen, meta bool) {
	f := c.table.get(a)
	if f == nil {
		f = c.insert(a, meta)
	}
	copy(f.buf, content)
	f.hasSum = false
	if meta {
		f.setSum()
	}
	f.gen = gen
	f.list.remove(f)
	c.dirty.pushFront(f)
}

// PutRun is Put for consecutive data blocks from a on. The length of data is a multiple of the block size.
func (c *Cache) PutRun(a wal.Addr, data []byte, gen wal.Gen) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for off := 0; off < len(data); off += wal.BlockSize {
		c.putLocked(a, data[off:off+wal.BlockSize], gen, false)
		a.Block++
	}
	c.shrink()
}

// insert adds a frame whose content is undefined.
func (c *Cache) insert(a wal.Addr, meta bool) *Frame {
	c.makeRoom()
	c.inserts++
	f := c.newFrame()
	f.addr, f.stamp, f.protected = a, c.inserts, meta
	c.table.add(f)
	c.home(f).pushFront(f)
	if h := c.vdisks[a.VDisk]; h != nil {
		f.vnext, h.vprev = h, f
	}
	c.vdisks[a.VDisk] = f
	return f
}

// removeLocked takes f out of the table and the lists. The last Unref frees the buffer of a referenced frame.
func (c *Cache) removeLocked(f *Frame) {
	if !c.table.remove(f) {
		return
	}
	f.list.remove(f)
	if f.vprev != nil {
		f.vprev.vnext = f.vnext
	} else if f.vnext != nil {
		c.vdisks[f.addr.VDisk] = f.vnext
	} else {
		delete(c.vdisks, f.addr.VDisk)
	}
	if f.vnext != nil {
		f.vnext.vprev = f.vprev
	}
	f.vprev, f.vnext = nil, nil
	if f.refs > 0 {
		f.gone = true
	}
}

func (c *Cache) dropFrame(f *Frame) {
	c.removeLocked(f)
	if f.refs == 0 {
		c.recycle(f)
	}
}

// Drop invalidates the blocks [from, to) of a vdisk, even dirty ones. No load of them may be in progress.
func (c *Cache) Drop(vdisk, from, to uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if to-from <= 64 {
		for b := from; b < to; b++ {
			if f := c.table.get(wal.Addr{VDisk: vdisk, Block: b}); f != nil {
				c.dropFrame(f)
			}
		}
		return
	}
	for f := c.vdisks[vdisk]; f != nil; {
		next := f.vnext
		if f.addr.Block >= from && f.addr.Block < to {
			c.dropFrame(f)
		}
		f = next
	}
}

// Close frees the memory. Neither the cache nor a frame may be used afterwards.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arena.close()
	c.table, c.vdisks, c.spare = newFrameTable(), map[uint64]*Frame{}, nil
}
