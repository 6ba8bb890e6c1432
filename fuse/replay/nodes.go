package replay

import (
	"slices"
	"sync"
	"syscall"
	"time"

	"dfs/fs"
	"dfs/internal/base/chans"
	"dfs/internal/vocab/feed"
)

const (
	root = uint64(fs.RootIno)
	// nodesMax bounds the nodes that are described, at about 250 bytes each. The kernel spends four times that on an inode.
	// A further node counts as in use.
	nodesMax = 1 << 20
)

// Nodes describes the nodes that the kernel has, and what the tasks other than the helper do with them. It is safe for
// concurrent use.
type Nodes struct {
	kernel    Kernel
	occupied  occupiedNames
	requested chan struct{} // has a value after a request

	mu      sync.Mutex
	table   map[uint64]*node
	entries map[feed.Place]uint64 // the node whose last place this is, until the kernel loses that entry
	lookups map[feed.Place]int    // in flight
	visits  map[uint64]*visits    // of the new directories
	recent  visits                // of the whole mount
}

type node struct {
	fileType       uint32
	at             feed.Place // where the kernel was last given the node
	hasOtherNames  bool       // the kernel may have the file at other places too
	isLocal        bool       // a call on this mount has put it there
	isFollowed     bool       // of a directory: a task has looked at it, or at its last new subdirectory, right after that appeared
	opens, writers int32
	requests       int32 // in flight
	lastUse        time.Time
}

func (n node) isDir() bool { return n.fileType == syscall.S_IFDIR }

func newNodes(kernel Kernel) *Nodes {
	return &Nodes{kernel: kernel, requested: make(chan struct{}, 1), table: map[uint64]*node{root: {fileType: syscall.S_IFDIR}},
		entries: map[feed.Place]uint64{}, lookups: map[feed.Place]int{}, visits: map[uint64]*visits{}}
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

// CountOpen notes an open (1) or a release (-1) with these O_* flags.
func (t *Nodes) CountOpen(id uint64, flags uint32, delta int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil {
		n.opens = max(0, n.opens+delta)
		if flags&syscall.O_ACCMODE != syscall.O_RDONLY {
			n.writers = max(0, n.writers+delta)
		}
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

// Created follows Named if the reply is to a creation.
func (t *Nodes) Created(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil {
		n.isLocal = true
	}
}

// Removed notes that the kernel loses its entry at a place.
func (t *Nodes) Removed(at feed.Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entries, at)
}

// Renamed notes that the kernel moves an entry, or exchanges two. isLocal is false for a replay.
func (t *Nodes) Renamed(from, to feed.Place, isExchange, isLocal bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	moving := map[feed.Place]uint64{to: t.entries[from]}
	if isExchange {
		moving[from] = t.entries[to]
	}
	delete(t.entries, from)
	delete(t.entries, to)
	for at, id := range moving {
		if n := t.table[id]; n != nil {
			n.at, n.isLocal = at, isLocal
			t.entries[at] = id
		}
	}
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
	if n == nil || !at.IsValid() {
		return n
	}
	if n.at != at {
		hasEntry := t.unindex(id, n)
		n.hasOtherNames = n.hasOtherNames || hasEntry && !n.isDir()
		n.at, n.isLocal = at, false
	}
	t.entries[at] = id
	return n
}

func (t *Nodes) unindex(id uint64, n *node) (hadEntry bool) {
	hadEntry = t.entries[n.at] == id
	if hadEntry {
		delete(t.entries, n.at)
	}
	return hadEntry
}

// entryAt returns the node that the kernel has at a place, which another mount may have moved or removed since.
func (t *Nodes) entryAt(at feed.Place) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.entries[at]
}

func (t *Nodes) used(id uint64, n *node, thread uint32) {
	n.lastUse = time.Now()
	t.recent.add(thread, n.lastUse)
	chans.Wake(t.requested)
	if v := t.visits[id]; v != nil {
		v.add(thread, n.lastUse)
	}
}

// Forgotten notes a FORGET, after the kernel's count has fallen.
func (t *Nodes) Forgotten(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.table[id]; n != nil && !t.knows(id) {
		t.unindex(id, n)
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
