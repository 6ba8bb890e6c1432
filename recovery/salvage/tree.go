package salvage

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/recovery/salvage/source"
	"dfs/wal"
)

// treeWalk is the walk of a run with a store.
type treeWalk struct {
	*copier
	view      *source.View
	nextInode uint64
	root      *layout.Inode // nil if it is damaged
	rootErr   error
	only      fsimage.Way // from below the root to Options.Path

	emit       func(step) error
	links      map[uint64]*file // the first name of each file that has several
	seen       inodeSet
	lacksNames bool
}

// resolve follows no symbolic links.
func (w *treeWalk) resolve(ctx context.Context, target string) error {
	target = path.Clean("/" + target)
	w.root, w.rootErr = w.view.Root(ctx, errors.New(errors.KindCorrupt, "the store has no root directory"))
	if target == "/" {
		return nil
	}
	way, err := w.view.Resolve(ctx, w.root, target)
	switch err := cmp.Or(w.rootErr, err); {
	case errors.Is(err, errors.KindNotDir):
		return errors.New(errors.KindNotDir, "there is no %s: %w", target, err)
	case errors.Is(err, errors.KindNotExist), errors.Is(err, errors.KindNameTooLong):
		return errors.New(errors.KindNotExist, "there is no %s; give a path from the root of the file system", target)
	case err != nil:
		return errors.New(errors.KindOf(err), "the way to %s is damaged: %w; without --path, salvage also finds the "+
			"files that have lost their names", target, err)
	}
	w.only = way[1:]
	return nil
}

func (w *treeWalk) run(ctx context.Context, emit func(step) error) (err error) {
	w.emit, w.seen = emit, inodeSet{}
	if top := (place{w.dest.top, treeName}); w.root == nil {
		err = w.skipName(top, layout.RootIno, w.rootErr)
	} else {
		err = w.copyDir(ctx, top, w.root, w.only)
	}
	if err != nil || !w.lacksNames || w.only != nil {
		return err
	}
	return w.copyNameless(ctx)
}

// skipName is skip for a name that leads to no readable inode.
func (w *treeWalk) skipName(at place, ino uint64, err error) error {
	w.lacksNames = true
	return w.skip(at, ino, err)
}

// copyDir copies all names, or only those on one way down.
func (w *treeWalk) copyDir(ctx context.Context, at place, in *layout.Inode, only fsimage.Way) error {
	w.seen.add(in.Ino)
	dir, err := w.dest.enter(at)
	if err != nil {
		return w.skipName(at, in.Ino, err)
	}
	ignoreDamage := func(string) {} // copyEntries reports the damage
	dir.names = w.dest.rules.Assign(w.view.ListPastDamage(ctx, in, ignoreDamage).Readable)
	if len(only) > 0 {
		err = w.copyEntry(ctx, dir, in, only[0].Entry, only[1:])
	} else {
		err = w.copyEntries(ctx, at, dir, in)
	}
	if err != nil {
		return err
	}
	attributes, loss := w.readableAttributes(ctx, in)
	return w.emit(step{endsDir: true, afterSync: func(ctx context.Context) error {
		w.tally.update(func(r *Report) { r.Directories++ })
		w.tally.noteRename(at, at.name)
		if loss.State != "" {
			loss.Path, loss.Inode = at.shown(), in.Ino
			w.tally.lose(loss)
		}
		if w.dest.dryRun {
			return nil
		}
		defer w.dest.leave(dir)
		return w.single.FinishDir(ctx, at.dir.root, at.name, dir.self, attributes)
	}})
}

// copyEntries lists a directory as fsck does, which goes on behind damage.
func (w *treeWalk) copyEntries(ctx context.Context, at place, dir *directory, in *layout.Inode) error {
	var found uint64
	var problem string // the first
	note := func(text string) { problem = cmp.Or(problem, withoutAdvice(text)) }
	err := w.view.ListPastDamage(ctx, in, note).ByInode(func(e layout.Entry) error {
		found++
		return w.copyEntry(ctx, dir, in, e, nil)
	})
	if err == nil && problem != "" {
		w.lacksNames = true
		w.tally.lose(Loss{Path: at.shown(), Inode: in.Ino, State: Partial,
			Reason: fmt.Sprintf("the directory is damaged, and has %d of its %d names: %s", found, in.Dir.Entries, problem)})
	}
	return err
}

func (w *treeWalk) copyEntry(ctx context.Context, dir *directory, parent *layout.Inode, e layout.Entry,
	only fsimage.Way,
) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	at := place{dir, dir.names.OfCopy(e.Name)}
	in, err := w.view.Child(ctx, parent, e) // it refuses a name such as ../x
	switch {
	case err != nil:
		return w.skipName(at, e.Ino, err)
	case in.IsDir() && w.seen.has(e.Ino):
		return w.skip(at, e.Ino, errors.New(errors.KindCorrupt, "it is a second name of a directory"))
	case in.IsDir():
		return w.copyDir(ctx, at, in, only)
	}
	isTaken := func(name string) bool {
		_, err := w.view.Dir(ctx, parent).Lookup(name)
		return err == nil || dir.names.Has(name)
	}
	return w.copyFile(ctx, at, in, isTaken)
}

func (w *treeWalk) copyFile(ctx context.Context, at place, in *layout.Inode, isTaken func(string) bool) error {
	w.seen.add(in.Ino)
	f := &file{copier: w.copier, at: at, isTaken: isTaken}
	f.inode, f.loss = w.readableAttributes(ctx, in)
	if in.IsRegular() && !fsimage.IsInline(in) {
		f.pieces = func() iter.Seq[source.Piece] { return w.piecesOf(ctx, f, in) }
	}
	if first := w.links[in.Ino]; first != nil {
		return w.emit(step{afterSync: func(ctx context.Context) error { return f.linkTo(ctx, first) }})
	}
	if in.Nlink > 1 {
		w.links[in.Ino] = f
	}
	return w.emit(f.step())
}

func (w *treeWalk) piecesOf(ctx context.Context, f *file, in *layout.Inode) iter.Seq[source.Piece] {
	return func(yield func(source.Piece) bool) {
		contents := w.view.Contents(ctx, in, w.slots)
		for p := range contents.Pieces() {
			if !yield(p) {
				return
			}
		}
		if blocks := contents.Unplaced(); blocks > 0 {
			f.loss.LostBytes = min(in.Size, f.loss.LostBytes+blocks*wal.BlockSize)
			f.loss.addReason("the store has fewer of its blocks than its inode says")
		}
	}
}

// readableAttributes returns the inode without its damaged extended attributes. The Loss is zero if there are none.
func (w *treeWalk) readableAttributes(ctx context.Context, in *layout.Inode) (*layout.Inode, Loss) {
	if !in.HasXattrs() {
		return in, Loss{}
	}
	rest, blocks := *in, w.view.Blocks(ctx, in)
	var lost []string
	for x, err := range w.view.Xattrs(ctx, in) {
		if err != nil || strings.ContainsRune(x.Name, 0) {
			lost = append(lost, x.Name)
			_ = rest.XattrRemove(blocks, x.Name) // it has that name
		}
	}
	if lost == nil {
		return in, Loss{}
	}
	if slices.Contains(lost, layout.XattrACLAccess) { // the group's bits are the ACL's mask, which may admit too many
		rest.Mode &^= 0o077
	}
	return &rest, Loss{State: Uncertain, Reason: fmt.Sprintf("its extended attributes %q are damaged, and left out", lost)}
}
