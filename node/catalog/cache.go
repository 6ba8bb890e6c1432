package catalog

import (
	"sync"

	"dfs/blockstore"
)

// Cache reads the entries of one Kind from one replica, and decodes each version once. Callers share what it returns, and
// must not change that. The zero value is ready for concurrent use.
type Cache[T any] struct {
	mu      sync.Mutex
	entries map[string]Entry[T] // by key; may be out of date
}

// Get is Kind.Get.
func (c *Cache[T]) Get(k Kind[T], replica Viewer, id string) Entry[T] {
	var stored blockstore.CatalogEntry
	var found bool
	replica.View(func(s *blockstore.State, _ uint64) { stored, found = s.CatalogGet(k.Prefix + id) })
	c.mu.Lock()
	defer c.mu.Unlock()
	if !found {
		delete(c.entries, stored.Key)
		return Entry[T]{ID: id}
	}
	if c.entries == nil {
		c.entries = map[string]Entry[T]{}
	}
	c.entries[stored.Key] = c.decode(k, stored)
	return c.entries[stored.Key]
}

// List is Kind.List.
func (c *Cache[T]) List(k Kind[T], replica Viewer) []Entry[T] {
	var stored []blockstore.CatalogEntry
	replica.View(func(s *blockstore.State, _ uint64) { stored = s.CatalogList(k.Prefix) })
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]Entry[T], len(stored))
	present := make(map[string]Entry[T], len(stored))
	for i := range stored {
		list[i] = c.decode(k, stored[i])
		present[stored[i].Key] = list[i]
	}
	c.entries = present
	return list
}

// decode needs c.mu.
func (c *Cache[T]) decode(k Kind[T], stored blockstore.CatalogEntry) Entry[T] {
	if known := c.entries[stored.Key]; known.Version == stored.Version {
		return known
	}
	return k.entry(stored)
}
