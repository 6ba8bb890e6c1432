package snapview

import (
	"cmp"
	"context"
	stderrors "errors"
	"strings"
	"sync/atomic"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
)

// depthMax is the greatest number of directories that a check ascends.
const depthMax = 4096

// reader decides what the live file system leaves a user of a snapshot. The package comment has the rules.
type reader struct {
	fs.Caller
	live, old *fs.Server
	removed   *removedDirs
}

// removedDirs caches inode numbers of directories that the live file system lacks. They never return, and each query for
// one would cost a read from the store.
type removedDirs [1024]atomic.Uint64

func (d *removedDirs) slot(dir fs.Ino) *atomic.Uint64 { return &d[int(dir%fs.Ino(len(d)))] }

// readerOf returns nil for a caller to whom only the snapshot's own permissions apply. A nil reader passes each lookup
// and open.
func (v view) readerOf(c *fs.Caller, old *fs.Server) *reader {
	if v.pool.live == nil || c == nil || c.UID == 0 {
		return nil
	}
	return &reader{Caller: *c, live: v.pool.live, old: old, removed: &v.pool.removedDirs}
}

// unlessGone counts damage as a removal, so that owners can still get their files from a snapshot.
func unlessGone(err error) error {
	if errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindNotDir) || errors.Is(err, errors.KindStale) ||
		errors.Is(err, errors.KindCorrupt) {
		return nil
	}
	return err
}

// dirRights returns the present rights to a directory. They are zero if it is gone.
func (r *reader) dirRights(ctx context.Context, dir fs.Ino) (fs.Rights, error) {
	if r.removed.slot(dir).Load() == uint64(dir) {
		return fs.Rights{}, nil
	}
	now, err := r.live.Rights(ctx, &r.Caller, dir)
	if stderrors.Is(err, lockstate.ErrNoInode) {
		r.removed.slot(dir).Store(uint64(dir))
	}
	return now, unlessGone(err)
}

// owns reports whether an old inode is the reader's, and has not been given to somebody else.
func (r *reader) owns(old *fs.Attr, now fs.Rights) bool {
	return old.UID == r.UID && (now.Ino != old.Ino || now.UID == r.UID)
}

// named returns the present rights to the file that has this name. They are zero if there is none.
func (r *reader) named(ctx context.Context, dir fs.Ino, name string) (fs.Rights, error) {
	if folder, err := r.dirRights(ctx, dir); folder.Ino == 0 {
		return fs.Rights{}, err
	}
	ino, err := r.live.Find(ctx, dir, name)
	if err != nil {
		return fs.Rights{}, unlessGone(err)
	}
	now, err := r.live.Rights(ctx, &r.Caller, ino)
	return now, unlessGone(err)
}

// mayReadFile reports whether the reader may read an old file that has this name in dir.
func (r *reader) mayReadFile(ctx context.Context, dir fs.Ino, name string, old *fs.Attr) (bool, error) {
	now, err := r.named(ctx, dir, name)
	if err != nil || r.owns(old, now) {
		return err == nil, err
	}
	folder, err := r.folder(ctx, dir)
	// An editor's save makes a new inode. But so does a reader who puts any readable file under the old name.
	couldPlant := folder.May&layout.MayWrite != 0 || folder.UID == r.UID
	// Everybody may read a symbolic link that has taken the place of a hidden file.
	isAlike := now.UID == old.UID && now.Type == old.Mode&syscall.S_IFMT
	isSuccessor := now.Ino == old.Ino || isAlike && !couldPlant
	return isSuccessor && folder.May&layout.MayExec != 0 && now.May&layout.MayRead != 0, err
}

// folder returns the present rights to a directory, wherever it is now. They are zero if the reader cannot get there.
func (r *reader) folder(ctx context.Context, dir fs.Ino) (fs.Rights, error) {
	top := fs.RootIno
	for name := range strings.FieldsFuncSeq(r.Subtree, func(r rune) bool { return r == '/' }) {
		var err error
		if top, err = r.live.Find(ctx, top, name); err != nil {
			return fs.Rights{}, unlessGone(err)
		}
	}
	folder, err := r.dirRights(ctx, dir)
	for at, depth := folder, 0; at.Ino != top; depth++ {
		if at.Ino == 0 || at.Ino == fs.RootIno || depth == depthMax {
			return fs.Rights{}, err
		}
		child := at.Ino
		at, err = r.dirRights(ctx, at.Parent)
		if at.Ino != 0 && at.May&layout.MayExec == 0 {
			if isAbove, err := r.isAboveMount(ctx, dir, child, at.Ino); !isAbove {
				return fs.Rights{}, err
			}
			break
		}
		if at.Ino == top {
			if isTop, err := r.isAmongTops(ctx, top, child); !isTop {
				return fs.Rights{}, err
			}
		}
	}
	return folder, nil
}

// isAmongTops reports whether Caller.Tops lets the reader use a subdirectory of its root now.
func (r *reader) isAmongTops(ctx context.Context, root, dir fs.Ino) (bool, error) {
	for _, name := range r.Tops {
		if ino, err := r.live.Find(ctx, root, name); ino == dir || unlessGone(err) != nil {
			return err == nil, err
		}
	}
	return r.Tops == nil, nil
}

