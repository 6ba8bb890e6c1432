package fs

import (
	"context"

	"dfs/fs/fsck"
	"dfs/internal/vocab/quota"
)

// correctLedger adds a difference, which stays right while mounts charge the same tree, or declares a quota again.
func (r *repair) correctLedger(ctx context.Context) (bool, error) {
	switch events := &r.t.bill.Events; r.Action {
	case fsck.ChargeBlocks:
		events.Charge(r.Ino, quota.Amount{Blocks: r.Links})
	case fsck.ChargeFiles:
		events.Charge(r.Ino, quota.Amount{Files: r.Links})
	default:
		in, err := r.ss.nodes.load(ctx, r.n)
		if unlessGone(err) != nil {
			return false, err
		}
		events.Redeclare(r.Ino, in.Charge().Label)
	}
	if err := r.t.commit(ctx); err != nil {
		return false, err
	}
	return true, r.ss.flush(ctx, r.t.gen) // no inode has changed, so a revoke would not wait for the record
}

// moveCharge may take the file's new quota beyond its limit.
func (r *repair) moveCharge(ctx context.Context) (bool, error) {
	moved, err := r.t.commitLabel(ctx, r.dir, r.Name, r.n)
	return moved, unlessGone(err)
}
