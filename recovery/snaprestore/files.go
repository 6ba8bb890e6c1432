package snaprestore

import (
	"cmp"
	"context"
	stderrors "errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const (
	batchFiles = 32 // whose inodes are read together
	workers    = 16 // hide the round trips for each file's lock and map
)

func (r *Restorer) restoreFiles(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	if r.isDryRun() && r.opt.Change != nil {
		group.SetLimit(1) // so that its list has the order of the walk
	}
	for batch := range slices.Chunk(r.plan.files, batchFiles) {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error { return r.restoreBatch(ctx, batch) })
	}
	return group.Wait()
}

func (r *Restorer) restoreBatch(ctx context.Context, batch []*file) error {
	var oldInos, nowInos []uint64
	for _, f := range batch {
		oldInos, nowInos = append(oldInos, f.ino), append(nowInos, f.ino)
		for _, n := range f.names {
			nowInos = append(nowInos, n.now)
		}
	}
	old, err := r.old.inodes(ctx, oldInos)
	if err != nil {
		return err
	}
	now, err := r.now.inodes(ctx, nowInos)
	if err != nil {
		return err
	}
	for _, f := range batch {
		job := fileJob{Restorer: r, file: f, present: now}
		if err := job.run(ctx, old); err != nil {
			return err
		}
		r.countFile()
	}
	return nil
}

func (r *Restorer) countFile() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filesDone++
	if r.opt.Progress != nil {
		r.opt.Progress(r.filesDone, len(r.plan.files))
	}
}

// fileJob restores one file with all its names.
type fileJob struct {
	*Restorer
	*file
	present inodeSet
	inode   *layout.Inode // in the old snapshot
	todo    []*name       // that are neither restored nor reported yet
}

// run returns only an error that ends the restore.
func (j *fileJob) run(ctx context.Context, old inodeSet) error {
	for _, n := range j.names {
		present, damage := j.present.get(n.now)
		switch {
		case n.now != 0 && j.opt.OnlyMissing:
			was, _ := old.get(j.ino)
			j.keep(n, was, present)
		case n.dir.live == 0:
			_ = j.failName(n, errNoParent)
		case n.isTaken && !j.opt.Delete:
			_ = j.failName(n, errOtherType)
		case damage != nil:
			_ = j.failName(n, damage)
		default:
			if refusal := j.checkJournal(ctx, n); refusal == nil {
				j.todo = append(j.todo, n)
			} else if err := j.failName(n, refusal); err != nil {
				return err
			}
		}
	}
	if len(j.todo) == 0 {
		return nil
	}
	var err error
	if j.inode, err = old.get(j.ino); err == nil && (j.inode == nil || j.inode.IsDir()) {
		err = errors.New(errors.KindCorrupt, "its name in the snapshot leads to no file")
	}
	if err == nil {
		err = j.restore(ctx)
	}
	if err == nil {
		return nil
	}
	var fatal error
	for _, n := range j.todo {
		fatal = j.failName(n, err)
	}
	return fatal
}

// keep leaves a present name alone. It reads no data, so it reports the name only if the size or the mtime differs.
func (j *fileJob) keep(n *name, old, now *layout.Inode) {
	if !looksEqual(old, now) {
		j.note(Change{Action: Keep, Path: n.path()})
	}
}

func looksEqual(old, now *layout.Inode) bool {
	return old != nil && now != nil && old.Size == now.Size && old.Mtime == now.Mtime
}

func (j *fileJob) failName(n *name, err error) error {
	j.hasFailed = true
	n.dir.differs.Store(true)
	return j.fail(n.path(), err)
}

// restore tries the chosen method, and then those that cost more.
func (j *fileJob) restore(ctx context.Context) error {
	if !j.choice.isMade {
		if err := j.choose(ctx); err != nil {
			return err
		}
	}
	if j.choice.flaw != nil && !j.mayUseFlawed() {
		return j.choice.flaw
	}
	m := j.choice.method
	reused, _ := j.present.get(j.choice.reused)
	if j.isDryRun() {
		return j.giveNames(ctx, m, restoring.VersionOf(reused))
	}
	cannotServe := func(err error) bool {
		return stderrors.Is(err, restoring.ErrInUse) || errors.Is(err, errors.KindCrossDevice)
	}
	if reused != nil {
		if err := j.restoreWith(ctx, m, restoring.VersionOf(reused)); !cannotServe(err) || j.choice.mustLink {
			return err
		}
		if flaw, err := j.flawOf(ctx, j.old, j.inode); flaw != nil || err != nil { // the present contents may be mended
			return cmp.Or(err, flaw)
		}
	}
	if j.canRevive(j.inode) {
		if err := j.restoreAsDraft(ctx, recreate); !cannotServe(err) {
			return err
		}
	}
	return j.restoreAsDraft(ctx, copyAnew)
}