// isAboveMount reports whether the old way to dir led through closed and its child, and was closed to the reader then too.
// Such a reader has come in further down, through a mount or a share of a subdirectory.
func (r *reader) isAboveMount(ctx context.Context, dir, child, closed fs.Ino) (bool, error) {
	for depth := 0; dir != fs.RootIno && depth < depthMax; depth++ {
		then, err := r.old.Rights(ctx, &r.Caller, dir)
		if err != nil {
			return false, err
		}
		if dir == child && then.Parent == closed {
			then, err = r.old.Rights(ctx, &r.Caller, closed)
			return err == nil && then.May&layout.MayExec == 0, err
		}
		dir = then.Parent
	}
	return false, nil
}

// verdict turns the result of a check into an error. A capability such as a backup program's overrides a refusal.
func (r *reader) verdict(old *fs.Attr, may bool, err error) error {
	if err != nil || may || r.Task != nil && r.Task.ReadsAll(old.UID, old.GID) {
		return err
	}
	return errors.Of(errors.KindAccess)
}

func isDir(a *fs.Attr) bool { return a.Mode&syscall.S_IFMT == syscall.S_IFDIR }

// checkEntry refuses a file. Every directory passes, because the reader may own something below it.
func (r *reader) checkEntry(ctx context.Context, dir fs.Ino, name string, old *fs.Attr) error {
	if r == nil || isDir(old) {
		return nil
	}
	may, err := r.mayReadFile(ctx, dir, name, old)
	return r.verdict(old, may, err)
}

// checkOpen checks an open, which need not follow a lookup: an NFS server and a 9P client keep inodes. A directory that is
// gone, or closed with something of the reader's in it, can be opened, and lists what the reader owns.
func (r *reader) checkOpen(ctx context.Context, old *fs.Attr) error {
	if r == nil || r.Reopens {
		return nil
	}
	if isDir(old) {
		isClosed, err := r.isClosed(ctx, old.Ino)
		return r.verdictOnDir(ctx, old, !isClosed, err)
	}
	switch dir, name := r.old.LastEntry(uint64(old.Ino)); {
	case dir != 0:
		return r.checkEntry(ctx, fs.Ino(dir), name, old)
	case r.Kernel && old.UID != r.UID:
		return errors.Of(errors.KindStale) // the kernel then looks the name up again
	}
	return nil
}

// checkXattrs refuses the extended attributes of a directory. The view then shows none, so that a copy goes on to the
// reader's own files. Those of a file are behind its lookup.
func (r *reader) checkXattrs(ctx context.Context, ino fs.Ino) error {
	if r == nil {
		return nil
	}
	e, err := r.old.GetAttr(ctx, nil, ino)
	if err != nil || !isDir(&e.Attr) {
		return err
	}
	if now, err := r.dirRights(ctx, ino); err != nil || r.owns(&e.Attr, now) {
		return err
	}
	now, err := r.folder(ctx, ino)
	return r.verdict(&e.Attr, now.May&layout.MayRead != 0, err)
}

// isClosed reports whether a directory still exists, but hides its names from the reader.
func (r *reader) isClosed(ctx context.Context, dir fs.Ino) (bool, error) {
	now, err := r.dirRights(ctx, dir)
	return now.Ino != 0 && now.UID != r.UID && now.May&layout.MayRead == 0, err
}

// checkListed refuses an entry that a listing of dir must leave out.
func (r *reader) checkListed(ctx context.Context, dir fs.Ino, isClosed bool, d fs.DirEntry) error {
	if d.Entry == nil { // the dots and damaged inodes have no attributes
		return nil
	}
	old := &d.Entry.Attr
	switch wasOwn := old.UID == r.UID; {
	case isClosed && isDir(old):
		return r.verdictOnDir(ctx, old, false, nil)
	case isClosed && !wasOwn:
		return r.verdict(old, false, nil)
	case !isClosed && wasOwn:
		return nil
	case !isDir(old):
		return r.checkEntry(ctx, dir, d.Name, old)
	}
	now, err := r.folder(ctx, old.Ino)
	return r.verdictOnDir(ctx, old, now.Ino != 0, err)
}

// verdictOnDir is verdict, except that a directory with something of the reader's below it passes.
func (r *reader) verdictOnDir(ctx context.Context, old *fs.Attr, may bool, err error) error {
	if err := r.verdict(old, may, err); !errors.Is(err, errors.KindAccess) {
		return err
	}
	ownsBelow, err := r.ownsBelow(ctx, old.Ino)
	return r.verdict(old, ownsBelow, err)
}

// ownsBelow searches an old directory, as far as the reader could then, for anything of the reader's.
func (r *reader) ownsBelow(ctx context.Context, dir fs.Ino) (found bool, _ error) {
	const mayWalk = layout.MayRead | layout.MayExec
	if then, err := r.old.Rights(ctx, &r.Caller, dir); err != nil || then.May&mayWalk != mayWalk {
		return false, unlessGone(err)
	}
	h, err := r.old.OpenDir(ctx, nil, dir)
	if err != nil {
		return false, err
	}
	defer func() { _ = r.old.ReleaseDir(ctx, h) }()
	var below error
	err = r.old.ReadDir(ctx, h, 0, true, func(d fs.DirEntry) bool {
		found = d.Entry != nil && d.Entry.Attr.UID == r.UID
		if !found && d.Entry != nil && d.Type == syscall.S_IFDIR {
			found, below = r.ownsBelow(ctx, d.Ino)
		}
		return !found && below == nil
	})
	return found, cmp.Or(below, unlessGone(err), ctx.Err())
}
