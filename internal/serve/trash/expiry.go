package trash

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"dfs/internal/serve"
	"dfs/posixclient"
)

// partialCopyLife is how long the temporary directory of a move stays after its last change, because another share may
// still be copying. Its source is whole, so an early purge only makes that move fail.
const partialCopyLife = 24 * time.Hour

var errChanged = errors.New("has changed lately")

// expiry is one run of Expire. A program can stay in a deleted folder, as a scanner does behind a bind mount. So the
// date of the deletion does not prove that the folder's files are old. Nor do their mtimes, which a copy brings along.
// An expiry goes by the ctime, which each write, creation and rename raises:
//
//  1. It leaves an entry whole if anything in it has changed after the cutoff.
//  2. It marks the entry, and checks each name again as it removes that.
//  3. If something has changed by then, that stays, and the entry is listed again.
type expiry struct {
	Trash
	shareNow time.Time
	nodeNow  time.Time // zero until it is needed
	// unlinked has the files that have further hard links, as they were before this run raised their ctimes. By inode.
	unlinked map[uint64]os.FileInfo
}

// Expire purges the entries whose time is over, and what interrupted purges and moves have left.
func (t Trash) Expire(ctx context.Context, now time.Time) error {
	e := &expiry{Trash: t, shareNow: now, unlinked: map[uint64]os.FileInfo{}}
	leftovers := t.eachName(filesDir, func(entry os.FileInfo) error {
		if IsKey(entry.Name()) {
			return nil
		}
		return e.expire(ctx, entry.Name())
	})
	return cmp.Or(t.eachName(infoDir, func(file os.FileInfo) error { return e.expireIfDue(ctx, file) }), leftovers)
}

// cutoff returns the time that lies life back, on the slower of the share's clock and the node's.
func (e *expiry) cutoff(life time.Duration) (_ time.Time, err error) {
	if e.nodeNow.IsZero() {
		if e.nodeNow, err = e.user.NodeTime(); err != nil {
			return time.Time{}, err
		}
	}
	if e.shareNow.Before(e.nodeNow) {
		return e.shareNow.Add(-life), nil
	}
	return e.nodeNow.Add(-life), nil
}

// expireIfDue needs two clocks to agree that the time is over: the share's with the date in the info file, and the
// node's with that file's mtime.
func (e *expiry) expireIfDue(ctx context.Context, infoFile os.FileInfo) error {
	key, isInfo := strings.CutSuffix(infoFile.Name(), infoSuffix)
	if !isInfo || !IsKey(key) || e.shareNow.Sub(infoFile.ModTime()) < Life {
		return nil
	}
	i, err := e.readInfo(key)
	if err != nil || i.expires.IsZero() || e.shareNow.Before(i.expires) {
		return err
	}
	if cutoff, err := e.cutoff(Life); err != nil || infoFile.ModTime().After(cutoff) {
		return err
	}
	if err := e.expire(ctx, key); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return e.forgetUnlessMarked(key)
}

// forgetUnlessMarked keeps the info file for a purge elsewhere, which may yet list its entry again.
func (e *expiry) forgetUnlessMarked(key string) error {
	isMarked := false
	err := e.eachName(filesDir, func(entry os.FileInfo) error {
		m, _ := parseMark(entry.Name())
		isMarked = isMarked || m.key == key
		return nil
	})
	if err != nil || isMarked {
		return err
	}
	return e.forgetIfGone(key)
}

// expire takes the name of an entry, of a marked one, or of a partial copy.
func (e *expiry) expire(ctx context.Context, name string) error {
	m, isMarked := parseMark(name)
	life := Life
	if strings.HasPrefix(m.key, serve.MovingPrefix) {
		life = partialCopyLife
	}
	cutoff, err := e.cutoff(life)
	if err != nil {
		return err
	}
	if cutoff.After(m.cutoff) {
		m.cutoff = cutoff
	}
	entry, err := e.Files.Lstat(entryPath(name))
	if err != nil {
		return err
	}
	if !isMarked {
		if isIdle, err := e.isIdle(ctx, entryPath(name), entry, m.cutoff); !isIdle {
			return err
		}
	}
	if entry.IsDir() {
		return e.expireFolder(ctx, name, entry, m)
	}
	return e.expireFile(ctx, name, entry, m)
}

