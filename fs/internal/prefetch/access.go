package prefetch

import (
	"context"
	"slices"
	"syscall"

	"dfs/fs/layout"
	"dfs/lockserver"
)

// entriesGuess stands for the size of a directory whose inode is not cached.
const entriesGuess = 32

// Access records that an operation needs an entry of dir. It does not block. It returns a batch that will probably bring
// the entry's inode, or nil.
func (p *Prefetcher) Access(dir uint64, e layout.Entry, need Need) *Batch {
	n := p.ss.Get(e.Ino)
	defer p.ss.Put(n)
	if hints := n.Hints(); hints.cookie.Load() != e.Cookie {
		hints.dir.Store(dir)
		hints.cookie.Store(e.Cookie)
	}
	return p.access(n, need)
}

func (p *Prefetcher) access(n Node, need Need) *Batch {
	if !p.cachesBatches() {
		return nil
	}
	hints, isReady := n.Hints(), p.isReady(n, need)
	at := place{ino: inoOf(n), dir: hints.dir.Load(), cookie: hints.cookie.Load()}
	isHeldElsewhere := !isReady && hints.isLeftOut.Swap(false)
	ofWalk := p.walks.use(at.dir, need, isHeldElsewhere)
	switch {
	case isReady && ofWalk == nil:
		p.groups.hit(hints, need)
	case isReady:
	case ofWalk.isRunning():
		return ofWalk
	case ofWalk == nil || need != Attrs: // LoadListed asks for the attributes that a walk has left out
		return p.groups.miss(at, p.ss.PeekInode(at.dir), need)
	}
	return nil
}

// cachesBatches is false for a cache that would evict a batch before its use.
func (p *Prefetcher) cachesBatches() bool { return p.ss.CacheInodes >= 2*batchInodes }

// isReady reports whether a batch would have nothing to fetch for n.
func (p *Prefetcher) isReady(n Node, need Need) bool {
	in := n.Inode()
	switch {
	case in == nil:
		return false
	case need == Exclusive:
		return p.holds(n, lockserver.Exclusive)
	}
	return p.smallBlocks(in, need) == 0 || n.Data().Cached(0)
}

// BeginListing records that a listing with attributes begins.
func (p *Prefetcher) BeginListing(dir uint64) {
	if p.cachesBatches() {
		p.walks.listing(dir, p.entriesOf(dir))
	}
}

// LoadListed loads the inodes of a prefix of a listing's entries, at index or later, and returns that prefix. The program
// may stop at any entry. So locks are requested from other mounts only when the very next entry needs one, and those that
// do not come soon are left out. The caller has nothing locked.
func (p *Prefetcher) LoadListed(ctx context.Context, dir uint64, entries []layout.Entry, index uint64) ([]layout.Entry, error) {
	children := slices.DeleteFunc(slices.Clone(entries), isDot)
	for _, e := range children {
		p.Access(dir, e, Attrs).Wait(ctx)
	}
	firstMissing := slices.IndexFunc(children, func(e layout.Entry) bool { return p.ss.PeekInode(e.Ino) == nil })
	if firstMissing < 0 {
		return entries, nil
	}
	if firstMissing > 0 {
		return entries[:slices.Index(entries, children[firstMissing])], nil
	}
	nodes := p.getAll(children)
	defer p.putAll(nodes)
	var unpin func()
	missing := unloaded(nodes)
	_, err := p.lockAndLoad(ctx, missing, index, func() { unpin = p.request(ctx, missing, lockserver.Shared) })
	unpin()
	return entries, err
}

// Listed passes the subdirectories among some entries of dir to its walk.
func (p *Prefetcher) Listed(dir uint64, entries []layout.Entry) {
	var subdirs []subdir
	for _, e := range entries {
		if e.Type == syscall.S_IFDIR && !isDot(e) {
			subdirs = append(subdirs, subdir{ino: e.Ino, cookie: e.Cookie, name: e.Name, entries: p.entriesOf(e.Ino)})
		}
	}
	p.walks.found(dir, subdirs)
}

func isDot(e layout.Entry) bool { return e.Name == "." || e.Name == ".." }

func (p *Prefetcher) entriesOf(dir uint64) int {
	if in := p.ss.PeekInode(dir); in != nil {
		return int(min(in.Dir.Entries, layout.LinkMax))
	}
	return entriesGuess
}
