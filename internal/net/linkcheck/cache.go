package linkcheck

import (
	"sync/atomic"
	"time"
)

// Reading is the links of a whole cluster at one time.
type Reading struct {
	Links   []Link
	Missing string // the nodes that did not reply then
	Expires time.Time
}

// Cache keeps the latest Reading of a program that polls the status. The zero value is empty.
type Cache struct{ latest atomic.Pointer[Reading] }

// Put replaces the reading.
func (c *Cache) Put(r Reading) { c.latest.Store(&r) }

// Get returns the reading, or nil if it has expired.
func (c *Cache) Get() *Reading {
	if r := c.latest.Load(); r != nil && time.Now().Before(r.Expires) {
		return r
	}
	return nil
}
