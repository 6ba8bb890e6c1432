package fs

import (
	"context"

	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

func entryOfName(at restoring.Name) entryAt { return entryAt{at.Dir, at.Base} }

// inodeAt returns the inode that a name in a locked directory leads to, or 0.
func (r *restorer) inodeAt(ctx context.Context, ss *session, p *pins, at restoring.Name) (uint64, error) {
	e, err := ss.find(ctx, p.of(at.Dir), at.Base)
	if errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindStale) {
		return 0, nil
	}
	return e.Ino, err
}

// IsOpen takes the lock exclusively, because a session reports its open file only when it gives the lock up.
func (r *restorer) IsOpen(ctx context.Context, ino uint64) (isOpen bool, err error) {
	err = r.s.do(ctx, func(ss *session) error {
		return ss.nodes.do1(ctx, exclusive(ino), func(n *node) error {
			isOpen = ss.be.Clerk.OpenElsewhere(n.id())
			return nil
		})
	})
	return isOpen, err
}

// loadVictim is loadSeen for a file that is to lose a name.
func (r *restorer) loadVictim(ctx context.Context, ss *session, n *node, seen restoring.Version) (*layout.Inode, error) {
	in, err := r.loadSeen(ctx, ss, n, seen)
	if err == nil && !r.replacesOpen && ss.be.Clerk.OpenElsewhere(n.id()) {
		return nil, restoring.ErrOpen
	}
	return in, err
}

func (r *restorer) Link(ctx context.Context, pl restoring.Placement) error {
	return r.s.do(ctx, func(ss *session) error {
		if err := ss.admit(ctx, admitSmall); err != nil {
			return err
		}
		var p pins
		err := ss.nodes.lock(ctx, &p, exclusive(pl.To.Dir), exclusive(pl.File.Ino), exclusive(pl.Replaces.Ino),
			exclusive(pl.From.Dir))
		if err != nil {
			return err
		}
		defer p.unlock()
		if pl, err = r.checkPlacement(ctx, ss, &p, pl); err != nil {
			return err
		}
		return r.place(ctx, ss, &p, pl)
	})
}

// checkPlacement loads the inodes, and returns the placement without the names that are gone.
func (r *restorer) checkPlacement(ctx context.Context, ss *session, p *pins,
	pl restoring.Placement,
) (_ restoring.Placement, err error) {
	dir, err := ss.nodes.load(ctx, p.of(pl.To.Dir))
	if errors.Is(err, errors.KindStale) || err == nil && dir.Nlink == 0 {
		return pl, restoring.ErrChanged
	} else if err != nil {
		return pl, err
	}
	if _, err := r.loadSeen(ctx, ss, p.of(pl.File.Ino), pl.File); err != nil {
		return pl, err
	}
	switch there, err := r.inodeAt(ctx, ss, p, pl.To); {
	case err != nil:
		return pl, err
	case there == 0:
		pl.Replaces = restoring.Version{}
	case there != pl.Replaces.Ino || there == pl.File.Ino:
		return pl, restoring.ErrChanged
	default:
		if _, err := r.loadVictim(ctx, ss, p.of(there), pl.Replaces); err != nil {
			return pl, err
		}
	}
	if pl.From.Dir != 0 {
		there, err := r.inodeAt(ctx, ss, p, pl.From)
		if err != nil {
			return pl, err
		}
		if there != pl.File.Ino {
			pl.From = restoring.Name{}
		}
	}
	return pl, nil
}

func (r *restorer) place(ctx context.Context, ss *session, p *pins, pl restoring.Placement) error {
	t := ss.newTx()
	defer t.done()
	n, d := p.of(pl.File.Ino), t.dir(ctx, p.of(pl.To.Dir))
	in := t.edit(n)
	if pl.From.Dir != 0 {
		from := t.dir(ctx, p.of(pl.From.Dir))
		if err := from.Remove(pl.From.Base); err != nil {
			return err
		}
		ss.stampChange(from.In, true)
		in.Nlink--
	}
	if err := t.addLink(ctx, n, d.In); err != nil {
		return err
	}
	put := d.Insert
	var reapsVictim bool
	if pl.Replaces.Ino != 0 {
		put = d.Replace
		reapsVictim = ss.dropLink(ctx, t, p.of(pl.Replaces.Ino), d.In, nil, false)
	}
	if err := put(pl.To.Base, n.ino, in.Mode&typeMask); err != nil {
		return err
	}
	ss.stampChange(d.In, true)
	if err := r.commit(ctx, t); err != nil {
		return err
	}
	ss.announce.placement(p, pl)
	if reapsVictim {
		ss.reaper.reapLater(pl.Replaces.Ino)
	}
	return nil
}

// addLink counts a new name in dir. An open file without a name, such as one of O_TMPFILE, stops being an orphan.
func (t *tx) addLink(ctx context.Context, n *node, dir *layout.Inode) error {
	in := t.edit(n)
	if in.Nlink >= layout.LinkMax {
		return errors.Of(errors.KindTooManyLinks)
	}
	if err := t.linkLabel(ctx, in, dir); err != nil {
		return err
	}
	if in.Flags&layout.FlagOrphan != 0 {
		in.Flags &^= layout.FlagOrphan
		t.clearOrphan(n.ino, layout.OrphanUnlinked)
	}
	in.Nlink++
	t.ss.stampChange(in, false)
	return t.dropLinkMark(ctx, n)
}

func (r *restorer) Unlink(ctx context.Context, at restoring.Name, file restoring.Version) error {
	return r.s.do(ctx, func(ss *session) error {
		if err := ss.admit(ctx, admitSmall); err != nil {
			return err
		}
		var p pins
		if err := ss.nodes.lock(ctx, &p, exclusive(at.Dir), exclusive(file.Ino)); err != nil {
			return err
		}
		defer p.unlock()
		if there, err := r.inodeAt(ctx, ss, &p, at); err != nil || there == 0 {
			return err
		} else if there != file.Ino {
			return restoring.ErrChanged
		}
		n := p.of(file.Ino)
		in, err := r.loadVictim(ctx, ss, n, file)
		if err != nil {
			return err
		}
		t := ss.newTx()
		defer t.done()
		d := t.dir(ctx, p.of(at.Dir))
		if err := d.Remove(at.Base); err != nil {
			return err
		}
		ss.stampChange(d.In, true)
		reaps := ss.dropLink(ctx, t, n, d.In, nil, false)
		if err := r.commit(ctx, t); err != nil {
			return err
		}
		ss.announce.name(feed.Delete, n.ino, in.Mode, entryOfName(at))
		if reaps {
			ss.reaper.reapLater(n.ino)
		}
		return nil
	})
}
