package thumbnail

import (
	"container/list"
	"sync"
)

// entryBytes is what an entry takes beside its image.
const entryBytes = 256

// outcome is a thumbnail or a Refusal.
type outcome struct {
	image Image
	err   error
}

type entry struct {
	version Version
	outcome
}

func (e entry) bytes() int { return entryBytes + cap(e.image.Data) }

// cache evicts the entry that was used least recently.
type cache struct {
	mu        sync.Mutex
	freeBytes int
	byVersion map[Version]*list.Element
	byUse     list.List // of entry, the latest first
}

func newCache(bytes int) *cache {
	return &cache{freeBytes: bytes, byVersion: map[Version]*list.Element{}}
}

func (c *cache) get(version Version) (_ outcome, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element, ok := c.byVersion[version]
	if !ok {
		return outcome{}, false
	}
	c.byUse.MoveToFront(element)
	return element.Value.(entry).outcome, true
}

func (c *cache) put(version Version, made outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byVersion[version] != nil {
		return
	}
	added := entry{version: version, outcome: made}
	c.byVersion[version] = c.byUse.PushFront(added)
	c.freeBytes -= added.bytes()
	for c.freeBytes < 0 {
		evicted := c.byUse.Remove(c.byUse.Back()).(entry)
		delete(c.byVersion, evicted.version)
		c.freeBytes += evicted.bytes()
	}
}
