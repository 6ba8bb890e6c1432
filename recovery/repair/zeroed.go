package repair

import (
	"context"
	"fmt"
	"path"
	"strings"

	"dfs/admin"
	"dfs/blockstore/damage"
	"dfs/fs/fsck"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/net/cluster"
	"dfs/wal"
)

// zeroedBy returns the blocks of a file that a repair may turn into holes.
func zeroedBy(r fsck.Repair) []wal.Span {
	switch r.Action {
	case fsck.PunchLost, fsck.ForgetSlot:
		return zeroed.AppendPiece(nil, r.Slot.Owner, r.Slot.Mask)
	case fsck.ClearPointers, fsck.AcceptHoles: // they take whatever they find damaged
		return []wal.Span{{VDisk: r.Ino, Count: layout.DataBlocksMax}}
	}
	return nil
}

// blocksToZero returns, by inode, what this round and the later ones will zero. The repairs cover only this round.
func blocksToZero(report *admin.FsckReport) map[uint64][]wal.Span {
	blocks := map[uint64][]wal.Span{}
	for _, loss := range report.Losses {
		if len(loss.Blocks) > 0 && loss.Kind != fsck.LastShards {
			blocks[loss.Ino] = append(blocks[loss.Ino], loss.Blocks...)
		}
	}
	for _, repair := range report.Repairs {
		if runs := zeroedBy(repair); len(runs) > 0 {
			blocks[repair.Ino] = append(blocks[repair.Ino], runs...)
		}
	}
	return blocks
}

// loadZeroed reads the list. It has not changed since the check, because the run has the maintenance lock.
func (r *run) loadZeroed(ctx context.Context, report *admin.FsckReport) (zeroed.List, error) {
	return r.view(ctx, report).List()
}

func (r *run) view(ctx context.Context, report *admin.FsckReport) zeroed.View {
	image := fsimage.OfStore(r.session.Store.Read, r.session.Store.Presence, report.Index)
	return zeroed.In(damage.Report(ctx), image)
}

// listBeforeZeroing returns once all files with lost data are durably on the list.
func (r *run) listBeforeZeroing(ctx context.Context, report *admin.FsckReport) (err error) {
	if r.zeroed == nil {
		if r.zeroed, err = r.loadZeroed(ctx, report); err != nil {
			return err
		}
	}
	view, hasGrown := r.view(ctx, report), false
	for ino, blocks := range blocksToZero(report) {
		if r.zeroed.Covers(ino, blocks) {
			continue
		}
		in, err := view.Inode(ino)
		if fsimage.IsUnreadable(err) { // a repair may yet bring it back
			in = &layout.Inode{Ino: ino}
		} else if err != nil {
			return err
		}
		if in != nil {
			r.zeroed.Add(in, blocks)
			hasGrown = true
		}
	}
	if !hasGrown {
		return nil
	}
	if err := r.server.SaveZeroed(ctx, r.zeroed); err != nil {
		return fmt.Errorf("writing %s: %w", zeroed.Path, err)
	}
	for _, loss := range report.Losses {
		if loss.Kind == fsck.LostData || loss.Kind == fsck.BadMap {
			r.Log(loss.String())
		}
	}
	return nil
}

// AcceptLoss takes the zeroed files at or below a path off the list, and changes none of them.
func AcceptLoss(ctx context.Context, client *admin.Client, cl *cluster.Cluster, top string, o Options) error {
	top = path.Clean(top)
	r, closeRun, err := open(ctx, client, cl, o)
	if err != nil {
		return err
	}
	defer closeRun()
	report, err := client.Fsck(ctx, o.Node, o.Progress)
	if err != nil {
		return err
	}
	list, err := r.loadZeroed(ctx, report)
	if err != nil {
		return err
	}
	var accepted []fsck.Loss
	for _, loss := range report.Losses {
		isBelow := top == "/" || strings.HasPrefix(loss.Path+"/", top+"/")
		if loss.Kind == fsck.ZeroedData && isBelow {
			delete(list, loss.Ino)
			accepted = append(accepted, loss)
		}
	}
	if len(accepted) == 0 {
		return errors.New(errors.KindNotExist, "no file at or below %q has zeros in place of lost data (see: dfs pool status --lost)", top)
	}
	if err := r.attach(ctx); err != nil {
		return err
	}
	if err := r.server.SaveZeroed(ctx, list); err != nil {
		return fmt.Errorf("writing %s: %w", zeroed.Path, err)
	}
	for _, loss := range accepted {
		r.Log(fmt.Sprintf("inode %d (%s) keeps its zeros, and is off the list", loss.Ino, escape.Line(loss.Path)))
	}
	return nil
}
