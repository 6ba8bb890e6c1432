package fs

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/space"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// removalWait is the longest that statfs waits for the session's removals to reach the cluster.
const removalWait = 5 * time.Second

// StatFS tells sizes from the counts of the store and the pool. They include this server's own writes and removals.
func (s *Server) StatFS(ctx context.Context) (StatFS, error) {
	var out StatFS
	err := s.query(ctx, func(ss *session) error {
		bctx, cancel := ss.bound(ctx)
		defer cancel()
		cluster, err := ss.usage.clusterSpace(bctx)
		if err != nil {
			return ss.waited(ctx, err, "asking for the space")
		}
		// Reserved blocks are available, because the leader recalls them.
		df, store := cluster.DF(), cluster.Store
		out = StatFS{Blocks: df.Size, Free: df.Free, Avail: df.Available, Files: store.Capacity, FilesFree: store.Free()}
		return nil
	})
	return out, err
}

// StatFSAt is StatFS within the quotas around an inode. It waits for no lock.
func (s *Server) StatFSAt(ctx context.Context, _ *Caller, ino Ino) (StatFS, error) {
	out, err := s.StatFS(ctx)
	if err != nil {
		return out, err
	}
	var left quota.Room
	err = s.query(ctx, func(ss *session) (err error) {
		left, err = ss.usage.quotaRoom(ctx, uint64(ino))
		return err
	})
	if left.Limit.Blocks > 0 {
		out.Blocks = uint64(left.Limit.Blocks)
		out.Free = uint64(left.Free.Blocks)
		out.Avail = min(out.Avail, out.Free)
	}
	if left.Limit.Files > 0 {
		out.Files = uint64(left.Limit.Files)
		out.FilesFree = uint64(left.Free.Files)
	}
	return out, err
}

// usage gives statfs the leader's figures for the store, the pool and the quotas, with the session's own changes.
type usage struct {
	ss *session
	unreported
}

// clusterSpace returns the cluster's space with all that the session has done. It waits for removals, because only the leader
// knows what they free. Writes are simply added.
func (u *usage) clusterSpace(ctx context.Context) (space.Cluster, error) {
	ss := u.ss
	patience := removalWait
	if limit := ss.s.opts.QuorumWait; limit > 0 {
		patience = min(patience, limit/2) // the rest is for the request to the leader
	}
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ss.s.known.awaitForgotten(waiting, ss.s.handles.isOpen)
	removals, unsettled := u.removals()
	if unsettled {
		ss.reaper.awaitAll(waiting)
		removals, _ = u.removals()
		if u.removedAfter(ss.queue.Durable()) {
			_ = ss.drain(waiting, 0) // the figures are then older, or the next request fails too
		}
	}
	snapshots := ss.be.Store.Headroom().Free != blockstore.Unlimited.Free
	growth := u.growth(ss.queue.Durable(), 0)
	cluster, err := ss.mover.ClusterSpace(ctx, unsettled && snapshots)
	if err == nil {
		u.settle(removals)
	}
	return cluster.AfterWriting(uint64(growth.Blocks)), err
}

// quotaRoom returns the room in the quotas around an inode. It is zero if there are none.
func (u *usage) quotaRoom(ctx context.Context, ino uint64) (quota.Room, error) {
	tree, err := u.treeOf(ctx, ino)
	if tree == 0 {
		return quota.Room{}, err
	}
	growth := u.growth(u.ss.queue.Durable(), tree)
	left, _, err := u.ss.quotas.room(ctx, tree)
	left.Free = left.Free.Minus(growth).Positive()
	return left, err
}

// treeOf reads an inode's tree without its lock. A removed inode has none.
func (u *usage) treeOf(ctx context.Context, ino uint64) (uint64, error) {
	if n := u.ss.nodes.peek(ino); n != nil {
		if in := n.in.Load(); in != nil {
			return in.Tree(), nil
		}
	}
	_, index, err := u.ss.quotas.room(ctx, 0)
	if index == 0 {
		return 0, err
	}
	in, err := u.ss.loadLoose(ctx, ino, index)
	if errors.Is(err, errors.KindStale) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return in.Tree(), nil
}

// unreported is what a session has changed and the leader's figures may lack. It is safe for concurrent use.
type unreported struct {
	mu               sync.Mutex
	grown            []treeGrowth // in the order of the log
	removed, settled uint64       // the removals so far, and those for which a statfs has waited
	lastRemoval      wal.Gen
}

// treeGrowth is what one generation adds to one quota tree, or outside all of them.
type treeGrowth struct {
	gen  wal.Gen
	tree uint64
	quota.Amount
}

// committed notes an operation. Calls come in log order.
func (u *unreported) committed(t *tx) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, ti := range t.inodes {
		change := ti.new.Charge().Use.Minus(ti.old.Charge().Use)
		if ti.freed || change.Blocks < 0 {
			u.removed++
			u.lastRemoval = t.gen
		} else if !change.IsZero() {
			u.grow(treeGrowth{t.gen, ti.new.Tree(), change}, t.ss.queue)
		}
	}
}

func (u *unreported) grow(g treeGrowth, log wal.Log) {
	for i, old := range slices.Backward(u.grown) {
		if old.gen != g.gen {
			break
		}
		if old.tree == g.tree {
			u.grown[i].Amount = old.Plus(g.Amount)
			return
		}
	}
	for durable := log.Durable(); len(u.grown) > 0 && u.grown[0].gen <= durable; {
		u.grown = u.grown[1:]
	}
	u.grown = append(u.grown, g)
}

// growth returns what the generations after durable add to a quota tree, or to the whole cluster if tree is 0.
func (u *unreported) growth(durable wal.Gen, tree uint64) (sum quota.Amount) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, g := range u.grown {
		if g.gen > durable && (tree == 0 || g.tree == tree) {
			sum = sum.Plus(g.Amount)
		}
	}
	return sum
}

// reaping notes a removal that the reaper has begun.
func (u *unreported) reaping() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.removed++
}

func (u *unreported) removals() (count uint64, unsettled bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.removed, u.removed > u.settled
}

func (u *unreported) removedAfter(gen wal.Gen) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.lastRemoval > gen
}

func (u *unreported) settle(count uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.settled = max(u.settled, count)
}
