package fs

import (
	"context"
	"sync"
	"syscall"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/lockstate"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

// A change asks the cluster for each thing when it finds it missing. On a far link, the functions of this file ask for
// several of them in one round trip. They ignore errors, because the change asks again for what it still lacks.

const (
	// headBlocks is what the kernel reads when a program looks at a file's header.
	headBlocks = 4
	// A directory is read whole if it has at most bucketsPerChange buckets for each round trip that this may save.
	bucketsPerChange = 4
	wholeBucketsMax  = 128
)

// prefillInodes follows the start of a session. The first create cannot ask for inode numbers together with blocks,
// because a writer's commands go one at a time. Unlike blocks, unused numbers are missed by nobody.
func (ss *session) prefillInodes() {
	if !ss.s.isFar() {
		return
	}
	ss.spawn(func(ctx context.Context) {
		if ino, err := ss.newInode(ctx); err == nil {
			ss.inodes.Return(ino)
		}
	})
}

// prefillBlocks precedes a create's wait for the lock of its directory.
func (ss *session) prefillBlocks() {
	if ss.s.isFar() {
		ss.space.Blocks.Prefill()
	}
}

// prefetchForUpdate follows an open. A program that updates a file in place, such as a database, reads its header,
// takes a file lock and writes. What these steps need arrives while the read waits for the exclusive lock.
func (ss *session) prefetchForUpdate(in *layout.Inode, flags uint32) {
	isUpdate := flags&(syscall.O_ACCMODE|syscall.O_TRUNC) == syscall.O_RDWR
	if !isUpdate || !in.IsRegular() || contents.DataBlocks(in) == 0 || !ss.s.isFar() {
		return
	}
	ss.be.Clerk.ExpectFileLocks(lockstate.OpenedFile{Ino: in.Ino})
	ss.spawn(func(ctx context.Context) {
		n := ss.node(in.Ino)
		defer ss.put(n)
		ss.ifIdle(n, lockserver.Shared, func() {
			if n.in.Load() != in {
				return
			}
			ctx, cancel := progress.WithTimeout(ctx, joinPatience)
			defer cancel()
			var presence sync.WaitGroup
			presence.Go(func() { n.data.PrefetchPresence(ctx, 0) })
			n.data.Prefetch(ctx, 0, min(headBlocks, (in.Size+blockSize-1)/blockSize))
			presence.Wait()
		})
	})
}

// prefetchBuckets precedes a lookup in the locked directory n. Names are hashed, so a mount that fills a directory
// would miss one bucket after another when the lock returns, and the next revoke would wait for such a read.
func (ss *session) prefetchBuckets(ctx context.Context, n *node, d *layout.Dir, name string) {
	buckets := d.In.Dir.Buckets
	savedTrips := uint64(max(n.hints.likelyChanges(), 1) - 1)
	if !ss.s.isFar() || buckets < 2 || buckets > min(savedTrips*bucketsPerChange, wholeBucketsMax) {
		return
	}
	if block, ok := d.BlockOf(name); !ok || n.data.Cached(block) || ss.s.link.Slack() >= bringSlackMax {
		return
	}
	ctx, cancel := progress.WithTimeout(ctx, joinPatience)
	defer cancel()
	_ = n.data.PrefetchMetadata(ctx, d.BlocksAfter(0, int(buckets)))
}
