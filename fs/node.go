package fs

import (
	"context"
	"sync"
	"sync/atomic"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/direct"
	"dfs/fs/internal/pagecoherence"
	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
	"dfs/wal"
)

// node is what a session keeps of one inode.
type node struct {
	ino  uint64
	lk   ilock // taken after the cluster lock of the same inode
	refs int   // guarded by inodeCache.mu, as are the next three
	prev *node
	next *node
	// passes is how many more times an idle node goes through the list before it is forgotten.
	passes uint8

	// in is the decoded inode as last committed; nil: not loaded. Loaded under lk shared,
	// changed under lk exclusive. What it points to never changes.
	in cachedInode
	// lastGen is the generation of the last record that touched this inode; 0: none in this session.
	lastGen atomic.Uint64
	// changedGen is lastGen without moves, whose loss loses no data.
	changedGen atomic.Uint64
	data       contents.File
	freeing    freeingAt // guarded by lk
	// kept is the size without what the kernel may yet take back: see SetAttr.TakesBack.
	kept atomic.Uint64

	kernel pagecoherence.File
	closes thinCloses

	hints handOverHints
	run   direct.Run // guarded by lk

	atimeTried atomic.Int64 // unix seconds of the last relatime attempt

	readHints prefetch.Hints

	at       atomic.Pointer[entryAt] // the name under which it was met last, for messages and notices
	formerAt atomic.Pointer[entryAt] // see linked
	owesGap  atomic.Bool             // it has changed without a known name, so its close announces a second gap
}

func (n *node) id() lockserver.LockID { return lockserver.LockID(n.ino) }

// touched notes that gen changed the inode.
func (n *node) touched(gen wal.Gen) {
	n.hints.noteChange()
	n.changedGen.Store(uint64(gen))
	for {
		old := n.lastGen.Load()
		if uint64(gen) <= old || n.lastGen.CompareAndSwap(old, uint64(gen)) {
			return
		}
	}
}

// limitMemory bounds what is known of a large file. The caller has n locked exclusive.
func (n *node) limitMemory(durable wal.Gen) {
	if wal.Gen(n.lastGen.Load()) <= durable {
		n.data.LimitMemory()
	}
}

// directoryPasses keeps directories cached longer than files. A tree has few of them, and the kernel asks for each one at
// every opendir, even if it has cached everything in it.
const directoryPasses = 3

// inodeCache gives a session's operations their inodes, and keeps those right while other file servers change them. An
// operation locks an inode (pin.go) and then loads it. A revoke of the lock invalidates it (revoke.go).
//
// It holds all nodes that are referenced, and the most recently used of the others. A node that is not durable is not
// forgotten.
type inodeCache struct {
	ss *session
	// superIndex is the least index of every read. A restore writes all blocks under the superblock's lock alone.
	superIndex atomic.Uint64

	mu    sync.Mutex
	limit int
	byIno map[uint64]*node
	idle  int
	ring  node // joins the ends of the list of idle ones; its next is the newest
	// forgot is set once a node that had changes was forgotten: a revoke of an unknown inode then answers with floor.
	floor uint64
	// attrsOnly has forgotten inodes whose locks are held, and of which the kernel has neither pages nor names. Their
	// revokes need less work than those of other forgotten inodes.
	attrsOnly inodeSet
}

func (c *inodeCache) init(ss *session) {
	c.ss = ss
	c.limit = ss.s.opts.CacheInodes
	c.byIno = map[uint64]*node{}
	c.ring.prev, c.ring.next = &c.ring, &c.ring
}

// get returns the node of ino, with a reference that the caller gives back with put.
func (c *inodeCache) get(ino uint64) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.byIno[ino]
	if n == nil {
		n = &node{ino: ino}
		n.data.Init(contentsSource{c.ss}, c.ss.cache, ino)
		attrsOnly := c.attrsOnly.remove(ino)
		n.kernel.Init(&c.ss.s.kernel, ino, !attrsOnly && c.ss.be.Clerk.Held(n.id()) != lockserver.None)
		if attrsOnly {
			n.kernel.NoteAttrs()
		}
		c.byIno[ino] = n
	} else if n.refs == 0 {
		c.unlink(n)
	}
	n.refs++
	return n
}

// peek returns the node of ino if the cache has it. It takes no reference, so the result is only a hint.
func (c *inodeCache) peek(ino uint64) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byIno[ino]
}

// peekInode is peek for the cached inode, which may be nil.
func (c *inodeCache) peekInode(ino uint64) *layout.Inode {
	if n := c.peek(ino); n != nil {
		return n.in.Load()
	}
	return nil
}

