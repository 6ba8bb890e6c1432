// Package extract copies files out of a backup, without a cluster.
package extract

import (
	"cmp"
	"context"
	stderrors "errors"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"dfs/backup/destname"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/vocab/leaveout"
)

// Result describes the result of Run.
type Result struct {
	Path    string          // that was created
	Files   uint64          // names of any type
	Bytes   uint64          // of file data, without holes
	LeftOut leaveout.Totals // the names that were skipped, because the backup has left their files out
}

// extraction is one call of Run.
type extraction struct {
	image   fsimage.Extents
	tree    fsimage.Image
	top     *os.Root // holds the path that is created
	rules   destname.Rules
	report  flow.Reporter
	result  Result
	linked  map[uint64]string // the first path below top of each file with several names
	zeroed  zeroed.List       // the files that lacked data before the backup
	damaged int               // paths that could not be read
	refused int               // paths that could not be written
	refusal error             // the first of these failures
	unkept  map[string]bool   // the notices about attributes so far
}

// Run copies a file or tree from a backup to the new path dest, or into dest if that is a directory. It keeps modes,
// times, holes, hard and symbolic links and extended attributes, and owners if it runs as root.
//
// It creates every file exclusively and through an os.Root, so it neither replaces a file nor follows a link that the
// backup has. A path that is damaged, or that the destination refuses, is reported and skipped. It gives an error
// once the rest is done. A name of the backup that the destination does not take is changed and reported. A file that
// the backup has left out is reported, and is an error only if it is the source itself.
func Run(ctx context.Context, im fsimage.Extents, source, dest string, report flow.Reporter) (Result, error) {
	x := &extraction{image: im, tree: fsimage.OfExtents(im), report: report,
		linked: map[uint64]string{}, unkept: map[string]bool{}}
	source = path.Clean("/" + source)
	in, err := x.resolve(ctx, source)
	if err != nil {
		return Result{}, err
	}
	x.tree.Presence = im.Presence
	if x.zeroed, err = zeroed.In(ctx, x.tree).List(); err != nil {
		report.Noticef("warning: cannot tell which files have zeros in place of lost data: %v", err)
	}
	info, err := os.Stat(dest)
	keepsName := err == nil && info.IsDir() && source != "/"
	if keepsName {
		dest = filepath.Join(dest, path.Base(source))
	}
	if err := checkAbsent(dest); err != nil {
		return Result{}, err
	}
	dest = filepath.Clean(dest)
	if x.top, err = os.OpenRoot(filepath.Dir(dest)); err != nil {
		return Result{}, err
	}
	defer func() { _ = x.top.Close() }()                 // a directory has nothing to flush
	if rules, err := destname.Probe(x.top); err == nil { // otherwise the first file reports what is wrong
		x.rules = rules
	}
	top := place{dir: x.top, path: filepath.Base(dest), original: filepath.Base(dest)}
	if keepsName {
		top.path = x.rules.Nearest(top.original)
		dest = filepath.Join(filepath.Dir(dest), top.path)
		if err := checkAbsent(dest); err != nil {
			return Result{}, err
		}
	}
	x.result.Path = dest
	err = x.create(ctx, top, in)
	if stderrors.Is(err, leaveout.Err) {
		return Result{}, errors.New(errors.KindNotExist, "%q: %w. An older backup may have it; choose one with --at",
			source, leaveout.Err)
	}
	err = cmp.Or(err, x.failures())
	if err != nil && x.result.Files > 0 {
		err = errors.New(errors.KindOf(err), "%w; %s is incomplete", err, dest)
	}
	return x.result, err
}

func checkAbsent(dest string) error {
	if _, err := os.Lstat(dest); err == nil {
		return errors.New(errors.KindExist, "%s exists and is not overwritten; give a new path", dest)
	}
	return nil
}

// resolve follows no symbolic links.
func (x *extraction) resolve(ctx context.Context, source string) (*layout.Inode, error) {
	root, err := x.tree.Root(ctx, errors.New(errors.KindCorrupt, "the backup is damaged: it has no root directory"))
	if err != nil {
		return nil, err
	}
	way, err := x.tree.Resolve(ctx, root, source)
	if errors.Is(err, errors.KindNotDir) {
		err = errors.New(errors.KindNotDir, "the backup has no %s: %w", source, err)
	} else if errors.Is(err, errors.KindNotExist) {
		err = errors.New(errors.KindNotExist, "the backup has no %s; give a path from the root of the file system", source)
	}
	return way.Last().Inode, err
}

