// Package copytree copies files and directory trees as cp(1) does, between this machine and a cluster or within either.
//
// Holes stay holes. A file is never copied onto itself, nor a directory into itself, even when one side is a mount of
// the other. When one file of several fails, the failure is reported and the rest is copied. Only an interrupt or an
// unreachable cluster ends a copy early.
//
// The small files of a tree are copied concurrently (pipeline.go). Messages still come in the order of the walk.
package copytree

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// Options are the flags of cp.
type Options struct {
	Recursive bool // copy directories; copy symlinks and special files as what they are
	Preserve  bool // keep mode, ACLs, times and, where permitted, the owner
	Archive   bool // Recursive and Preserve, and keep hard links and extended attributes
	Update    bool // keep a target that is not older than its source, unless it is an unfinished copy
	// NoTargetDirectory makes the target name the copy of the only source, even if the target is a directory.
	NoTargetDirectory bool
	// StopAtError ends the copy with the error of the first file that fails.
	StopAtError bool
	// Messages receives one line for each file that is skipped, and progress bars if it is a terminal.
	Messages io.Writer
}

// Path names a file on one side of a copy.
type Path struct {
	FS   FS
	Name string
}

// child does not clean the name: after a symlink, ".." is not the parent that the text suggests.
func (p Path) child(name string) Path { return Path{p.FS, strings.TrimRight(p.Name, "/") + "/" + name} }

func (p Path) resolved() Path              { return Path{p.FS.withDir(p.Name), p.Name} }
func (p Path) String() string              { return p.Name }
func (p Path) stat() (os.FileInfo, error)  { return p.FS.Stat(p.Name) }
func (p Path) lstat() (os.FileInfo, error) { return p.FS.Lstat(p.Name) }

func statOf(info os.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// copier is the state of one call of Copy.
type copier struct {
	Options
	ctx        context.Context
	buf        []byte
	targets    map[string]bool          // where the sources so far went
	firstCopy  map[fileID]Path          // of each file that has several hard links
	ticks      map[device]time.Duration // the resolution of times, where it was measured
	skipped    int
	denied     bool // a file was skipped for lack of permission
	missing    bool // a file was skipped because a path does not exist
	pipeline   pipeline
	expectsNew bool // the target is known to be absent
}

// Copy copies each source into target if that is a directory. Otherwise the only source gets the name target.
// The error matches os.ErrPermission or os.ErrNotExist if a file was skipped for that reason.
func Copy(ctx context.Context, sources []Path, target Path, opt Options) error {
	opt.Recursive, opt.Preserve = opt.Recursive || opt.Archive, opt.Preserve || opt.Archive
	c := &copier{Options: opt, ctx: ctx, buf: make([]byte, 1<<20), targets: map[string]bool{}, firstCopy: map[fileID]Path{},
		ticks: map[device]time.Duration{}}
	defer c.pipeline.workers.Wait()
	info, err := target.stat()
	into := err == nil && info.IsDir() && !opt.NoTargetDirectory
	if len(sources) > 1 && !into {
		if err != nil && !errors.Is(err, errors.KindNotExist) {
			return err
		}
		return fmt.Errorf("%s is not a directory; with several sources the last argument must be one that exists", target)
	}
	var names []string
	for _, from := range sources {
		to := target
		if into {
			to = target.child(nameInTarget(from))
		}
		err := c.copySource(from, to)
		if len(sources) > 1 {
			err = c.skipOrStop(from, err)
		}
		if err != nil {
			return err
		}
		names = append(names, from.Name)
	}
	if c.skipped > 0 {
		return &incompleteError{c.skipped, names, c.denied, c.missing}
	}
	return nil
}

func nameInTarget(source Path) string {
	if name := filepath.Base(source.Name); name != ".." && name != "/" {
		return name
	}
	return "." // ".." would lead out of the target
}

// incompleteError is the result of a copy that skipped files.
type incompleteError struct {
	skipped int
	sources []string
	denied  bool
	missing bool
}

func (e *incompleteError) Error() string {
	what := e.sources[0]
	if len(e.sources) > 1 {
		what = fmt.Sprintf("the %d sources", len(e.sources))
	}
	return fmt.Sprintf("%d files or directories of %s were not copied (see above)", e.skipped, what)
}

func (e *incompleteError) Is(target error) bool {
	return e.denied && target == os.ErrPermission || e.missing && target == os.ErrNotExist
}

// skipOrStop takes the result of copying from. It returns an error only if all further files would fail too.
func (c *copier) skipOrStop(from Path, err error) error {
	switch {
	case c.ctx.Err() != nil:
		return errors.New(errors.KindInterrupted, "interrupted while copying %s", from)
	case err == nil || c.StopAtError || isUnreachable(err):
		return err
	}
	c.skipped++
	c.denied = c.denied || isDenied(err)
	c.missing = c.missing || errors.Is(err, errors.KindNotExist)
	_, err = fmt.Fprintf(c.Messages, "dfs: %s\n", escape.Line(err.Error()))
	return err
}

func isUnreachable(err error) bool {
	return errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout)
}

func isDenied(err error) bool {
	return errors.Is(err, errors.KindAccess) || errors.Is(err, errors.KindPermission)
}

