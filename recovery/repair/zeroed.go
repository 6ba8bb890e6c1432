package repair

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/blockstore/damage"
	"dfs/fs/fsck"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/fs/partial"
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
	return zeroed.In(damage.Report(ctx), r.image(report))
}

func (r *run) image(report *admin.FsckReport) fsimage.Image {
	return fsimage.OfStore(r.session.Store.Read, r.session.Store.Presence, report.Index)
}

// covers reports whether a file's path is top or lies below it, with or without the suffix of package partial.
// Only "/" covers a file that has no path. An empty top covers nothing.
func covers(top, p string) bool {
	top = path.Clean(top)
	return top == "/" || strings.HasPrefix(p+"/", top+"/") || partial.WholeName(p) == top
}

// withoutUnaccepted drops the repairs that would zero unreadable data outside the accepted path.
func (r *run) withoutUnaccepted(report admin.FsckReport) *admin.FsckReport {
	accepted := map[uint64]bool{}
	for _, loss := range report.Losses {
		accepted[loss.Ino] = covers(r.Accepted, loss.Path)
	}
	report.Repairs = slices.DeleteFunc(slices.Clone(report.Repairs), func(repair fsck.Repair) bool {
		return repair.ZeroesUnreadableData() && !accepted[repair.Ino] && !covers(r.Accepted, "")
	})
	return &report
}

// markPartial renames the files whose blocks have vanished. Those read as zeros, and nothing can make them unreadable.
func (r *run) markPartial(ctx context.Context, report *admin.FsckReport, inos map[uint64]bool) error {
	links, err := partial.Links(damage.Report(ctx), r.image(report), inos)
	if err != nil {
		return err
	}
	for _, names := range links {
		if r.isAccepted(names) {
			continue
		}
		if err := (partial.Renamer{Files: r.server, Log: r.Log}).Mark(ctx, names); err != nil {
			r.Log("a file with zeros in place of lost data keeps its name: " + err.Error())
		}
	}
	return nil
}

func (r *run) isAccepted(names []partial.Link) bool {
	return slices.ContainsFunc(names, func(l partial.Link) bool { return covers(r.Accepted, l.Path) })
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

// AcceptLoss takes the zeroed files at or below o.Accepted off the list, and the suffix of package partial off all
// their names. It changes no contents.
func AcceptLoss(ctx context.Context, client *admin.Client, cl *cluster.Cluster, o Options) error {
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
	links, err := partial.Links(damage.Report(ctx), r.image(report), list)
	if err != nil {
		return err
	}
	var accepted []fsck.Loss
	for _, loss := range report.Losses {
		isBelow := covers(o.Accepted, loss.Path) || r.isAccepted(links[loss.Ino])
		if loss.Kind == fsck.ZeroedData && isBelow {
			delete(list, loss.Ino)
			accepted = append(accepted, loss)
		}
	}
	if len(accepted) == 0 {
		return errors.New(errors.KindNotExist, "no file at or below %q has zeros in place of lost data "+
			"(see: dfs pool status --lost); to turn unreadable data into zeros, add --repair", o.Accepted)
	}
	if err := r.attach(ctx); err != nil {
		return err
	}
	for _, loss := range accepted { // first, so that an interrupted run can be repeated
		if err := (partial.Renamer{Files: r.server, Log: r.Log}).Unmark(ctx, links[loss.Ino]); err != nil {
			return err
		}
	}
	if err := r.server.SaveZeroed(ctx, list); err != nil {
		return fmt.Errorf("writing %s: %w", zeroed.Path, err)
	}
	for _, loss := range accepted {
		r.Log(fmt.Sprintf("inode %d (%s) keeps its zeros, and is off the list", loss.Ino, escape.Line(loss.Path)))
	}
	return nil
}
