// Package lru has a cache that evicts what was used least recently.
package lru

import (
	"container/list"
	"sync"
)

// Cache keeps the most recently used values, up to a total cost. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	Limit int

	mu    sync.Mutex
	cost  int
	items map[K]*list.Element
	order list.List // of cacheItem, newest first
}

type cacheItem[K comparable, V any] struct {
	key   K
	value V
	cost  int
}

// Get returns a value, and marks it as used.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.items[key]
	if !ok {
		return value, false
	}
	c.order.MoveToFront(e)
	return e.Value.(cacheItem[K, V]).value, true
}

// Put does nothing if the key is present.
func (c *Cache[K, V]) Put(key K, value V, cost int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items == nil {
		c.items = map[K]*list.Element{}
	}
	if _, ok := c.items[key]; ok {
		return
	}
	c.items[key] = c.order.PushFront(cacheItem[K, V]{key, value, cost})
	for c.cost += cost; c.cost > c.Limit; {
		oldest := c.order.Remove(c.order.Back()).(cacheItem[K, V])
		delete(c.items, oldest.key)
		c.cost -= oldest.cost
	}
}
