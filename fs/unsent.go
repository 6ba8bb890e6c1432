package fs

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"time"

	"dfs/fs/layout"
	"dfs/internal/vocab/away"
)

// unsentPoll is the time between two looks for new bundles. After a forced unmount, the next mount may start before
// the old process has saved.
const unsentPoll = 10 * time.Second

func (s serverRescue) UpdateCopy() away.CopyState { return s.guard.spool.UpdateCopy() }

func (s serverRescue) TrimCopy(ctx context.Context) {
	if ss := s.cur.Load(); ss != nil {
		ss.guard.trimCopy(func() error { return ss.guard.flushChanges(ctx) })
	}
}

func (g *lossGuard) trimCopy(flush func() error) {
	if g.spool != nil {
		g.spool.TrimCopy(flush)
	}
}

// supersedeCopy keeps the provisional copy from undoing a later change of ino, whose lock the caller has. If the local
// disk has no room for a new copy, it sends the changes instead.
func (g *sessionGuard) supersedeCopy(ctx context.Context, ino uint64) {
	if g.spool != nil && !g.spool.Supersede(ino) {
		g.spool.TrimCopy(func() error { return g.flushUnrescuable(ctx) })
	}
}

// supersedeCopyBy is supersedeCopy for a committed operation. A write needs none, because a rescue overwrites nothing.
func (g *sessionGuard) supersedeCopyBy(ctx context.Context, t *tx) {
	if !g.ss.hasReached(stateLive) { // it repeats a restriction that the copy has
		return
	}
	if t.noted.access != nil || t.noted.truncates {
		for _, ti := range t.inodes {
			g.supersedeCopy(ctx, ti.n.ino)
		}
	}
	for _, name := range t.noted.names {
		if name.from != (entryAt{}) {
			g.supersedeCopy(ctx, name.n.ino)
		}
	}
}

// readSecret joins two random numbers that every store and backup of the file system has. The UUID alone would not do,
// because a plain bundle shows it, and may have survived in free blocks. A damaged root must not prevent a mount.
func (g *sessionGuard) readSecret(ctx context.Context) error {
	if g.spool == nil {
		return nil
	}
	ctx, cancel := g.ss.bound(ctx)
	defer cancel()
	var seed uint64
	err := g.ss.nodes.withInode(ctx, shared(layout.RootIno), func(_ *node, root *layout.Inode) error {
		seed = root.Dir.Seed
		return nil
	})
	g.secret = binary.LittleEndian.AppendUint64(g.ss.fileSystem[:], seed)
	if isDamage(err) {
		return nil
	}
	return err
}

func (g *sessionGuard) loadUnsent() {
	if g.spool != nil {
		g.spool.Load(hex.EncodeToString(g.ss.fileSystem[:]), g.secret)
	}
}

// restrict repeats the lost restrictions. Those of a bundle become durable at once, because a program may reverse them.
func (g *sessionGuard) restrict(ctx context.Context) error {
	if err := g.redoRestrictions(ctx); err != nil {
		return err
	}
	if g.spool == nil || len(g.rescuer.Restrictions()) > 0 {
		return nil
	}
	return g.spool.FinishRestrictions(func() error { return g.ss.flush(ctx, 0) })
}

// awaitUnsent follows a rescue. It retires the rescued bundles, and later loads new ones. It reports whether the
// session should look for files to rescue again, as it must when a write-back is refused.
func (g *sessionGuard) awaitUnsent(ctx context.Context) bool {
	spool, rescuer := g.spool, g.rescuer
	var poll <-chan time.Time
	if spool != nil {
		if spool.HasLoaded() && len(rescuer.Restrictions()) == 0 && g.ss.flush(ctx, 0) == nil && ctx.Err() == nil {
			spool.Finish()
		}
		poll = time.After(unsentPoll)
	}
	select {
	case <-ctx.Done():
		return false
	case <-rescuer.HasPages():
		return true
	case <-poll:
	}
	if !g.inContact() { // another mount may do better
		return true
	}
	g.loadUnsent()
	if len(rescuer.Restrictions()) > 0 {
		_ = g.restrict(ctx) // they stay for the next turn
		g.s.VoidKernel()
	}
	return true
}
