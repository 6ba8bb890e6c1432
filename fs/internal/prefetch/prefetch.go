// Package prefetch reads what a file server's operations will probably need next.
//
// # Contract
//
// It only fills the session's caches, under the usual locks, so a wrong guess costs time and never correctness. It ignores
// the errors of its guesses, because the operation that needs a block meets them again.
//
// # Parts
//
//	readahead.go   the next bytes of a file that is read in order
//	handover.go    a file's first blocks, together with its lock or its inode
//	walks.go       the next directories of a program that walks a tree
//	groups.go      the neighbours of files that are used in any other order
//
// The last two choose batches, which fetch.go runs. All share one [Budget], and [Rules] has what the round trip changes.
package prefetch

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/packed"
	"dfs/fs/internal/blockcache"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/lockserver"
	"dfs/wal"
)

const blockSize = layout.BlockSize

// Node is a session's cached state of one inode.
type Node interface {
	LockID() lockserver.LockID // also the inode's number
	Inode() *layout.Inode      // nil unless it is cached, and so its lock is held; all zeros if it was freed
	LastGen() wal.Gen          // of the session's last change
	Data() *contents.File
	Hints() *Hints
}

// Nodes is a session's table of nodes. Load and Keep need the node locked.
type Nodes interface {
	Get(ino uint64) Node // with a reference, which Put returns
	Put(Node)
	PeekInode(ino uint64) *layout.Inode
	// IfIdle calls f with n locked shared, if that needs no message and no wait.
	IfIdle(n Node, f func())
	// Load returns n's inode, from the store if need be. Keep caches one that the caller has read.
	Load(ctx context.Context, n Node) (*layout.Inode, error)
	Keep(n Node, in *layout.Inode)
}

// Cluster is a session's way to the locks and the store.
type Cluster interface {
	ReadPacked(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64) ([]packed.Block, uint64, error)
	Read(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, error)
	IsReading() bool // the session waits for some read
	// MinIndex is the least log index at which the holder of n's lock may read.
	MinIndex(n Node) uint64
	Clerk() lockserver.Clerk
	Link() progress.Link
}

// Session is all that a Prefetcher needs of its file server.
type Session struct {
	Nodes
	Cluster
	Cache                       *blockcache.Cache
	CacheInodes, ReadAheadBytes int
	Durable                     func() wal.Gen
	Now                         func() time.Time
	Go                          func(func(context.Context)) // may drop the function when the session ends
}

// Prefetcher serves one session. It is safe for concurrent use.
type Prefetcher struct {
	Budget Budget

	ss     Session
	groups groups
	walks  walks
	// lastIndex is the log index that the latest read of inodes has demanded. A read that is sent before its locks
	// are granted demands the same index, because the grants often carry no higher one.
	lastIndex atomic.Uint64
	lastMiss  atomic.Pointer[miss]
}

// New returns the Prefetcher of a session.
func New(ss Session) *Prefetcher {
	p := &Prefetcher{ss: ss, Budget: Budget{link: ss.Link}}
	p.groups = groups{budget: &p.Budget, run: p.spawn}
	lead := min(walkLeadMax, ss.CacheInodes/8, ss.Cache.Limit()/smallFileBlocks)
	p.walks = walks{budget: &p.Budget, run: p.spawn, isReading: ss.IsReading, leadMax: lead}
	return p
}
