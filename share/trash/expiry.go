package trash

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
	"dfs/share"
)

// partialCopyLife is how long the temporary directory of a move stays after its last change, because another share may
// still be copying. Its source is whole, so an early purge only makes that move fail.
const partialCopyLife = 24 * time.Hour

var errChanged = errors.New("has changed lately")

// expiry is one run of Expire. A program can stay in a deleted folder, as a scanner does behind a bind mount. So the
// date of the deletion does not prove that the folder's files are old. Nor do their mtimes, which a copy brings along.
// An expiry goes by the ctime, which each write, creation and rename raises:
//
//  1. It leaves an entry whole if anything in it has changed after the cutoff, or if the account cannot remove all of it.
//  2. It marks the entry, and checks each name again as it removes that.
//  3. If something has changed by then, that stays, and the entry is listed again.
type expiry struct {
	Trash
	shareNow time.Time
	nodeNow  time.Time // zero until it is needed
	// touched has the files whose ctimes this run has raised, as they were before. By inode.
	touched map[uint64]os.FileInfo
	// orphans has the keys of the due info files that have no entry.
	orphans map[string]bool
}

// Expire purges the entries whose time is over, and what interrupted purges and moves have left.
func (t Trash) Expire(ctx context.Context, now time.Time) error {
	e := &expiry{Trash: t, shareNow: now, touched: map[uint64]os.FileInfo{}, orphans: map[string]bool{}}
	leftovers := t.eachName(filesDir, func(entry os.FileInfo) error {
		if IsKey(entry.Name()) {
			return nil
		}
		return e.expire(ctx, entry.Name())
	})
	due := t.eachName(infoDir, func(file os.FileInfo) error { return e.expireIfDue(ctx, file) })
	return cmp.Or(due, leftovers, e.forgetOrphans())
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
	e.orphans[key] = true
	return nil
}

// forgetOrphans keeps the info file of a marked entry, because a purge elsewhere may yet list that again.
func (e *expiry) forgetOrphans() error {
	if len(e.orphans) == 0 {
		return nil
	}
	err := e.eachName(filesDir, func(entry os.FileInfo) error {
		m, _ := parseMark(entry.Name())
		delete(e.orphans, m.key)
		return nil
	})
	if err != nil {
		return err
	}
	for key := range e.orphans {
		if err := e.forgetIfGone(key); err != nil {
			return err
		}
	}
	return nil
}

// expire takes the name of an entry, of a marked one, or of a partial copy.
func (e *expiry) expire(ctx context.Context, name string) error {
	m, isMarked := parseMark(name)
	life := Life
	if strings.HasPrefix(m.key, share.MovingPrefix) {
		life = partialCopyLife
	}
	cutoff, err := e.cutoff(life)
	if err != nil {
		return err
	}
	if isFromWrongClock := m.cutoff.After(e.nodeNow); isFromWrongClock || cutoff.After(m.cutoff) {
		m.cutoff = cutoff
	}
	entry, err := e.Files.Lstat(entryPath(name))
	if err != nil {
		return err
	}
	if !isMarked {
		err = e.checkExpirable(ctx, entryPath(name), entry, m.cutoff)
	}
	if err == nil {
		err = e.removeEntry(ctx, entryPath(name), entry, m)
	}
	if hasChanged := errors.Is(err, errChanged) || errors.Is(err, syscall.ENOTEMPTY); hasChanged {
		return nil
	}
	return err
}

// checkExpirable returns errChanged, or EACCES if the account could not remove everything. An attempt would raise the
// entry's ctime, and so put off the expiry of an account that can.
func (e *expiry) checkExpirable(ctx context.Context, name string, entry os.FileInfo, cutoff time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if e.lastChange(entry).After(cutoff) {
		return errChanged
	}
	if !entry.IsDir() {
		return nil
	}
	isForeign := !e.user.Owns(entry)
	if isClosed := entry.Mode().Perm()&0o500 != 0o500; isClosed && !isForeign {
		e.openToOwner(name, entry)
		e.touched[inode(entry)] = entry
	}
	checkWritable := sync.OnceValue(func() error { return e.Files.Access(name, unix.W_OK|unix.X_OK) })
	return e.eachName(name, func(child os.FileInfo) error {
		if isForeign {
			if entry.Mode()&os.ModeSticky != 0 && !e.user.Owns(child) {
				return &os.PathError{Op: "expire", Path: name, Err: syscall.EACCES}
			}
			if err := checkWritable(); err != nil {
				return err
			}
		}
		return e.checkExpirable(ctx, path.Join(name, child.Name()), child, cutoff)
	})
}

