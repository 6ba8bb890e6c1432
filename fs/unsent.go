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
		_ = g.redoRestrictions(ctx) // they stay for the next turn
		g.s.VoidKernel()
	}
	return true
}