// isIdle skips a directory that it may not read. The removal opens that one, and checks its files then.
func (e *expiry) isIdle(ctx context.Context, name string, entry os.FileInfo, cutoff time.Time) (bool, error) {
	err := e.walk(ctx, name, entry, func(file os.FileInfo) error {
		if e.lastChange(file).After(cutoff) {
			return errChanged
		}
		return nil
	})
	switch {
	case errors.Is(err, errChanged):
		return false, nil
	case err != nil && !concernsOneName(err):
		return false, err
	}
	return true, nil
}

// lastChange overlooks that this run has removed another hard link of the file.
func (e *expiry) lastChange(file os.FileInfo) time.Time {
	if before, ok := e.unlinked[inode(file)]; ok && hasSameContent(before, file) {
		return ctime(before)
	}
	return ctime(file)
}

func hasSameContent(a, b os.FileInfo) bool {
	return inode(a) == inode(b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func (e *expiry) expireFile(ctx context.Context, name string, entry os.FileInfo, m mark) error {
	if name != m.key { // a share has died in unlinkIfUnchanged, or is still in there
		return unlessMissing(e.Files.Rename2(entryPath(name), entryPath(m.key), posixclient.RenameNoReplace))
	}
	if err := e.removeIfIdle(ctx, entryPath(name), entry, m.cutoff); err != nil {
		return err
	}
	return e.forgetIfGone(m.key)
}

// expireFolder leaves a folder to a purge that is still running.
func (e *expiry) expireFolder(ctx context.Context, name string, entry os.FileInfo, m mark) error {
	unlock, isBusy := e.lockPurge(m.key, posixclient.LockExclusive)
	defer unlock()
	if isBusy {
		return nil
	}
	err := e.whileMarked(name, m, func(marked string) error { return e.removeFolder(ctx, marked, entry, m.cutoff) })
	if errors.Is(err, syscall.ENOTEMPTY) { // something has changed, and stays
		return nil
	} else if err != nil {
		return err
	}
	return e.forgetIfGone(m.key)
}

// removeIfIdle leaves a changed directory whole. It may have been moved in, which raises no ctime of the files in it.
func (e *expiry) removeIfIdle(ctx context.Context, name string, listed os.FileInfo, cutoff time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	entry, err := e.Files.Lstat(name)
	switch {
	case err != nil:
		return err
	case inode(entry) != inode(listed), e.lastChange(entry).After(cutoff):
		return nil
	case entry.IsDir():
		return e.removeFolder(ctx, name, entry, cutoff)
	}
	return e.unlinkIfUnchanged(ctx, name, entry, cutoff)
}

// removeFolder returns ENOTEMPTY if something in the directory has changed, or if another directory has taken its name.
func (e *expiry) removeFolder(ctx context.Context, name string, checked os.FileInfo, cutoff time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	e.openToOwner(name, checked)
	dir, err := e.Files.Open(name, os.O_RDONLY|posixclient.OpenDirectory|posixclient.OpenNoFollow, 0)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	if dir.Ino() != inode(checked) {
		return syscall.ENOTEMPTY
	}
	err = e.eachNameOf(dir, func(child os.FileInfo) error {
		return e.removeIfIdle(ctx, path.Join(name, child.Name()), child, cutoff)
	})
	if err != nil {
		return err
	}
	return e.Files.Rmdir(name)
}

// unlinkIfUnchanged renames the file first. A program could otherwise save under its name between the check and the
// unlink. Only if there is no room for the rename does it take that risk.
func (e *expiry) unlinkIfUnchanged(ctx context.Context, name string, checked os.FileInfo, cutoff time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	marked, err := e.setMark(name, mark{key: path.Base(name), cutoff: cutoff})
	if err != nil {
		return err
	}
	now, err := e.Files.Lstat(marked)
	if err == nil && hasSameContent(checked, now) {
		if err = e.Files.Unlink(marked); err == nil {
			e.noteUnlinked(checked)
			return nil
		}
	}
	if marked != name {
		_ = e.Files.Rename2(marked, name, posixclient.RenameNoReplace) // else it keeps the mark, which ends with its name
	}
	return err
}

func (e *expiry) noteUnlinked(file os.FileInfo) {
	stat, _ := posixclient.StatOf(file)
	if stat.Nlink <= 1 {
		delete(e.unlinked, stat.Ino)
	} else if e.unlinked[stat.Ino] == nil {
		e.unlinked[stat.Ino] = file
	}
}
