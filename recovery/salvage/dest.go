package salvage

import (
	"cmp"
	stderrors "errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/backup/destname"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
)

// The directories in DEST.
const (
	treeName       = "files"
	byInodeName    = "by-inode"
	unfinishedName = "unfinished"
)

// dest is DEST. In a dry run its directories are not open, and nothing is written.
type dest struct {
	origin
	dryRun          bool
	top, unfinished *directory
	byInode         *directory // nil until it is needed
	rules           destname.Rules
	drafts          atomic.Uint64 // counts the names in unfinished

	mu   sync.Mutex
	open map[*directory]bool
}

// directory is a directory in DEST. All names are made relative to one, so no symbolic link leads out of DEST.
type directory struct {
	root  *os.Root
	self  *os.File
	path  string // from DEST
	isNew bool   // this run has made it, so it has no names of an earlier one

	originalPath string // path, with the names that the cluster has
	names        destname.Names
}

// place is a name in DEST.
type place struct {
	dir  *directory
	name string
}

// path is not cleaned, so that a report shows an invalid name as it is stored.
func (p place) path() string { return strings.TrimPrefix(p.dir.path+"/"+p.name, "/") }

func (p place) originalName() string { return p.dir.names.Original(p.name) }

func (p place) originalPath() string {
	return strings.TrimPrefix(p.dir.originalPath+"/"+p.originalName(), "/")
}

// shown returns the path for a Loss.
func (p place) shown() string {
	if rest, inTree := strings.CutPrefix(p.originalPath(), treeName); inTree {
		return cmp.Or(rest, "/")
	}
	return p.originalPath()
}

// existing returns what an earlier run has left under the name, or nil.
func (p place) existing() os.FileInfo {
	if p.dir.isNew {
		return nil
	}
	info, _ := p.dir.root.Lstat(p.name) // the attempt to make the name reports any other error
	return info
}

func openDest(dir string, from origin, dryRun bool) (_ *dest, err error) {
	d := &dest{dryRun: dryRun, top: &directory{isNew: true}, open: map[*directory]bool{}}
	if dryRun {
		d.origin, _, err = settleOrigin(dir, from)
		return d, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !os.IsExist(err) {
		return nil, err
	}
	if d.top.self, err = lockfile.LockDir(dir); errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "another dfs salvage is writing to %s", dir)
	} else if err != nil {
		return nil, err
	}
	d.open[d.top] = true
	if err := d.begin(dir, from); err != nil {
		d.closeDirs()
		return nil, err
	}
	return d, nil
}

func (d *dest) begin(dir string, from origin) (err error) {
	if d.top.root, err = os.OpenRoot(dir); err != nil {
		return err
	}
	if d.origin, d.top.isNew, err = settleOrigin(dir, from); err != nil {
		return err
	}
	d.closeToOthers()
	if d.top.isNew {
		_ = d.top.root.Remove(originName + ".tmp") // mostly there is none; it may be a link that another user has left
		err = d.save(dir)
	} else {
		err = d.top.root.RemoveAll(unfinishedName)
	}
	if err == nil {
		d.unfinished, err = d.enter(place{d.top, unfinishedName})
	}
	if err == nil {
		d.rules, err = destname.Probe(d.unfinished.root)
	}
	return err
}

// closeToOthers keeps this machine's users from the copies, which include set-id programs and devices. A file system that
// refuses this has no owners or modes, and so neither of those.
func (d *dest) closeToOthers() {
	_ = d.top.self.Chown(os.Geteuid(), -1)
	_ = d.top.self.Chmod(0o700)
}

// close makes the names durable.
func (d *dest) close() error {
	if d.dryRun {
		return nil
	}
	defer d.closeDirs()
	return cmp.Or(d.top.root.RemoveAll(unfinishedName), d.sync())
}

func (d *dest) closeDirs() {
	for dir := range d.open {
		d.leave(dir)
	}
}

func (d *dest) sync() error {
	if d.dryRun {
		return nil
	}
	return os.NewSyscallError("syncfs", unix.Syncfs(int(d.top.self.Fd())))
}

// enter makes a directory, or opens that of an earlier run. It is private and writable until it gets its attributes.
func (d *dest) enter(p place) (_ *directory, err error) {
	dir := &directory{path: p.path(), originalPath: p.originalPath(), isNew: true}
	if d.dryRun {
		return dir, nil
	}
	if info := p.existing(); info != nil && info.IsDir() {
		dir.isNew = false
		_ = p.dir.root.Chmod(p.name, 0o700) // some file systems have no modes
	} else if err := p.dir.root.Mkdir(p.name, 0o700); err != nil {
		return nil, err
	}
	if dir.root, err = p.dir.root.OpenRoot(p.name); err != nil {
		return nil, err
	}
	if dir.self, err = dir.root.Open("."); err != nil {
		return nil, cmp.Or(err, dir.root.Close())
	}
	if !dir.isNew || p.dir == d.top { // a default ACL would pass to new names, and admit users whom the original denies
		_ = unix.Fremovexattr(int(dir.self.Fd()), layout.XattrACLDefault) // mostly there is none
		_ = unix.Fremovexattr(int(dir.self.Fd()), layout.XattrACLAccess)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[dir] = true
	return dir, nil
}

func (d *dest) enterByInode() (_ *directory, err error) {
	if d.byInode == nil {
		d.byInode, err = d.enter(place{d.top, byInodeName})
	}
	return d.byInode, err
}

func (d *dest) leave(dir *directory) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.open, dir)
	if dir.root != nil {
		_ = dir.root.Close() // a directory has nothing to flush
	}
	_ = dir.self.Close()
}

// newDraft returns an unused name for a file that is not finished.
func (d *dest) newDraft() place {
	return place{d.unfinished, strconv.FormatUint(d.drafts.Add(1), 10)}
}

// publish renames a draft. It replaces a name only on request, because DEST may take two names for the same one.
func publish(draft, to place, replace bool) error {
	from, into := int(draft.dir.self.Fd()), int(to.dir.self.Fd())
	if replace {
		return unix.Renameat(from, draft.name, into, to.name)
	}
	err := unix.Renameat2(from, draft.name, into, to.name, unix.RENAME_NOREPLACE)
	if err != unix.EINVAL { // EINVAL: the file system lacks that flag
		return err
	}
	if _, err := to.dir.root.Lstat(to.name); !os.IsNotExist(err) {
		return cmp.Or(err, error(unix.EEXIST))
	}
	return unix.Renameat(from, draft.name, into, to.name)
}

func isFull(err error) bool {
	return stderrors.Is(err, syscall.ENOSPC) || stderrors.Is(err, syscall.EDQUOT)
}

// refusals are the errors with which a file system refuses one name or file, and would take the next.
var refusals = []syscall.Errno{unix.EINVAL, unix.EILSEQ, unix.ENAMETOOLONG, unix.ENOENT, unix.EFBIG,
	unix.EPERM, unix.EACCES, unix.EMLINK, unix.EOPNOTSUPP, unix.ENOSYS}

// reasonFor words an error that concerns only one path. It returns "" for one that must end the run.
func reasonFor(err error) string {
	if errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindTooNew) {
		return withoutAdvice(err.Error())
	}
	switch errno, _ := stderrors.AsType[syscall.Errno](err); {
	case errno == unix.EEXIST:
		return "DEST has another file under its name, and keeps that"
	case slices.Contains(refusals, errno):
		return "DEST refuses it: " + errno.Error()
	}
	return ""
}

// withoutAdvice takes from a decoder's message the advice that needs a running cluster.
func withoutAdvice(text string) string { return strings.TrimSuffix(text, "; run dfs fsck") }
