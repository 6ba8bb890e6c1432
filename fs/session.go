package fs

import (
	"context"
	"sync"
	"sync/atomic"

	"dfs/fs/internal/allowance"
	"dfs/fs/internal/blockcache"
	"dfs/fs/internal/direct"
	"dfs/fs/internal/mover"
	"dfs/fs/internal/prefetch"
	"dfs/fs/internal/stock"
	"dfs/fs/layout"
)

// session is what a Server keeps for one Backend. Its caches die with it. Its methods are the steps of POSIX calls,
// and their waits for the cluster. Each other mechanism is a field with a type of its own.
type session struct {
	s  *Server
	be Backend

	state          atomic.Int32 // a sessionState; written under Server.mu
	hasSavedAll    atomic.Bool  // the result of flushLapsed, which may arrive in any state from lapsed on
	hasFailedCheck atomic.Bool

	ctx    context.Context // is done from stateStopped on
	cancel context.CancelCauseFunc
	active atomic.Int64 // the operations in progress, which may hold frames of the cache
	bg     background

	fileSystem [16]byte // the superblock's UUID; format sets it

	cache  *blockcache.Cache
	nodes  inodeCache
	inodes *stock.Inodes
	orph   orphans
	wanted wanted

	reader blockReader
	space  reservation
	quotas quotaClient
	usage  usage
	mover  *mover.Mover
	queue  *direct.Queue // in front of be.Log; each generation in a node, a tx or the cache is the queue's

	reaper   reaper
	sweeper  sweeper
	prefetch *prefetch.Prefetcher
	replies  replyCache
	announce announcer
	guard    sessionGuard

	treeMu   ilock      // the local lock of lockserver.LockRename
	commitMu sync.Mutex // keeps space accounting and orphan slots in the order of the queue
}

func newSession(s *Server, be Backend) *session {
	ss := &session{s: s, be: be}
	ss.ctx, ss.cancel = context.WithCancelCause(context.Background())
	source := spaceSource{ss}
	ss.space = reservation{be: &ss.be, waits: ss, log: s.log}
	ss.space.Blocks = stock.NewBlocks(source, s.opts.ReserveBatch, ss.ctx.Done())
	ss.space.Overwrites = stock.NewOverwrites(source)
	ss.inodes = stock.NewInodes(source, s.opts.InodeBatch, s.log)
	ss.reader = blockReader{be: &ss.be, wanted: &ss.wanted, waits: ss, outageLimit: 2 * s.opts.QuorumWait}
	if s.opts.Pool != nil {
		ss.reader.pool = s.opts.Pool(be.Clerk.Session())
	}
	ss.mover = mover.New(movingFiles{ss}, moverHost{ss}, ss.reader.pool, s.log)
	ss.queue = direct.New(ss.ctx, direct.Options{
		Log: be.Log, Mover: ss.mover, Space: ss.space.Stocks, Link: s.opts.Link, Go: ss.spawn,
		CacheBytes: int64(s.opts.CacheBlocks) * blockSize, FailCheck: ss.failCheck, HasFailedCheck: ss.hasFailedCheck.Load,
	})
	ss.space.queue = ss.queue
	ss.cache = blockcache.New(s.opts.CacheBlocks, ss.queue.Durable)
	ss.nodes.init(ss)
	if s.opts.Quotas != nil {
		ss.quotas.leader = s.opts.Quotas(be.Clerk.Session())
	}
	ss.quotas.allowances = allowance.New(ss.quotas.leader, ss.queue, &ss.commitMu)
	ss.quotas.waits = ss
	ss.usage.ss = ss
	ss.orph.slots = map[layout.Orphan]orphanSlot{}
	ss.reaper.ss = ss
	ss.sweeper.ss = ss
	ss.prefetch = newPrefetcher(ss)
	ss.replies.ss = ss
	ss.announce = announcer{outbox: be.Clerk.Outbox(), handles: &s.handles}
	ss.guard.init(ss)
	return ss
}

// spawn runs f in the background with the session's context. Once the session is stopping, f is dropped.
func (ss *session) spawn(f func(ctx context.Context)) { ss.bg.start(ss.ctx, f) }

// background is a group of goroutines that can be closed to new members, so that Wait ends.
type background struct {
	sync.WaitGroup
	mu      sync.Mutex
	refused bool
}

func (b *background) start(ctx context.Context, f func(ctx context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refused {
		return
	}
	b.Go(func() { f(ctx) })
}

func (b *background) refuse() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refused = true
}
