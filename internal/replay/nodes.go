package replay

import (
	"slices"
	"sync"
	"syscall"
	"time"

	"dfs/fs"
	"dfs/internal/base/feed"
)

const (
	root = uint64(fs.RootIno)
	// nodesMax bounds the nodes that are described, at about 200 bytes each. The kernel spends five times that on an inode.
	// A further node counts as in use.
	nodesMax = 1 << 20
	// quiet is how long after a task's last request its call may still open, enter or mount what it has looked up.
	quiet = 10 * time.Millisecond
)

// Nodes describes the nodes that the kernel has, and what the tasks other than the helper do with them. It is safe for
// concurrent use.
type Nodes struct {
	kernel   Kernel
	occupied occupiedNames

	mu       sync.Mutex
	table    map[uint64]*node
	lookups  map[feed.Place]int  // in flight
	visitors map[uint64][]uint32 // the threads that have looked at a new directory; see newDirs
}

type node struct {
	fileType      uint32
	at            feed.Place // where the kernel was last given the node
	hasOtherNames bool       // the kernel may have the file at other places too
	opens         int32
	requests      int32 // in flight
	lastUse       time.Time
}

func (n node) isDir() bool { return n.fileType == syscall.S_IFDIR }

func newNodes(kernel Kernel) *Nodes {
	return &Nodes{kernel: kernel, table: map[uint64]*node{root: {fileType: syscall.S_IFDIR}},
		lookups: map[feed.Place]int{}, visitors: map[uint64][]uint32{}}
}

// CountRequest notes the beginning (1) or the end (-1) of a request about a node.
func (t *Nodes) CountRequest(id uint64, thread uint32, delta int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil {
		n.requests = max(0, n.requests+int32(delta))
		t.used(id, n, thread)
	}
}

// CountLookup notes the beginning (1) or the end (-1) of a LOOKUP.
func (t *Nodes) CountLookup(at feed.Place, delta int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lookups[at] += delta
	if t.lookups[at] == 0 {
		delete(t.lookups, at)
	}
}

// CountOpen notes an open (1) or a release (-1).
func (t *Nodes) CountOpen(id uint64, delta int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil {
		n.opens = max(0, n.opens+int32(delta))
	}
}

// Named notes a reply that names a node, after Kernel.Referenced. It reports whether the reply moves a directory to another
// parent.
func (t *Nodes) Named(at feed.Place, id uint64, mode, thread uint32) (movesDir bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old := t.table[id]; old != nil {
		movesDir = old.isDir() && at.IsValid() && old.at.Dir != at.Dir
	}
	if n := t.place(at, id, mode); n != nil {
		t.used(id, n, thread)
	}
	return movesDir
}

// staged is Named for a reply to the helper.
func (t *Nodes) staged(at feed.Place, id uint64, mode uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.place(at, id, mode)
}

func (t *Nodes) place(at feed.Place, id uint64, mode uint32) *node {
	n := t.table[id]
	if n == nil && len(t.table) < nodesMax {
		n = &node{fileType: mode & syscall.S_IFMT}
		t.table[id] = n
	}
	if n != nil && at.IsValid() {
		n.hasOtherNames = n.hasOtherNames || !n.isDir() && n.at.IsValid() && n.at != at
		n.at = at
	}
	return n
}

// moved notes that the kernel moves its entry of a node.
func (t *Nodes) moved(id uint64, to feed.Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil {
		n.at = to
	}
}

func (t *Nodes) used(id uint64, n *node, thread uint32) {
	n.lastUse = time.Now()
	threads, isNew := t.visitors[id]
	if isNew && thread != 0 && len(threads) < visitorsMax && !slices.Contains(threads, thread) {
		t.visitors[id] = append(threads, thread)
	}
}

// Forgotten notes a FORGET, after the kernel's count has fallen.
func (t *Nodes) Forgotten(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.knows(id) {
		delete(t.table, id)
	}
}

// knows reports whether the kernel may have one of the nodes.
func (t *Nodes) knows(ids ...uint64) bool {
	return slices.ContainsFunc(ids, func(id uint64) bool { return id == root || id != 0 && t.kernel.MayKnow(id) })
}

func (t *Nodes) get(id uint64) (node, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil {
		return *n, true
	}
	return node{}, false
}

// isOnlyAt reports whether the kernel has a node at no other place.
func (t *Nodes) isOnlyAt(id uint64, at feed.Place) bool {
	n, isKnown := t.get(id)
	return isKnown && n.at == at && !n.hasOtherNames
}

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

// has uses no scan that began before a time. Otherwise scans take at most a fifth of the time.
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
