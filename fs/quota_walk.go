package fs

import (
	"context"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/quota"
)

// walkPage is how many entries a walk lists at a time.
const walkPage = 256

// QuotaDepth is for dfs's own use. It counts the quotas from dir up to the root, as if planned had one too.
func (s *Server) QuotaDepth(ctx context.Context, dir, planned Ino) (depth int, err error) {
	err = s.do(ctx, func(ss *session) error {
		depth = 0
		return ss.ascend(ctx, uint64(dir), func(in *layout.Inode) bool {
			if !in.Quota.Limit.IsZero() || Ino(in.Ino) == planned {
				depth++
			}
			return true
		})
	})
	return depth, err
}

// SetQuota is for dfs's own use. It sets a directory's limit, or removes the quota if the limit is zero. The cluster
// must have activated quotas.
func (s *Server) SetQuota(ctx context.Context, dir Ino, limit quota.Amount) error {
	return s.do(ctx, func(ss *session) error {
		return ss.editLabel(ctx, uint64(dir), func(in *layout.Inode) { relabel(in, in.Quota.Within, limit) })
	})
}

func (ss *session) editLabel(ctx context.Context, dir uint64, edit func(*layout.Inode)) error {
	if err := ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	return ss.withInode(ctx, exclusive(dir), func(n *node, in *layout.Inode) error {
		if !in.IsDir() || in.Nlink == 0 {
			return staleInode(dir)
		}
		t := ss.newTx()
		defer t.done()
		t.bill.Exempt = true
		edit(t.edit(n))
		return t.commit(ctx)
	})
}

// WalkQuota is for dfs's own use. It passes a directory's tree on to all below, and skips what earlier walks finished.
func (s *Server) WalkQuota(ctx context.Context, dir Ino) error {
	return s.do(ctx, func(ss *session) error { return unlessGone(ss.walk(ctx, uint64(dir), true)) })
}

func unlessGone(err error) error {
	if errors.Is(err, errors.KindStale) || errors.Is(err, errors.KindNotExist) {
		return nil
	}
	return err
}

// walk labels the entries of dir, depth first. Entries that arrive meanwhile get their label from their own operation.
// If dir itself gets another tree meanwhile, its mark changes and stays for the next walk.
func (ss *session) walk(ctx context.Context, dir uint64, top bool) error {
	var label quota.Label
	err := ss.withInode(ctx, shared(dir), func(_ *node, in *layout.Inode) error {
		label = in.Quota
		return nil
	})
	if err != nil || label.Walk == 0 {
		return err
	}
	for cookie, more := uint64(0), true; more; {
		page, _, _, err := ss.listNames(ctx, dir, cookie, walkPage)
		if err != nil {
			return err
		}
		for _, e := range page {
			if cookie = e.Cookie; e.Name == "." || e.Name == ".." {
				continue
			}
			if err = ss.labelEntry(ctx, dir, e); err == nil && isDirType(e.Type) {
				err = ss.walk(ctx, uint64(e.Ino), false)
			}
			if unlessGone(err) != nil {
				return err
			}
		}
		more = len(page) > 0
	}
	if top && ss.quotas != nil { // the allowances so far were granted against an incomplete count
		if err := ss.flush(ctx, 0); err != nil {
			return err
		}
		if err := ss.quotas.Recall(ctx, label.Tree(dir)); err != nil {
			return err
		}
	}
	return ss.editLabel(ctx, dir, func(in *layout.Inode) {
		if in.Quota.Walk == label.Walk {
			in.Quota.Walk = 0
		}
	})
}

func (ss *session) labelEntry(ctx context.Context, dir uint64, e DirEntry) error {
	if err := ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	ino := uint64(e.Ino)
	ss.siblings.beforeChange(ctx, dir, layout.Entry{Name: e.Name, Ino: ino, Type: e.Type, Cookie: e.Cookie})
	var p pins
	if err := ss.lock(ctx, &p, shared(dir), exclusive(ino)); err != nil {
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
	in, err := t.ss.load(ctx, n)
	if err != nil || in.Quota.Within == tree {
		return false, err
	}
	t.bill.Exempt = true
	relabel(t.edit(n), tree, in.Quota.Limit)
	return true, t.commit(ctx)
}
