package fs

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore/damage"
	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// A lost chmod 700 would expose whatever is saved in that directory next. So the next session makes each lost change
// that narrowed access again, before it takes calls.

// noteAccess tells the journal what the tx has done to the owner, the mode or the ACLs of n, its only inode.
func (t *tx) noteAccess(ctx context.Context, n *node) error {
	if !t.ss.guard.rescues {
		return nil
	}
	unchanged := t.ss.newTx()
	defer unchanged.done()
	old, oldErr := rescue.AccessOf(n.in.Load(), unchanged.vdisk(ctx, n))
	changed, err := rescue.AccessOf(t.edit(n), t.vdisk(ctx, n))
	if err := cmp.Or(oldErr, err); err != nil && !isDamage(err) { // a damaged ACL must stay replaceable
		return err
	}
	t.noted.access = &rescue.AccessChange{Old: old, New: changed}
	return nil
}

// redoRestrictions fails only if the cluster does not answer. The next session then tries again.
func (g *sessionGuard) redoRestrictions(ctx context.Context) error {
	restrictions := g.rescuer.Restrictions()
	if len(restrictions) == 0 {
		return nil
	}
	if !g.ss.enter() {
		return errors.Of(errors.KindSessionEnded)
	}
	defer g.ss.leave()
	group, gctx := errgroup.WithContext(damage.Report(ctx))
	group.SetLimit(claimsAtOnce)
	for _, lost := range restrictions {
		group.Go(func() error {
			switch err := g.redoRestriction(gctx, lost); {
			case err == nil, errors.Is(err, errors.KindStale):
			case isDamage(err), errors.Is(err, errors.KindNoSpace), errors.Is(err, errors.KindQuota):
				g.s.log.Error("a change of permissions is lost: make it again",
					"file", rescue.Path(lost.Ino, g.lastEntry), "cause", err, "ino", lost.Ino)
			default:
				return err
			}
			return nil
		})
	}
	if err := group.Wait(); errors.Is(err, errors.KindReadOnly) {
		return nil // awaitUnsent tries again
	} else if err != nil {
		return err
	}
	g.rescuer.ForgetRestrictions(len(restrictions))
	return nil
}

func (g *sessionGuard) redoRestriction(ctx context.Context, lost rescue.Restriction) error {
	if err := g.ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	return g.ss.nodes.withInode(ctx, exclusive(lost.Ino), func(n *node, in *layout.Inode) error {
		t := g.ss.newTx()
		defer t.done()
		t.mayOverdraw = true
		now, err := rescue.AccessOf(in, t.vdisk(ctx, n))
		if err != nil {
			return err
		}
		access, isDue := lost.Redo(in, now)
		if !isDue {
			return nil
		}
		if err := t.setAccess(ctx, n, access); err != nil {
			return err
		}
		if err := t.commit(ctx); err != nil {
			return err
		}
		g.ss.announce.change(feed.Attrib, n)
		if path := rescue.Path(n.ino, g.lastEntry); access.Equals(lost.Wanted) {
			g.s.log.Info("a lost change of permissions was made again", "file", path)
		} else {
			g.s.log.Warn("only a part of a lost change of permissions was made again: check it, and repeat it",
				"file", path, "ino", n.ino)
		}
		return nil
	})
}

func (t *tx) setAccess(ctx context.Context, n *node, a rescue.Access) error {
	in, blocks := t.edit(n), t.vdisk(ctx, n)
	if in.UID != a.UID || in.GID != a.GID {
		if err := dropCapability(ctx, t, n, in); err != nil {
			return err
		}
	}
	if err := setACL(nil, t, n, in, blocks, layout.XattrACLAccess, a.ACL.Encode(), 0); err != nil {
		return err
	}
	if err := setACL(nil, t, n, in, blocks, layout.XattrACLDefault, a.DefaultACL.Encode(), 0); err != nil {
		return err
	}
	in.UID, in.GID, in.Mode = a.UID, a.GID, a.Mode
	t.ss.stampChange(in, false)
	return t.noteAccess(ctx, n)
}