// lastChange is changeTime, but overlooks what this run has done to the file.
func (e *expiry) lastChange(file os.FileInfo) time.Time {
	if before, ok := e.touched[inode(file)]; ok && hasSameContent(before, file) && !hasOtherNames(file) {
		return ctime(before)
	}
	return changeTime(file)
}

// changeTime is the ctime, or the older mtime of a file with other names. A nightly rsync --link-dest raises such a
// file's ctime for ever, and the removal of one name loses no data.
func changeTime(file os.FileInfo) time.Time {
	if hasOtherNames(file) && file.ModTime().Before(ctime(file)) {
		return file.ModTime()
	}
	return ctime(file)
}

func hasOtherNames(file os.FileInfo) bool {
	stat, _ := posixclient.StatOf(file)
	return !file.IsDir() && stat.Nlink > 1
}

func hasSameContent(a, b os.FileInfo) bool {
	return inode(a) == inode(b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// removeEntry leaves an entry to a purge that is still running.
func (e *expiry) removeEntry(ctx context.Context, name string, entry os.FileInfo, m mark) (err error) {
	unlock, isBusy := e.lockPurge(m.key, posixclient.LockExclusive)
	defer unlock()
	if isBusy {
		return nil
	}
	if entry.IsDir() {
		err = e.whileMarked(name, m, func(marked string) error { return e.removeIdleIn(ctx, marked, entry, m.cutoff) })
	} else {
		err = e.unlinkIfIdle(ctx, name, entry, m.cutoff)
	}
	if err != nil {
		return err
	}
	return e.forgetIfGone(m.key)
}

// removeIdleIn removes what is idle in a directory, and then the directory if it is empty.
func (e *expiry) removeIdleIn(ctx context.Context, name string, dir os.FileInfo, cutoff time.Time) error {
	return e.removeFolder(ctx, name, dir, func(name string, listed os.FileInfo) error {
		return e.removeIfIdle(ctx, name, listed, cutoff)
	})
}

// removeIfIdle leaves a changed directory whole. It may have been moved in, which raises no ctime of the files in it.
func (e *expiry) removeIfIdle(ctx context.Context, name string, listed os.FileInfo, cutoff time.Time) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	entry, err := e.Files.Lstat(name)
	if err != nil || inode(entry) != inode(listed) {
		return err
	}
	if !entry.IsDir() {
		return e.unlinkIfIdle(ctx, name, entry, cutoff)
	}
	if e.lastChange(entry).After(cutoff) {
		if _, err := e.Files.Lgetxattr(name, emptyingAttr); errors.Is(err, syscall.ENODATA) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return e.removeIdleIn(ctx, name, entry, cutoff)
}

// unlinkIfIdle marks the file first. A program could otherwise save under its name between the check and the unlink.
// Only if there is no room for the mark does it take that risk.
func (e *expiry) unlinkIfIdle(ctx context.Context, name string, checked os.FileInfo, cutoff time.Time) error {
	m, wasMarked := parseMark(path.Base(name))
	if !wasMarked && e.lastChange(checked).After(cutoff) {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	m.cutoff = cutoff
	return e.whileMarked(name, m, func(marked string) error {
		now, err := e.Files.Lstat(marked)
		if err != nil {
			return err
		}
		isWrittenSinceMark := wasMarked && now.ModTime().After(cutoff) // the mark itself has raised the ctime
		if isWrittenSinceMark || !hasSameContent(checked, now) {
			return syscall.ENOTEMPTY // as for a directory that has changed
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		e.noteUnlink(checked)
		return e.Files.Unlink(marked)
	})
}

func (e *expiry) noteUnlink(file os.FileInfo) {
	if !hasOtherNames(file) {
		delete(e.touched, inode(file))
	} else if e.touched[inode(file)] == nil {
		e.touched[inode(file)] = file
	}
}
