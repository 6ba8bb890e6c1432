package fs

import (
	"context"

	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
)

const (
	// walkPage is how many entries a walk lists at a time.
	walkPage = 256
	// walkFlushEntries bounds the pending labels, behind which other mounts' writes wait. The log's bound in bytes does
	// not: a label has a few bytes, but each replica must read and write a whole block for it.
	walkFlushEntries = 512
)

// QuotaDepth counts the quotas from dir up to the root, as if planned had one too.
func (s *Server) QuotaDepth(ctx context.Context, dir, planned Ino) (depth int, err error) {
	err = s.do(ctx, func(ss *session) error {
		depth = 0
		return quotaDir{ss, uint64(dir)}.ascend(ctx, func(in *layout.Inode) bool {
			if !in.Quota.Limit.IsZero() || Ino(in.Ino) == planned {
				depth++
			}
			return true
		})
	})
	return depth, err
}

// SetQuota sets a directory's limit, or removes the quota if the limit is zero. The cluster must have activated quotas.
func (s *Server) SetQuota(ctx context.Context, dir Ino, limit quota.Amount) error {
	return s.do(ctx, func(ss *session) error {
		return quotaDir{ss, uint64(dir)}.editLabel(ctx, func(in *layout.Inode) { relabel(in, in.Quota.Within, limit) })
	})
}

// quotaDir reads and changes the quota label of one directory. Its caller holds no inode's lock.
type quotaDir struct {
	ss  *session
	ino uint64
}

func (d quotaDir) label(ctx context.Context) (label quota.Label, err error) {
	err = d.ss.nodes.withInode(ctx, shared(d.ino), func(_ *node, in *layout.Inode) error {
		label = in.Quota
		return nil
	})
	return label, err
}

func (d quotaDir) editLabel(ctx context.Context, edit func(*layout.Inode)) error {
	if err := d.ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	return d.ss.nodes.withInode(ctx, exclusive(d.ino), func(n *node, in *layout.Inode) error {
		if !in.IsDir() || in.Nlink == 0 {
			return staleInode(d.ino)
		}
		t := d.ss.newTx()
		defer t.done()
		t.bill.Exempt = true
		edit(t.edit(n))
		return t.commit(ctx)
	})
}

// ascend visits the directory and those above it, while visit returns true.
func (d quotaDir) ascend(ctx context.Context, visit func(*layout.Inode) bool) error {
	const depthMax = 1 << 20
	next := d.ino
	for range depthMax {
		at, more := next, false
		err := d.ss.nodes.withInode(ctx, shared(at), func(_ *node, in *layout.Inode) error {
			if !in.IsDir() {
				return errors.Of(errors.KindNotDir)
			}
			next = in.Parent
			more = visit(in)
			return nil
		})
		if err != nil || !more || at == layout.RootIno {
			return err
		}
	}
	return errors.New(errors.KindCorrupt, "directory %d has no way to the root; run dfs fsck", next)
}

// WalkQuota passes a directory's tree on to all below, and skips what earlier walks finished.
func (s *Server) WalkQuota(ctx context.Context, dir Ino) error {
	return s.do(ctx, func(ss *session) error {
		walk := labelWalk{dir: quotaDir{ss, uint64(dir)}, top: true}
		return unlessGone(walk.run(ctx))
	})
}

func unlessGone(err error) error {
	if errors.Is(err, errors.KindStale) || errors.Is(err, errors.KindNotExist) {
		return nil
	}
	return err
}

// labelWalk passes the tree of one directory on to its entries, depth first. Entries that arrive meanwhile get their
// label from their own operation.
type labelWalk struct {
	dir    quotaDir
	top    bool   // the walk began here
	cookie uint64 // of the last entry that it has seen
	seen   int    // entries so far, in all directories
}

// run ends by clearing the directory's mark. If the directory gets another tree meanwhile, the mark changes and stays
// for the next walk.
func (w *labelWalk) run(ctx context.Context) error {
	label, err := w.dir.label(ctx)
	if err != nil || label.Walk == 0 {
		return err
	}
	for more := true; more; {
		if more, err = w.labelPage(ctx); err != nil {
			return err
		}
	}
	if ss := w.dir.ss; w.top && ss.quotas.enabled() { // the allowances so far were granted against an incomplete count
		if err := ss.flush(ctx, 0); err != nil {
			return err
		}
		if err := ss.quotas.leader.Recall(ctx, label.Tree(w.dir.ino)); err != nil {
			return err
		}
	}
	return w.dir.editLabel(ctx, func(in *layout.Inode) {
		if in.Quota.Walk == label.Walk {
			in.Quota.Walk = 0
		}
	})
}

// labelPage labels the next entries and all below them, and reports whether there were any.
func (w *labelWalk) labelPage(ctx context.Context) (more bool, err error) {
	page, _, _, err := w.dir.ss.listNames(ctx, w.dir.ino, w.cookie, walkPage)
	if err != nil {
		return false, err
	}
	for _, e := range page {
		w.cookie = e.Cookie
		if e.Name == "." || e.Name == ".." {
			continue
		}
		err := w.labelEntry(ctx, e)
		if err == nil && isDirType(e.Type) {
			below := labelWalk{dir: quotaDir{w.dir.ss, e.Ino}, seen: w.seen}
			err = below.run(ctx)
			w.seen = below.seen
		}
		if unlessGone(err) != nil {
			return false, err
		}
	}
	return len(page) > 0, nil
}

func (w *labelWalk) labelEntry(ctx context.Context, e layout.Entry) error {
	ss, dir := w.dir.ss, w.dir.ino
	w.seen++
	if w.seen%walkFlushEntries == 0 {
		if err := ss.flush(ctx, 0); err != nil {
			return err
		}
	}
	if err := ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	ino := e.Ino
	ss.prefetch.Access(dir, e, prefetch.Exclusive).Wait(ctx)
	var p pins
	if err := ss.nodes.lock(ctx, &p, shared(dir), exclusive(ino)); err != nil {
		return err
	}
	defer p.unlock()
	t := ss.newTx()
	defer t.done()
	_, err := t.commitLabel(ctx, p.of(dir), e.Name, p.of(ino))
	return err
}

// commitLabel gives n the tree of dir, if name still leads to n. It reports whether the label had to change.
func (t *tx) commitLabel(ctx context.Context, dir *node, name string, n *node) (bool, error) {
	if now, err := t.ss.find(ctx, dir, name); err != nil || now.Ino != n.ino {
		return false, err
	}
	tree := dir.in.Load().Tree()
	in, err := t.ss.nodes.load(ctx, n)
	if err != nil || in.Quota.Within == tree {
		return false, err
	}
	t.bill.Exempt = true
	relabel(t.edit(n), tree, in.Quota.Limit)
	if err := t.commit(ctx); err != nil {
		return false, err
	}
	// The label must be durable before another session changes dir, or the ledger could forget the tree meanwhile.
	// A shared lock can lapse without that flush, so a session that may be absent must not walk.
	dir.touched(t.gen)
	return true, nil
}