func (j *fileJob) restoreWith(ctx context.Context, m method, file restoring.Version) (err error) {
	at := j.todo[0].entry()
	if j.todo[0].now != file.Ino && len(j.elsewhere) > 0 {
		at = j.elsewhere[0].entry()
	}
	switch m {
	case setAttributes:
		err = j.applyLast(ctx, file, restoring.Step{Old: j.inode, At: at})
	case restoreInPlace:
		now, _ := j.present.get(j.ino)
		err = j.restorePieces(ctx, file, now, at)
	default:
	}
	if err != nil {
		return err
	}
	return j.giveNames(ctx, m, file)
}

func (j *fileJob) restoreAsDraft(ctx context.Context, m method) error {
	target, err := j.old.target(ctx, j.inode)
	if err != nil {
		return err
	}
	source := restoring.Source{Old: j.inode, Target: target, SameNumber: m == recreate}
	draft, err := j.live.Create(ctx, j.todo[0].dir.live, source)
	if err != nil {
		return err
	}
	defer func() { _ = j.server.Release(ctx, fs.Handle(draft.Handle)) }() // only a kernel's handle reports an error
	file := restoring.Version{Ino: draft.Ino}
	if m == recreate {
		err = j.restorePieces(ctx, file, nil, restoring.Name{})
	} else {
		err = j.copyInto(ctx, draft)
	}
	if err != nil {
		return err
	}
	return j.giveNames(ctx, m, file)
}

// giveNames gives a restored inode the names that it lacks, and reports them. It moves the file's additions there.
func (j *fileJob) giveNames(ctx context.Context, m method, file restoring.Version) error {
	var movable []*name
	if isOwnInode := file.Ino == j.ino && m != recreate; isOwnInode {
		movable = slices.DeleteFunc(slices.Clone(j.elsewhere), func(n *name) bool { return !n.isAddition() || n.isGone })
	}
	change := j.changeOf(m)
	change.cost = j.costOf(m)
	for ; len(j.todo) > 0; j.todo = j.todo[1:] {
		n := j.todo[0]
		hasName := file.Ino != 0 && n.now == file.Ino && m != recreate
		if hasName && m == relink {
			continue
		}
		if !hasName {
			var from *name
			if len(movable) > 0 {
				from, movable = movable[0], movable[1:]
			}
			if err := j.link(ctx, file, n, from); stderrors.Is(err, restoring.ErrChanged) {
				_ = j.failName(n, err)
				continue
			} else if err != nil {
				return err
			}
			if from != nil {
				change.From = from.path()
			}
			j.noteVictim(n.now, n.path())
			displaced, _ := j.present.get(n.now)
			change.cost.charge = change.cost.charge.Plus(refund(displaced).charge)
		}
		change.Path = n.path()
		movesBack := change.From != ""
		change.Replaces = n.now != 0 || movesBack && m != relink
		change.OnlyAttributes = m == setAttributes && (hasName || movesBack && n.now == 0)
		if m == restoreInPlace {
			j.noteVictim(j.ino, cmp.Or(change.From, change.Path))
		}
		j.note(change)
		j.noteFlaw(n)
		change = Change{Action: Restore} // a further name costs nothing
	}
	return nil
}

// link gives a file the name to, and takes the name from, which may be nil.
func (j *fileJob) link(ctx context.Context, file restoring.Version, to, from *name) error {
	replaced, _ := j.present.get(to.now)
	placement := restoring.Placement{File: file, To: to.entry(), Replaces: restoring.VersionOf(replaced)}
	if from != nil {
		placement.From = from.entry()
	}
	if !j.isDryRun() {
		if err := j.live.Link(ctx, placement); err != nil {
			return err
		}
	}
	to.dir.isChanged.Store(true)
	if from != nil {
		from.isGone = true
		from.dir.isChanged.Store(true)
	}
	return nil
}

func (j *fileJob) changeOf(m method) Change {
	old := j.inode
	if !old.IsRegular() || m.keepsContents() {
		return Change{Action: Restore}
	}
	bytes := uint64(len(old.Inline)) + fsimage.StoredBlocks(old)*wal.BlockSize
	if m != copyAnew || old.Pooled == 0 {
		return Change{Action: Restore, Bytes: min(old.Size, bytes)}
	}
	pooledBytes := (old.Pooled - j.choice.zeros) * wal.BlockSize
	return Change{Action: Copy, Bytes: min(old.Size, bytes+pooledBytes), Reason: j.copyReason()}
}