// place is a name to create.
type place struct {
	dir      *os.Root
	path     string // relative to extraction.top; its last element is the name in dir
	original string // path, with the names that the backup has
}

func (p place) name() string { return filepath.Base(p.path) }

func (x *extraction) create(ctx context.Context, p place, in *layout.Inode) error {
	err := x.createInode(ctx, p, in)
	if _, isZeroed := x.zeroed[in.Ino]; isZeroed && err == nil {
		x.report.Noticef("warning: %q has zeros in place of lost data; an older backup may have it whole", p.original)
	}
	if err == nil && p.name() != path.Base(p.original) {
		x.report.Noticef("%q is saved as %q, because the destination does not take its name", p.original, p.name())
	}
	return err
}

func (x *extraction) createInode(ctx context.Context, p place, in *layout.Inode) (err error) {
	if first, ok := x.linked[in.Ino]; ok {
		if err := x.top.Link(first, p.path); err == nil {
			x.result.Files++
			return nil
		}
		x.noteUnkept("some hard links could not be made, and are copies")
	}
	switch {
	case in.IsDir():
		err = x.createDir(ctx, p, in)
	case in.IsRegular():
		err = x.createFile(ctx, p, in)
	default:
		err = x.createSpecial(ctx, p, in)
	}
	if err == nil && !in.IsDir() && in.Nlink > 1 {
		x.linked[in.Ino] = p.path
	}
	return err
}

// createDir sets the attributes last, so that the directory stays private and writable while it is filled.
func (x *extraction) createDir(ctx context.Context, p place, in *layout.Inode) error {
	if err := p.dir.Mkdir(p.name(), 0o700); err != nil {
		return err
	}
	x.result.Files++
	x.removeInheritedACLs(p)
	dir, err := p.dir.OpenRoot(p.name())
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	list := x.tree.List(ctx, in)
	names := x.rules.Assign(list.Readable) // the second listing reports the damage
	err = list.ByInode(func(e layout.Entry) error {
		at := place{dir: dir, path: p.path + "/" + names.OfCopy(e.Name), original: p.original + "/" + e.Name}
		child, err := x.tree.Child(ctx, in, e)
		if err == nil {
			err = x.create(ctx, at, child)
		}
		if stderrors.Is(err, leaveout.Err) {
			x.noteLeftOut(at, child)
			return nil
		}
		return x.skipFailed(at, err)
	})
	if err := x.skipFailed(p, err); err != nil {
		return err
	}
	self, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer self.Close()
	return x.setAttributes(ctx, p, self, in)
}

// skipFailed reports a failure that concerns only p. It returns any other error, such as a wrong key.
func (x *extraction) skipFailed(p place, err error) error {
	errno, fromSystem := stderrors.AsType[syscall.Errno](err)
	_, fromBackup := stderrors.AsType[*errors.Error](err)
	switch {
	case errors.Is(err, errors.KindCorrupt), fromSystem && fromBackup:
		x.noteDamaged(p, err)
	case fromSystem:
		x.refused++
		x.refusal = cmp.Or(x.refusal, err)
		x.report.Noticef("%q is left out: the destination refuses it (%v)", p.original, errno)
	default:
		return err
	}
	return nil
}

func (x *extraction) noteLeftOut(p place, in *layout.Inode) {
	x.result.LeftOut.Files++
	x.result.LeftOut.Bytes += fsimage.DataBlocks(in) * layout.BlockSize
	x.report.Noticef("%q is not extracted, because the backup has left it out", p.original)
}

func (x *extraction) noteDamaged(p place, err error) {
	x.damaged++
	x.report.Noticef("%q: %v", p.original, err)
}

// failures sums up the paths that were reported.
func (x *extraction) failures() error {
	const (
		damaged = "the backup is damaged in %d of its paths"
		refused = "the destination refused %d of the paths; extract these to another file system"
	)
	switch {
	case x.damaged > 0 && x.refused > 0:
		return errors.New(errors.KindCorrupt, damaged+", and "+refused, x.damaged, x.refused)
	case x.damaged > 0:
		return errors.New(errors.KindCorrupt, damaged, x.damaged)
	case x.refused > 0:
		return errors.New(errors.KindOf(x.refusal), refused, x.refused)
	}
	return nil
}

func (x *extraction) noteUnkept(text string) {
	if !x.unkept[text] {
		x.unkept[text] = true
		x.report.Noticef("%s", text)
	}
}
