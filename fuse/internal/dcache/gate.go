package dcache

import (
	"context"
	"time"
)

// A gate lets a revoke end while the kernel still has valid names of the directory. It stays closed until those names
// are expired or have run out.
//
// With default_permissions, a path walk checks the directory's mode before it uses any of its names (may_lookup). It
// sends a GETATTR for that if the attributes are not cached. So a gate invalidates the attributes and keeps them
// uncached, and the adapter delays each GETATTR of the directory. A walk that has passed the check began before the
// revoke ended.

// gate is shared by all revokes of one directory that have left names behind.
type gate struct {
	revokes int
	opened  chan struct{}
}

// AvoidGates keeps the timeouts of names so short that no revoke needs a gate. Call it before the first request.
func (r *Registry) AvoidGates() { r.stableMax = nameTimeoutMax }

// Gate returns a channel that is closed when the gate of dir opens, or nil if dir has none.
func (r *Registry) Gate(dir uint64) <-chan struct{} {
	if r.gatesClosed.Load() == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.gates[dir]; b != nil {
		return b.opened
	}
	return nil
}

// Moved must be called before the reply to a RENAME that has moved the entry from to the name to. The kernel keeps the
// entry's inode and timeout. Behind a gate that entry may be outdated, so its new name gets a gate too.
func (c *Cache) Moved(from, to Name) {
	if c.Gate(from.Dir) == nil {
		return
	}
	c.closeGate(to.Dir)
	invalid := c.startExpiry(to.Dir, Taken{Names: []string{to.Name}, until: time.Now().Add(stableTimeoutMax + ArrivalSlack)})
	context.AfterFunc(invalid, func() { c.openGate(to.Dir) })
}

// closeGate must be followed by openGate.
func (c *Cache) closeGate(dir uint64) {
	c.addGate(dir)
	c.DropAttrOnce(dir)
}

func (r *Registry) addGate(dir uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.gates[dir] == nil {
		r.gates[dir] = &gate{opened: make(chan struct{})}
	}
	r.gates[dir].revokes++
	r.gatesClosed.Add(1)
}

func (r *Registry) openGate(dir uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.gates[dir]
	r.gatesClosed.Add(-1)
	if b.revokes--; b.revokes == 0 {
		delete(r.gates, dir)
		close(b.opened)
	}
}
