package save

import (
	"context"
	"slices"

	"dfs/backup/repo/format"
	"dfs/backup/repo/prune"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/base/parse"
)

// resume finishes the backup of the newest note, or reports why it does not.
func (r *run) resume(ctx context.Context) error {
	names := r.inventory.Names(format.KindNote)
	if len(names) == 0 {
		return nil
	}
	note, err := r.inventory.Note(ctx, names[len(names)-1])
	if err != nil && !errors.Is(err, errors.KindCorrupt) {
		return err
	}
	if note != nil && r.base != nil && note.Header == r.base.Header && note.Base != r.newest.ID && !r.Full {
		return nil // the interruption came after the root was written
	}
	if why := r.whyNotResume(note); why != "" {
		r.Noticef("discarding an unfinished backup: %s", why)
		return nil
	}
	var silent flow.Reporter // the interrupted run has given the warnings for this snapshot
	leftOut, err := r.findLeftOut(ctx, note.Header.Snapshot.View, silent)
	if err != nil {
		return err
	}
	if !slices.Equal(leftOut.Inodes, note.LeftOut.Inodes) {
		r.Noticef("discarding an unfinished backup: it leaves out other files")
		return nil
	}
	r.Noticef("resuming the backup of snapshot %q", note.Header.Name)
	r.record(ctx, note.Header.Name)
	if err := r.complete(ctx, note); r.lostBase(note, err) {
		return nil
	} else if err != nil {
		return err
	}
	r.result.Resumed, r.Full = true, false
	r.Noticef("backup %d is complete", r.newest.Number)
	return nil
}

func (r *run) whyNotResume(n *format.Note) string {
	switch {
	case n == nil:
		return "its note is damaged"
	case !r.exists(n.Header):
		return "its snapshot is gone"
	case n.Base != 0 && (n.Base != r.newest.ID || r.whyNotBase(n.Header.Snapshot.View) != ""):
		return "the backup that it builds on cannot be used"
	case n.Base != 0 && r.Full, r.Snapshot != "" && r.Snapshot != n.Header.Name,
		n.Header.Recipients != r.repo.Recipients.Digest():
		return "it was begun with other options"
	case len(r.inventory.Lost(&n.Root)) > 0:
		return "some of its objects are missing or damaged"
	}
	return ""
}

// freeAbandoned deletes what an unfinished backup has uploaded, if this run leaves folders out instead of resuming it.
// That backup may have filled the target with those very folders.
func (r *run) freeAbandoned(ctx context.Context) {
	hasUnfinished := len(r.inventory.Names(format.KindNote)) > 0 || slices.ContainsFunc(r.snapshots, r.isSpent)
	if len(r.LeaveOut) == 0 || r.result.Resumed || !hasUnfinished {
		return
	}
	freed, err := prune.Unused(ctx, r.repo, r.lock, r.inventory)
	if err != nil {
		r.Noticef("warning: what an unfinished backup has uploaded stays until the next prune: %v", err)
	} else if freed > 0 {
		r.Noticef("freed %s that an unfinished backup had uploaded", parse.SizeText(freed))
	}
}