// copySource copies one of the sources that the user named.
func (c *copier) copySource(from, to Path) error {
	stat := from.stat
	if c.Recursive {
		stat = from.lstat
	}
	info, err := stat()
	switch {
	case err != nil:
		return err
	case info.IsDir() && !c.Recursive:
		return fmt.Errorf("%s is a directory; copy it with -r", from)
	case info.IsDir():
		err = checkOutside(from, to, info)
	case c.targets[to.Name]:
		err = fmt.Errorf("%s is not copied: it would replace %s, the copy of an earlier source", from, to)
	}
	if err == nil {
		err = c.copy(from, to, info)
	}
	c.targets[to.Name] = c.targets[to.Name] || err == nil
	return err
}

func (c *copier) copy(from, to Path, info os.FileInfo) (err error) {
	if info.IsDir() {
		return c.copyDir(from, to, info)
	}
	if c.Update && !c.expectsNew {
		if done, err := c.updateExisting(from, to, info); done || err != nil {
			return err
		}
	}
	if first, ok := c.firstCopy[idOf(from, info)]; ok {
		return link(from, first, to, info)
	}
	switch {
	case info.Mode().IsRegular():
		err = c.copyFile(from, to, info)
	case c.Recursive:
		err = c.copySpecial(from, to, info)
	default:
		err = fmt.Errorf("%s is not a regular file; copy it as what it is with -r", from)
	}
	if err != nil || !c.Preserve {
		return err
	}
	c.noteCopy(from, to, info)
	return c.preserve(from, to, info)
}

// noteCopy makes the source's further names hard links of to.
func (c *copier) noteCopy(from, to Path, info os.FileInfo) {
	if c.Archive && statOf(info).Nlink > 1 {
		c.firstCopy[idOf(from, info)] = to
	}
}

// creationMode is the mode of a new file before the umask. A file whose owner and ACL are yet to be set is private.
func (c *copier) creationMode(info os.FileInfo) os.FileMode {
	if c.Preserve {
		return 0o600
	}
	return info.Mode().Perm()
}

func (c *copier) copyDir(from, to Path, info os.FileInfo) error {
	finish, err := c.startDir(from, to, info, false)
	if err := cmp.Or(c.finishSteps(0), err); err != nil {
		return err
	}
	return finish()
}

// startDir makes the directory and starts the copies of its entries. It keeps a new directory writable. finish sets
// the final mode, and must run after those copies have ended.
func (c *copier) startDir(from, to Path, info os.FileInfo, inNewDir bool) (finish func() error, err error) {
	isNew, err := ensureDir(from, to, c.creationMode(info)|info.Mode()&os.ModeSticky|0o700, inNewDir)
	if err != nil {
		return nil, err
	}
	entries, readErr := from.FS.ReadDir(from.Name)
	source, target := from.resolved(), to.resolved()
	for _, e := range entries {
		child := source.child(e.Name())
		if err := c.reportInOrder(child, c.startEntry(child, target.child(e.Name()), isNew)); err != nil {
			return nil, err
		}
	}
	return func() error {
		switch added := 0o700 &^ info.Mode(); {
		case c.Preserve:
			return cmp.Or(readErr, c.preserve(from, to, info))
		case isNew && added != 0:
			return cmp.Or(readErr, clearMode(to, added))
		}
		return readErr
	}, nil
}

// ensureDir makes the directory to, unless it exists.
func ensureDir(from, to Path, mode os.FileMode, inNewDir bool) (isNew bool, err error) {
	if inNewDir && to.FS.Mkdir(to.Name, mode) == nil {
		return true, nil
	}
	existing, err := to.lstat()
	if err != nil {
		return true, makeDir(to, mode)
	}
	if !existing.IsDir() {
		return false, fmt.Errorf("%s is not a directory: the directory %s is not copied there", to, from)
	}
	return false, nil
}

// makeDir also makes missing parents, which get the default mode.
func makeDir(dir Path, mode os.FileMode) error {
	if err := dir.FS.MkdirAll(parentName(dir.Name), 0o777); err != nil {
		return err
	}
	return dir.FS.MkdirAll(dir.Name, mode)
}

func clearMode(p Path, bits os.FileMode) error {
	info, err := p.stat()
	if err != nil {
		return err
	}
	return p.FS.Chmod(p.Name, info.Mode()&^bits)
}

// copySpecial copies a symlink, FIFO, socket or device as what it is.
func (c *copier) copySpecial(from, to Path, info os.FileInfo) error {
	if err := makeRoom(from, to, info); err != nil {
		return err
	}
	if info.Mode().Type() == os.ModeSymlink {
		target, err := from.FS.Readlink(from.Name)
		if err != nil {
			return err
		}
		return to.FS.Symlink(target, to.Name)
	}
	st := statOf(info)
	return to.FS.Mknod(to.Name, st.Mode&syscall.S_IFMT|uint32(c.creationMode(info)), uint32(st.Rdev))
}

// link makes to a hard link of first, which is an earlier copy of the file from.
func link(from, first, to Path, info os.FileInfo) error {
	if first.Name == to.Name { // two sources overlap
		return nil
	}
	if err := makeRoom(from, to, info); err != nil {
		return err
	}
	return to.FS.Link(first.Name, to.Name)
}

// makeRoom removes the file at to, unless it is a directory, the source, or the file that the source points to.
func makeRoom(from, to Path, info os.FileInfo) error {
	existing, err := to.lstat()
	if err != nil {
		return nil // creating the file reports anything but its absence
	}
	if existing.IsDir() {
		return fmt.Errorf("%s is a directory: %s is not copied there", to, from)
	}
	source := idOf(from, info)
	if pointee, err := from.stat(); err == nil && existing.Mode().IsRegular() {
		source = idOf(from, pointee)
	}
	if source.same(idOf(to, existing)) {
		return errSameFile(from, to)
	}
	return to.FS.Unlink(to.Name)
}