// put gives a reference back.
func (c *inodeCache) put(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.refs--; n.refs > 0 {
		return
	}
	if n.refs < 0 {
		panic("fs: node reference count below zero")
	}
	c.link(n)
	if in := n.in.Load(); in != nil && in.IsDir() {
		n.passes = directoryPasses
	}
	if c.idle <= c.limit {
		return
	}
	durable := uint64(c.ss.queue.Durable())
	for v, tries := c.ring.prev, 0; v != &c.ring && c.idle > c.limit && tries < 16; tries++ {
		before := v.prev
		if v.passes > 0 && v.in.Load() != nil {
			v.passes--
			c.unlink(v)
			c.link(v)
		} else if v.lastGen.Load() <= durable {
			if v.lastGen.Load() != 0 {
				c.floor = max(c.floor, c.ss.be.Store.LastIndex(), c.ss.queue.LastIndex())
			}
			if in := v.in.Load(); in == freedInode {
				// The lock would only displace that of a file which still exists. A restore can bring the inode back, and no
				// revoke would then drop its emptied map pages.
				v.data.Invalidate()
				c.ss.be.Clerk.Discard(v.ino, c.floor)
			} else if in != nil && v.kernel.AttrsOnly() {
				c.attrsOnly.add(v.ino)
			}
			c.unlink(v)
			c.ss.guard.keepName(v)
			delete(c.byIno, v.ino)
		}
		v = before
	}
}

func (c *inodeCache) link(n *node) {
	n.prev, n.next = &c.ring, c.ring.next
	n.prev.next, n.next.prev = n, n
	c.idle++
}

func (c *inodeCache) unlink(n *node) {
	n.prev.next, n.next.prev = n.next, n.prev
	n.prev, n.next = nil, nil
	c.idle--
}

// minIndex is the least index at which a replica must be read by the holder of id.
func (c *inodeCache) minIndex(id lockserver.LockID) uint64 {
	return max(c.ss.be.Clerk.MinIndex(id), c.superIndex.Load(), c.ss.be.Store.LastIndex(), c.ss.queue.LastIndex())
}

// load returns the inode, from the store if need be. The caller has n pinned and
// locked. KindStale if it is free, or being freed (then it stands in node.in).
func (c *inodeCache) load(ctx context.Context, n *node) (*layout.Inode, error) {
	c.ss.prefetch.KeepBrought(n)
	if in := n.in.Load(); in != nil {
		if err := c.verify(n); err != nil {
			return nil, err
		}
		return n.found(in)
	}
	in, err := c.fetchInode(ctx, n.ino, c.minIndex(n.id()))
	if err != nil {
		return nil, err
	}
	n.loaded(in)
	return n.found(in)
}

// found is in, unless that is as good as gone.
func (n *node) found(in *layout.Inode) (*layout.Inode, error) {
	if in == freedInode || in.Freeing() {
		return nil, staleInode(n.ino)
	}
	return in, nil
}

// fetchInode reads an inode at or after minIndex. KindStale if it is free.
func (c *inodeCache) fetchInode(ctx context.Context, ino, minIndex uint64) (*layout.Inode, error) {
	block, err := c.ss.reader.fetchBlock(ctx, layout.InodeAddr(ino), minIndex)
	if err != nil {
		return nil, err
	}
	in, err := layout.DecodeInode(ino, block)
	if errors.Is(err, errors.KindNotExist) {
		return nil, staleInode(ino)
	}
	c.ss.s.given.saw(ino)
	return in, err
}

// freedInode stands in node.in for an inode that this session freed: the store may not know yet.
var freedInode = new(layout.Inode)

func staleInode(ino uint64) error {
	return errors.New(errors.KindStale, "inode %d %w any more", ino, lockstate.ErrNoInode)
}

// loaded takes an inode that was read. The caller has n pinned and locked.
func (n *node) loaded(in *layout.Inode) {
	n.data.Loaded(in)
	n.in.Store(in)
	n.kept.Store(in.Size)
	n.readHints.Loaded(in)
}

// unsaved returns the inodes with changes that are not durable.
func (c *inodeCache) unsaved() map[uint64]bool {
	durable := uint64(c.ss.queue.Durable())
	c.mu.Lock()
	defer c.mu.Unlock()
	lost := map[uint64]bool{}
	for ino, n := range c.byIno {
		if n.changedGen.Load() > durable {
			lost[ino] = true
		}
	}
	return lost
}
