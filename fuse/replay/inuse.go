package replay

import (
	"sync"
	"time"

	"dfs/internal/vocab/feed"
)

// quiet is how long a node counts as in use after a request about it. The system call that has looked the node up may
// still be about to open it, enter it or mount on it.
const quiet = 10 * time.Millisecond

func (t *Nodes) isBeingLookedUp(at feed.Place) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lookups[at] > 0
}

// isInUse reports whether a task would notice if the kernel lost its entry for the node at a place.
func (t *Nodes) isInUse(at feed.Place, id uint64) bool {
	if !t.knows(id) {
		return false
	}
	before, isQuiet := t.quietSince(at, id)
	if !isQuiet || t.occupied.has(t.kernel, at.Name, before) {
		return true
	}
	after, isQuiet := t.quietSince(at, id) // the scan has taken time
	return !isQuiet || after.After(before)
}

// quietSince returns the time since which the tasks have left a node alone. An open directory does not count, because it
// gets its old entry back at the next LOOKUP.
func (t *Nodes) quietSince(at feed.Place, id uint64) (since time.Time, isQuiet bool) {
	isLookedUp := t.isBeingLookedUp(at)
	n, isDescribed := t.get(id)
	isBusy := isLookedUp || n.requests > 0 || n.opens > 0 && !n.isDir()
	since = n.lastUse.Add(quiet)
	return since, isDescribed && !isBusy && !time.Now().Before(since)
}

// occupiedNames caches Kernel.OccupiedNames, which reads files of every process.
type occupiedNames struct {
	mu             sync.Mutex
	names          map[string]bool
	began, expires time.Time
}

// has reports whether a name is occupied. It reuses the last scan for five times that scan's duration, unless the scan
// began before notBefore.
func (o *occupiedNames) has(kernel Kernel, name string, notBefore time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now := time.Now(); o.began.Before(notBefore) || now.After(o.expires) {
		o.began = now
		o.names = kernel.OccupiedNames()
		o.expires = now.Add(max(quiet, 5*time.Since(now)))
	}
	return o.names[name]
}
