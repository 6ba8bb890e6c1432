package lost

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"maps"
	"slices"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// superuser is the caller of all operations.
var superuser = &fs.Caller{}

// run is one call of Run.
type run struct {
	Target
	Options
	files     []*file
	progress  Progress
	root      fs.Attr      // of the file system
	hasOpened bool         // some backup of this file system
	leftOut   map[int]bool // the backups that are of no use for any file
}

// inOrderOfUse puts the newest backup first. Those of the cluster itself come before those of its ancestors, and of
// a trial restore that has backed up later.
func inOrderOfUse(oldestFirst []Backup, cluster string) []Backup {
	var own, others []Backup
	for _, b := range slices.Backward(oldestFirst) {
		if b.Header.Cluster == cluster {
			own = append(own, b)
		} else {
			others = append(others, b)
		}
	}
	slices.SortStableFunc(own, func(a, b Backup) int { return cmp.Compare(b.Header.Snapshot.View, a.Header.Snapshot.View) })
	return append(own, others...)
}

// restoreAll goes through the backups twice, because an older backup that has a file's present version is worth more
// than a newer one that has another.
func (r *run) restoreAll(ctx context.Context, backups []Backup) error {
	root, err := r.Files.GetAttr(ctx, superuser, fs.RootIno)
	if err != nil {
		return err
	}
	r.root = root.Attr
	r.leftOut = map[int]bool{}
	r.progress = Progress{Done: len(r.files) - len(r.filesThat((*file).isOpen)), Files: len(r.files)}
	mayBeUnchanged := func(f *file) bool { return f.needsBackup() && !f.hasChanged }
	if err := r.search(ctx, backups, mayBeUnchanged, r.restoreInPlace); err != nil {
		return err
	}
	if err := r.delist(ctx); err != nil {
		return err
	}
	if err := r.search(ctx, backups, (*file).needsBackup, r.restoreBeside); err != nil {
		return err
	}
	if !r.hasOpened && slices.ContainsFunc(r.files, (*file).needsBackup) {
		return errors.New(errors.KindForeign, "the target has no readable backup of this file system; "+
			"to copy files out of another one's backup, use dfs backup extract")
	}
	for _, f := range r.filesThat((*file).isOpen) {
		if err := r.settle(ctx, f, r.conclude(ctx, f)); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) filesThat(match func(*file) bool) []*file {
	return slices.DeleteFunc(slices.Clone(r.files), func(f *file) bool { return !match(f) })
}

func (r *run) hasLoss(ino uint64) bool {
	i, found := slices.BinarySearchFunc(r.files, ino, func(f *file, ino uint64) int { return cmp.Compare(f.Ino, ino) })
	return found && !r.files[i].Outcome.IsWhole()
}

// attempt tries to restore a file from one backup. The file stays open if that backup does not help.
type attempt func(context.Context, *file, *source) error

// search opens the backups in turn, as long as some file is wanted.
func (r *run) search(ctx context.Context, backups []Backup, wanted func(*file) bool, try attempt) error {
	for _, b := range backups {
		files := r.filesThat(func(f *file) bool { return wanted(f) && !f.unusable[b.Number] })
		if len(files) == 0 || r.leftOut[b.Number] {
			continue
		}
		if err := r.searchIn(ctx, b, files, try); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) searchIn(ctx context.Context, b Backup, files []*file, try attempt) error {
	from, err := openSource(ctx, b, r.noteRead)
	// An older chain may have another key. A wrong key for the newest backup must not lead to an older version.
	hasOtherKey := errors.Is(err, errors.KindAccess) && r.hasOpened
	if isDamage(err) || hasOtherKey {
		r.leftOut[b.Number] = true
		r.Notice(fmt.Sprintf("warning: backup %d is left out: %v", b.Number, err))
		return nil
	} else if err != nil {
		return fmt.Errorf("backup %d: %w", b.Number, err)
	}
	defer from.Close()
	if b.Header.Cluster != r.ClusterID && !isSameFile(r.root, from.root) {
		r.leftOut[b.Number] = true
		return nil
	}
	r.hasOpened = true
	for _, f := range files {
		err := try(ctx, f, from)
		if flaw, isFlaw := stderrors.AsType[flawError](err); isFlaw {
			f.unusable[b.Number] = true
			f.firstFlaw = cmp.Or(f.firstFlaw, fmt.Sprintf("backup %d: %v", b.Number, flaw))
		} else if err := r.settle(ctx, f, err); err != nil {
			return err
		}
	}
	return nil
}

// settle gives a file up after an error that concerns only that file. It returns any other error.
func (r *run) settle(ctx context.Context, f *file, err error) error {
	if target, ofTarget := stderrors.AsType[targetError](err); ofTarget {
		return target.error
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil:
	case stderrors.Is(err, errRemoved):
		f.Outcome = Removed
	case errors.Is(err, errors.KindQuota), errors.Is(err, errors.KindNoSpace):
		f.giveUp(fmt.Sprintf("%v; make room or raise the quota, and repeat this command", err))
	case fsimage.IsUnreadable(err), errors.Is(err, errors.KindNotExist), errors.Is(err, errors.KindStale),
		errors.Is(err, errors.KindExist):
		f.giveUp(err.Error())
	default:
		return err
	}
	if !f.isOpen() {
		r.progress.Done++
	}
	r.Progress(r.progress)
	return nil
}

func (r *run) noteRead(bytes int) {
	r.progress.Bytes += uint64(bytes)
	r.Progress(r.progress)
}

// conclude ends a file that no backup has helped, or that needs none.
func (r *run) conclude(ctx context.Context, f *file) error {
	if _, err := r.stat(ctx, f); err != nil {
		return err
	}
	switch {
	case !f.needsBackup():
		if err := r.rewriteRemains(ctx, f); err != nil {
			return err
		}
		f.Outcome = Rewritten
	case f.firstFlaw != "":
		f.giveUp("no backup has it whole (" + f.firstFlaw + ")")
	case len(r.leftOut) > 0:
		f.giveUp("it is in none of the backups that could be used")
	default:
		f.giveUp("it is in no backup")
	}
	return nil
}

// rewriteRemains gives new slots to the readable pieces that lie in segments which cannot be healed.
func (r *run) rewriteRemains(ctx context.Context, f *file) error {
	if r.DryRun || len(f.remains) == 0 {
		return nil
	}
	var pieces []slot.Owner
	for _, s := range f.remains {
		for part := range piecesOf(s) {
			pieces = append(pieces, slot.Owner{Ino: f.Ino, Piece: part.Block / slot.PieceBlocks})
		}
	}
	if err := r.Files.MovePieces(ctx, slices.Compact(pieces), true); err != nil {
		return fmt.Errorf("it is readable, but its last copy could not be rewritten: %w", err)
	}
	return r.Files.SyncAll(ctx)
}

// delist takes the restored files off the list of zeroed files. A sparse file would stay there for its own holes.
func (r *run) delist(ctx context.Context) error {
	list := maps.Clone(r.Zeroed)
	for _, f := range r.files {
		if f.Outcome == Restored {
			delete(list, f.Ino)
		}
	}
	if r.DryRun || len(list) == len(r.Zeroed) {
		return nil
	}
	if err := r.Lock(ctx); err != nil {
		return err
	}
	err := r.Files.SaveZeroed(ctx, list)
	if errors.Is(err, errors.KindQuota) || errors.Is(err, errors.KindNoSpace) {
		r.Notice(fmt.Sprintf("warning: restored files that are sparse are still listed as zeroed: %v", err))
		return nil
	}
	return err
}
