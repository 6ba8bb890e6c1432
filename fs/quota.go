package fs

import (
	"context"

	"dfs/fs/internal/allowance"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/quota"
	"dfs/wal"
)

var (
	errNoAllowance = errors.New(errors.KindAgain, "the session's allowance does not cover the operation")
	errCrossQuota  = errors.New(errors.KindCrossDevice, "the two directories are under different quotas: copy instead")
)

// assembleBill derives the operation's charges from its old and new inodes.
func (t *tx) assembleBill() {
	t.bill.Exempt = t.bill.Exempt || t.ss.quotas == nil
	for _, ti := range t.inodes {
		if ti.freed {
			ti.new = nil
		}
		t.bill.Add(ti.n.ino, ti.old.Charge(), ti.new.Charge())
	}
	t.bill.Assemble(&t.op)
}

// handWithinQuota is hand, which it repeats with a new allowance if needed. KindQuota.
func (t *tx) handWithinQuota(ctx context.Context, delta, taken int64) (missing int64, err error) {
	for {
		if missing, err = t.hand(delta, taken); err != errNoAllowance {
			return missing, err
		}
		if err := t.ss.cover(ctx, &t.bill); err != nil {
			return 0, err
		}
	}
}

func (ss *session) releaseAllowances() error {
	return ss.allowances.Release(ss.ctx, func(events quota.Events) error {
		t := ss.newTx()
		defer t.done()
		t.op.Sections.Append(wal.SectionQuota, events)
		_, err := t.submit(0)
		return err
	})
}

// relabel puts an inode within a tree, with a limit of its own or none. The walk later does a directory's entries.
func relabel(in *layout.Inode, within uint64, limit quota.Amount) {
	before := in.Tree()
	in.Quota.Within, in.Quota.Limit = within, limit
	if in.Tree() != before && in.Dir.Entries > 0 {
		in.Quota.Walk = in.Change + 1
	}
}

// ascend visits dir and the directories above, while visit returns true. The caller holds no inode's lock.
func (ss *session) ascend(ctx context.Context, dir uint64, visit func(*layout.Inode) bool) error {
	for steps := 0; steps < 1<<20; steps++ {
		at, more := dir, false
		err := ss.withInode(ctx, shared(at), func(_ *node, in *layout.Inode) error {
			if dir = in.Parent; !in.IsDir() {
				return errors.Of(errors.KindNotDir)
			}
			more = visit(in)
			return nil
		})
		if err != nil || !more || at == layout.RootIno {
			return err
		}
	}
	return errors.New(errors.KindCorrupt, "directory %d has no way to the root; run dfs fsck", dir)
}

// crossing says whether a rename leads from one quota to another. Different labels do not prove that during a walk.
type crossing struct{ suspected, known, crosses bool }

// findCrossing settles a suspicion, before the rename takes its locks.
func (ss *session) findCrossing(ctx context.Context, r *renaming) error {
	if !r.crossing.suspected {
		return nil
	}
	var nearest [2]uint64
	for i, dir := range [...]uint64{r.dir, r.newDir} {
		err := ss.ascend(ctx, dir, func(in *layout.Inode) bool {
			nearest[i] = in.Ino
			return in.Quota.Limit.IsZero()
		})
		if err != nil {
			return err
		}
	}
	r.crossing = crossing{known: true, crosses: nearest[0] != nearest[1]}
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
		if room, _, err := t.ss.quotaRoom(ctx, tree); err != nil || room.Counting {
			t.bill.Exempt = true
			return err
		}
	}
	return errCrossQuota
}

// fitsQuota refuses an allocation of several steps that cannot fit, before it fills the quota.
func (ss *session) fitsQuota(ctx context.Context, in *layout.Inode, blocks uint64) error {
	if in.Tree() == 0 || ss.quotas == nil || blocks <= contents.WindowBlocks {
		return nil
	}
	var bill allowance.Bill
	after := in.Charge()
	after.Use.Blocks += min(int64(blocks)-int64(contents.DataBlocks(in)), quota.LimitMax)
	bill.Add(in.Ino, in.Charge(), after)
	return ss.cover(ctx, &bill)
}

func (ss *session) cover(ctx context.Context, bill *allowance.Bill) error {
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	return ss.waited(ctx, ss.allowances.Refill(bctx, bill), "asking for room in a quota")
}

func (ss *session) quotaRoom(ctx context.Context, tree uint64) (_ quota.Room, index uint64, _ error) {
	if ss.quotas == nil {
		return quota.Room{}, 0, nil
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	room, index, err := ss.quotas.Room(bctx, tree)
	return room, index, ss.waited(ctx, err, "asking for a quota's use")
}

// StatFSAt is StatFS within the quotas around an inode. It waits for no lock.
func (s *Server) StatFSAt(ctx context.Context, _ *Caller, ino Ino) (StatFS, error) {
	out, err := s.StatFS(ctx)
	if err != nil {
		return out, err
	}
	var room quota.Room
	err = s.query(ctx, func(ss *session) error {
		tree, err := ss.treeOf(ctx, uint64(ino))
		if tree != 0 {
			growth := ss.unreported.growth(ss.be.Log.Durable(), tree)
			room, _, err = ss.quotaRoom(ctx, tree)
			room.Free = room.Free.Minus(growth).Positive()
		}
		return err
	})
	if free := uint64(room.Free.Blocks); room.Limit.Blocks > 0 {
		out.Blocks, out.Free, out.Avail = uint64(room.Limit.Blocks), free, min(out.Avail, free)
	}
	if room.Limit.Files > 0 {
		out.Files, out.FilesFree = uint64(room.Limit.Files), uint64(room.Free.Files)
	}
	return out, err
}

// treeOf reads an inode's tree without its lock. A removed inode has none.
func (ss *session) treeOf(ctx context.Context, ino uint64) (uint64, error) {
	if n := ss.nodes.peek(ino); n != nil {
		if in := n.in.Load(); in != nil {
			return in.Tree(), nil
		}
	}
	_, index, err := ss.quotaRoom(ctx, 0)
	if index == 0 {
		return 0, err
	}
	in, err := ss.loadLoose(ctx, ino, index)
	if errors.Is(err, errors.KindStale) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return in.Tree(), nil
}
