package fs

import (
	"context"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
)

var (
	errNoAllowance = errors.New(errors.KindAgain, "the session's allowance does not cover the operation")
	errCrossQuota  = errors.New(errors.KindCrossDevice, "the two directories are under different quotas: copy instead")
)

// assembleBill derives the operation's charges from its old and new inodes.
func (t *tx) assembleBill() {
	t.bill.Exempt = t.bill.Exempt || !t.ss.quotas.enabled()
	for _, ti := range t.inodes {
		if ti.freed {
			ti.new = nil
		}
		t.bill.Add(ti.n.ino, ti.old.Charge(), ti.new.Charge())
	}
	t.bill.Assemble(&t.op)
}

// relabel puts an inode within a tree, with a limit of its own or none. The walk later does a directory's entries.
func relabel(in *layout.Inode, within uint64, limit quota.Amount) {
	before := in.Tree()
	in.Quota.Within, in.Quota.Limit = within, limit
	if in.Tree() != before && in.Dir.Entries > 0 {
		in.Quota.Walk = in.Change + 1
	}
}

// crossing says whether a rename leads from one quota to another. Different labels do not prove that during a walk.
type crossing struct{ suspected, known, crosses bool }

// settle finds out whether a suspected crossing is real. It runs before the rename takes its locks.
func (c *crossing) settle(ctx context.Context, ss *session, from, to uint64) error {
	if !c.suspected {
		return nil
	}
	var nearest [2]uint64
	for i, dir := range [...]uint64{from, to} {
		err := quotaDir{ss, dir}.ascend(ctx, func(in *layout.Inode) bool {
			nearest[i] = in.Ino
			return in.Quota.Limit.IsZero()
		})
		if err != nil {
			return err
		}
	}
	*c = crossing{known: true, crosses: nearest[0] != nearest[1]}
	return nil
}

// renameLabels gives the renamed inodes the labels of their new directories, so that none escapes a walk.
func (t *tx) renameLabels(r *renaming) (again bool, err error) {
	from, to := r.dn.in.Load(), r.ndn.in.Load()
	if from.Tree() == to.Tree() && from.Quota.Walk|to.Quota.Walk == 0 {
		return false, nil
	}
	if r.crossing.suspected = from.Tree() != to.Tree() && !r.crossing.known; r.crossing.suspected {
		return true, nil
	}
	t.bill.Exempt = !r.crossing.crosses
	move := func(n *node, dir *layout.Inode) error {
		in := t.edit(n)
		if r.crossing.crosses && (in.IsDir() || in.Nlink > 1) {
			return errCrossQuota
		}
		relabel(in, dir.Tree(), in.Quota.Limit)
		return nil
	}
	if err = move(r.cn, to); err == nil && r.exch {
		err = move(r.vn, from)
	}
	return false, err
}

// linkLabel refuses a second name under another quota. A file does not know its directories, so a link is allowed
// while either tree's labels are incomplete.
func (t *tx) linkLabel(ctx context.Context, in, dir *layout.Inode) error {
	trees := [...]uint64{in.Tree(), dir.Tree()}
	if in.Quota.Within = dir.Tree(); trees[0] == trees[1] || in.Nlink == 0 {
		return nil
	}
	for _, tree := range trees {
		if room, _, err := t.ss.quotas.room(ctx, tree); err != nil || room.Counting {
			t.bill.Exempt = true
			return err
		}
	}
	return errCrossQuota
}
