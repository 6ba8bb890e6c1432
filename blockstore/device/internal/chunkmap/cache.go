package chunkmap

import (
	"container/list"
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

// chunk is a chunk in memory: where it lies, and its checksums. While it is
// pinned there is one object for its id, whose lock orders reads and changes.
//
// Invariant: entry is what the map (with what is not committed yet) says.
type chunk struct {
	window.Window // of the top layer; its lock is the chunk's

	pins  int           // guarded by cache.mu
	elem  *list.Element // guarded by cache.mu
	extra int           // its memory beyond that of a plain chunk, in such chunks; written with both Mu and cache.mu held

	known bool  // entry is loaded
	entry Entry // Win == window.None: the top layer has no blocks

	counted   geom.SlotSet // the top layer's cover as Map.hidden has counted it
	inherited inheritedSums
}

// ready tells whether c can be used; loading is needed otherwise.
func (c *chunk) ready() bool { return c.known && c.Loaded() }

// cache keeps chunk objects, the most recently used up to max; pinned ones stay beyond that.
type cache struct {
	windows *window.Store
	mu      sync.Mutex
	max     int
	m       map[blockstore.ChunkID]*chunk
	lru     list.List // front: newest
	extra   int       // the sum of the chunks' extra
}

func (k *cache) pin(id blockstore.ChunkID) *chunk {
	k.mu.Lock()
	defer k.mu.Unlock()
	c, ok := k.m[id]
	if ok {
		k.lru.MoveToFront(c.elem)
	} else {
		c = &chunk{Store: k.windows, Chunk: id}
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

func (k *cache) Pin(id blockstore.ChunkID) *window.Window { return &k.pin(id).Window }

func (k *cache) Unpin(id blockstore.ChunkID) {
	k.mu.Lock()
	k.m[id].pins--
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
		delete(k.m, c.Chunk)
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
func (m *Map) loadEntry(c *chunk) error {
	if c.known {
		return nil
	}
	e, found, err := m.Lookup(c.Chunk)
	if err != nil {
		return err
	}
	if !found {
		e = Entry{Win: window.None}
	}
	m.setStack(c, e)
	return nil
}

// load brings c's entry, and its sums if it has a window, into memory. c is locked.
func (m *Map) load(c *chunk) (err error) {
	if err := m.loadEntry(c); err != nil || c.Loaded() {
		return err
	}
	return c.Load(c.entry.Present)
}

// addPresent notes that the top layer has these slots now.
func (c *chunk) addPresent(slots geom.SlotSet) {
	c.entry.Present, c.entry.holes = c.entry.Present.Or(slots), c.entry.holes.Without(slots)
}

// ensureWindow gives the top layer a window if it has none; fresh reports a new one that reads as zeros.
func (c *chunk) ensureWindow() (fresh bool, err error) {
	if c.entry.Win == window.None { // most upper layers stay small, and would keep a whole spare allocated
		c.entry.Win, fresh, err = c.Allocate(len(c.entry.below) > 0)
	}
	return fresh, err
}

// lockShared pins id and takes it for reading; release with unlockShared.
func (m *Map) lockShared(id blockstore.ChunkID) (*chunk, error) {
	c := m.cache.pin(id)
	for {
		c.Mu.RLock()
		if c.ready() {
			if err := c.Await(); err != nil {
				m.unlockShared(c)
				return nil, err
			}
			return c, nil
		}
		c.Mu.RUnlock()
		c.Mu.Lock()
		err := m.load(c)
		c.Mu.Unlock()
		if err != nil {
			m.cache.unpin(c)
			return nil, err
		}
	}
}

func (m *Map) unlockShared(c *chunk) {
	c.Mu.RUnlock()
	m.cache.unpin(c)
}

// lock pins id and takes it for a change; nothing of it is behind or late then. Release with unlock.
func (m *Map) lock(id blockstore.ChunkID) (*chunk, error) {
	c, err := m.lockAhead(id, 0, geom.LargeBlocks)
	if err != nil {
		return nil, err
	}
	if err := c.WriteLate(); err != nil {
		m.unlock(c)
		return nil, err
	}
	return c, nil
}

func (m *Map) unlock(c *chunk) {
	c.Mu.Unlock()
	m.cache.unpin(c)
}

// lockAhead pins id and takes it for a change of slots [lo, hi): what is behind in the chunk is waited for only where
// it meets those. Release with unlock.
func (m *Map) lockAhead(id blockstore.ChunkID, lo, hi int) (*chunk, error) {
	c := m.cache.pin(id)
	c.Mu.Lock()
	err := c.AwaitSlots(lo, hi)
	if err == nil {
		err = m.load(c)
	}
	if err != nil {
		m.unlock(c)
		return nil, err
	}
	return c, nil
}
