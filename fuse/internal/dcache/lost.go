package dcache

import "time"

// A task that is in a rename may have taken the old name from the kernel's cache before a revoke, and still hold it
// afterwards. The registry remembers such names by their inodes, for LossMemory. A rename has its directories locked,
// and ExpireName waits for that lock. So the names are forgotten as soon as they are expired.

// HeldName is a name that a task may still hold.
type HeldName struct {
	Name
	Until time.Time // the task got it no later
}

// Named records that a name which has got its timeout from NameTimeout leads to ino, or with 0 to nothing.
func (r *Registry) Named(n Name, ino uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.swapInode(n, ino)
}

// Renamed records a successful RENAME, with which the kernel moves its entry.
func (r *Registry) Renamed(from, to Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.swapInode(from, r.swapInode(to, r.swapInode(from, 0)))
}

// swapInode sets the inode of a name if that is in the registry, and returns the previous inode.
func (r *Registry) swapInode(n Name, ino uint64) (previous uint64) {
	d := r.dirs[n.Dir]
	if d == nil {
		return 0
	}
	entry, isCached := d.valid[n.Name]
	if isCached {
		d.valid[n.Name] = cachedName{entry.until, ino}
	}
	return entry.ino
}

// TakeLostName returns a revoked name under which a task may still hold ino, and forgets that name.
func (r *Registry) TakeLostName(ino uint64) (lost HeldName, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lost, ok = r.lost[ino]
	delete(r.lost, ino)
	return lost, ok
}

// forgetLost records that no task holds the taken names of dir any more.
func (r *Registry) forgetLost(dir uint64, t Taken) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ino := range t.inodes {
		if r.lost[ino].Dir == dir {
			delete(r.lost, ino)
		}
	}
}
