package device

import (
	"container/list"
	"sync"

	"dfs/blockstore"
)

// chunk is a chunk in memory: where it lies, and its checksums. While it is
// pinned there is one object for its id, whose lock orders reads and changes.
//
// Invariant: sums is what the checksum file holds for the window, but for blocks that are late, and those that the file has lost; entry is what
// the map (with what is not committed yet) says, but for what a crash left newer in the file.
type chunk struct {
	id    blockstore.ChunkID
	pins  int           // guarded by cache.mu
	elem  *list.Element // guarded by cache.mu
	extra int           // its memory beyond that of a plain chunk, in such chunks; written with both mu and cache.mu held

	mu    sync.RWMutex
	known bool   // entry is loaded
	entry entry  // win == noWindow: the top layer has no blocks
	sums  []byte // nil: not loaded, or no window
	ahead ahead
	late  lateBlocks
	saved saved

	counted   slotSet // the top layer's cover as the ledger knows it
	inherited inheritedSums
}

// ready tells whether c can be used; loading is needed otherwise.
func (c *chunk) ready() bool { return c.known && (c.entry.win == noWindow || c.sums != nil) }

// cache keeps chunk objects, the most recently used up to max; pinned ones stay beyond that.
type cache struct {
	mu    sync.Mutex
	max   int
	m     map[blockstore.ChunkID]*chunk
	lru   list.List // front: newest
	extra int       // the sum of the chunks' extra
}

func (k *cache) pin(id blockstore.ChunkID) *chunk {
	k.mu.Lock()
	defer k.mu.Unlock()
	c, ok := k.m[id]
	if ok {
		k.lru.MoveToFront(c.elem)
	} else {
		c = &chunk{id: id}
		c.elem = k.lru.PushFront(c)
		k.m[id] = c
	}
	c.pins++
	if !ok {
		k.shrink()
	}
	return c
}

func (k *cache) unpin(c *chunk) {
	k.mu.Lock()
	c.pins--
	k.mu.Unlock()
}

func (k *cache) shrink() {
	for e, tries := k.lru.Back(), 0; e != nil && len(k.m)+k.extra > k.max && tries < 64; tries++ {
		c := e.Value.(*chunk)
		e = e.Prev()
		if c.pins > 0 {
			k.lru.MoveToFront(c.elem) // out of the way of the next search
			continue
		}
		k.lru.Remove(c.elem)
		delete(k.m, c.id)
		k.extra -= c.extra
	}
}

// layersPerChunk is how many lower layers take about the memory of a plain chunk.
const layersPerChunk = 10

// weigh accounts for the lower layers of c and their checksums. c is pinned and locked.
func (k *cache) weigh(c *chunk) {
	extra := 0
	if n := len(c.entry.below); n > 0 {
		extra = 1 + n/layersPerChunk
	}
	if extra == c.extra {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.extra += extra - c.extra
	c.extra = extra
	k.shrink()
}

// loadEntry brings c's entry into memory. c is locked.
func (d *Device) loadEntry(c *chunk) error {
	if c.known {
		return nil
	}
	e, found, err := d.lookup(c.id)
	if err != nil {
		return err
	}
	if !found {
		e = entry{win: noWindow}
	}
	d.setStack(c, e)
	return nil
}

// load brings c's entry, and its sums if it has a window, into memory. c is locked.
func (d *Device) load(c *chunk) (err error) {
	if err := d.loadEntry(c); err != nil || c.entry.win == noWindow || c.sums != nil {
		return err
	}
	if c.sums, err = d.readSums(c.id, c.entry.win); err != nil {
		return err
	}
	was, layered := c.entry.present, d.layered.Load()
	for slot := range chunkBlocks(c.id.Chunk) {
		s := sumAt(c.sums, slot)
		switch {
		case s == sumAbsent && was.has(slot):
			s = sumLost // or trimmed since the checkpoint: the redo does that again
		case layered && !was.has(slot):
			s = sumAbsent // pruned, or written since the checkpoint
		}
		c.setSum(slot, s)
	}
	return nil
}

// readSums returns the checksum entries of a window as its file has them.
func (d *Device) readSums(id blockstore.ChunkID, w window) ([]byte, error) {
	f, at, err := d.files.sums(w)
	if err != nil {
		return nil, err
	}
	sums := make([]byte, chunkBlocks(id.Chunk)*sumSize)
	if err := f.readAt(sums, at); mediumError(err) {
		d.log.Error("checksums cannot be read; other replicas are asked for their blocks", "vdisk", id.VDisk, "chunk", id.Chunk, "err", err)
		clear(sums)
	} else if err != nil {
		return nil, err
	}
	return sums, nil
}

// setSum changes the checksum entry of a slot. c is locked alone.
func (c *chunk) setSum(slot int, s uint32) {
	setSumAt(c.sums, slot, s)
	if s == sumAbsent {
		c.entry.present.remove(slot)
	} else {
		c.entry.present.add(slot)
		c.entry.holes.remove(slot)
	}
}

// empty tells whether no block of c is present. Its sums are loaded.
func (c *chunk) empty() bool { return c.entry.present == slotSet{} }

// lockShared pins id and takes it for reading; release with unlockShared.
func (d *Device) lockShared(id blockstore.ChunkID) (*chunk, error) {
	c := d.cache.pin(id)
	for {
		c.mu.RLock()
		if c.ready() {
			if err := d.await(c); err != nil {
				d.unlockShared(c)
				return nil, err
			}
			return c, nil
		}
		c.mu.RUnlock()
		c.mu.Lock()
		err := d.load(c)
		c.mu.Unlock()
		if err != nil {
			d.cache.unpin(c)
			return nil, err
		}
	}
}

func (d *Device) unlockShared(c *chunk) {
	c.mu.RUnlock()
	d.cache.unpin(c)
}

// lock pins id and takes it for a change; nothing of it is behind or late then. Release with unlock.
func (d *Device) lock(id blockstore.ChunkID) (*chunk, error) {
	c, err := d.lockAhead(id, 0, largeBlocks)
	if err != nil {
		return nil, err
	}
	if err := d.writeLate(c); err != nil {
		d.unlock(c)
		return nil, err
	}
	return c, nil
}

func (d *Device) unlock(c *chunk) {
	c.mu.Unlock()
	d.cache.unpin(c)
}
