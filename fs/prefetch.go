package fs

import (
	"context"
	"syscall"

	"dfs/blockstore"
	"dfs/blockstore/packed"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/lockserver"
	"dfs/wal"
)

func newPrefetcher(ss *session) *prefetch.Prefetcher {
	source, opts := prefetchSource{ss}, &ss.s.opts
	return prefetch.New(prefetch.Session{
		Nodes: source, Cluster: source, Cache: ss.cache, Durable: ss.queue.Durable, Go: ss.spawn,
		CacheInodes: opts.CacheInodes, ReadAheadBytes: opts.ReadAheadBytes, Now: opts.Now,
	})
}

// prefetchSource connects package prefetch to a session.
type prefetchSource struct{ ss *session }

func (s prefetchSource) Get(ino uint64) prefetch.Node       { return s.ss.nodes.get(ino) }
func (s prefetchSource) Put(n prefetch.Node)                { s.ss.nodes.put(n.(*node)) }
func (s prefetchSource) PeekInode(ino uint64) *layout.Inode { return s.ss.nodes.peekInode(ino) }
func (s prefetchSource) IsReading() bool                    { return s.ss.reader.waiting.Load() > 0 }
func (s prefetchSource) MinIndex(n prefetch.Node) uint64    { return s.ss.nodes.minIndex(n.LockID()) }
func (s prefetchSource) Clerk() lockserver.Clerk            { return s.ss.be.Clerk }
func (s prefetchSource) Link() progress.Link                { return s.ss.s.opts.Link }

func (s prefetchSource) IfIdle(n prefetch.Node, f func()) {
	s.ss.nodes.ifIdle(n.(*node), lockserver.Shared, f)
}

func (s prefetchSource) Load(ctx context.Context, n prefetch.Node) (*layout.Inode, error) {
	return s.ss.nodes.load(ctx, n.(*node))
}

func (s prefetchSource) Keep(n prefetch.Node, in *layout.Inode) {
	s.ss.s.given.saw(in.Ino)
	n.(*node).loaded(in)
}

func (s prefetchSource) Read(ctx context.Context, spans []blockstore.ReadSpan, index uint64) ([]blockstore.ReadResult, error) {
	return s.ss.reader.read(ctx, spans, index)
}

func (s prefetchSource) ReadPacked(ctx context.Context, spans []blockstore.ReadSpan,
	minIndex uint64) (blocks []packed.Block, index uint64, err error) {
	err = s.ss.reader.ask(ctx, "reading blocks", func(ctx context.Context) (err error) {
		blocks, index, err = s.ss.be.Store.ReadPacked(ctx, spans, minIndex)
		return err
	})
	return blocks, index, err
}

func (n *node) LockID() lockserver.LockID { return n.id() }
func (n *node) Inode() *layout.Inode      { return n.in.Load() }
func (n *node) LastGen() wal.Gen          { return wal.Gen(n.lastGen.Load()) }
func (n *node) Data() *contents.File      { return &n.data }
func (n *node) Hints() *prefetch.Hints    { return &n.readHints }

// acquire waits for n's cluster lock. If the inode will not be cached by then, the grant may bring it.
func (c *inodeCache) acquire(ctx context.Context, n *node, u use, req lockserver.Request) error {
	if n.in.Load() != nil && !n.kernel.Revoking() {
		return c.ss.be.Clerk.Acquire(ctx, req)
	}
	return c.ss.prefetch.Acquire(ctx, n, req, u.exclusive)
}

// prefillInodes follows the start of a session. The first create cannot ask for inode numbers together with blocks,
// because a writer's commands go one at a time. Unlike blocks, unused numbers are missed by nobody.
func (ss *session) prefillInodes() {
	if !ss.prefetch.Rules().PreparesChanges {
		return
	}
	ss.spawn(func(ctx context.Context) {
		if ino, err := ss.newInode(ctx); err == nil {
			ss.inodes.Return(ino)
		}
	})
}

// prefetchForUpdate follows an open. A program that updates a file in place, such as a database, reads its header,
// takes a file lock and writes. What these steps need arrives while the read waits for the exclusive lock.
func (ss *session) prefetchForUpdate(in *layout.Inode, flags uint32) {
	isUpdate := flags&(syscall.O_ACCMODE|syscall.O_TRUNC) == syscall.O_RDWR && in.IsRegular()
	if isUpdate && contents.DataBlocks(in) > 0 && ss.prefetch.Rules().PreparesChanges {
		ss.be.Clerk.ExpectFileLocks(in.Ino)
		ss.prefetch.Header(in)
	}
}
