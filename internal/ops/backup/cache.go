package backup

import "container/list"

// cache keeps the most recently used values, up to a total cost.
type cache[K comparable, V any] struct {
	limit, cost int
	items       map[K]*list.Element
	order       list.List // of cacheItem, newest first
}

type cacheItem[K comparable, V any] struct {
	key   K
	value V
	cost  int
}

func (c *cache[K, V]) get(key K) (value V, ok bool) {
	e, ok := c.items[key]
	if !ok {
		return value, false
	}
	c.order.MoveToFront(e)
	return e.Value.(cacheItem[K, V]).value, true
}

// put does nothing if the key is present.
func (c *cache[K, V]) put(key K, value V, cost int) {
	if c.items == nil {
		c.items = map[K]*list.Element{}
	}
	if _, ok := c.items[key]; ok {
		return
	}
	c.items[key] = c.order.PushFront(cacheItem[K, V]{key, value, cost})
	for c.cost += cost; c.cost > c.limit; {
		oldest := c.order.Remove(c.order.Back()).(cacheItem[K, V])
		delete(c.items, oldest.key)
		c.cost -= oldest.cost
	}
}
