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

// purgingPrefix marks a folder whose removal has begun, so that nobody restores a part of it.
const purgingPrefix = ".dfs-purging-"

// partialCopyLife is how long the temporary directory of a move stays, because another share may still be copying.
// Its source is whole, so an early purge only makes that move fail.
const partialCopyLife = 24 * time.Hour

// Purge deletes an entry for good.
func (t Trash) Purge(ctx context.Context, key string) error {
	entry, err := t.Files.Lstat(entryPath(key))
	if err != nil {
		return err
	}
	key, isMarked := strings.CutPrefix(key, purgingPrefix)
	switch {
	case isMarked:
		err = t.finishPurge(ctx, entryPath(purgingPrefix+key), key)
	case entry.IsDir():
		err = t.purgeFolder(ctx, key)
	default:
		err = t.removeTree(ctx, entryPath(key), entry)
	}
	if err != nil {
		return err
	}
	return t.forgetIfGone(key)
}

// purgeFolder removes the folder in place if there is no room for the mark.
func (t Trash) purgeFolder(ctx context.Context, key string) error {
	name := entryPath(purgingPrefix + key)
	switch err := t.Files.Rename2(entryPath(key), name, posixclient.RenameNoReplace); {
	case errors.Is(err, syscall.EDQUOT), errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.ENAMETOOLONG):
		name = entryPath(key)
	case err != nil:
		return err
	}
	return t.finishPurge(ctx, name, key)
}

// finishPurge shows again, under its key, what a further attempt could not remove either.
func (t Trash) finishPurge(ctx context.Context, name, key string) error {
	entry, err := t.Files.Lstat(name)
	if err == nil {
		err = t.removeTree(ctx, name, entry)
	}
	if unlessMissing(err) != nil && leavesOthersRemovable(err) {
		_ = t.Files.Rename2(name, entryPath(key), posixclient.RenameNoReplace) // else Expire goes on trying
	}
	return unlessMissing(err)
}

// leavesOthersRemovable includes the EPERM of a sticky directory. After that of an ended login, further calls just fail.
func leavesOthersRemovable(err error) bool {
	return concernsOneName(err) || errors.Is(err, syscall.EPERM)
}

// removeTree also empties the account's read-only directories, and goes on after a name that it may not remove.
func (t Trash) removeTree(ctx context.Context, name string, entry os.FileInfo) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if !entry.IsDir() {
		return unlessMissing(t.Files.Unlink(name))
	}
	if entry.Mode().Perm()&0o700 != 0o700 {
		_ = t.Files.Chmod(name, entry.Mode()|0o700) // the removals report a lack of permission
	}
	err := t.eachName(name, func(child os.FileInfo) error { return t.removeTree(ctx, path.Join(name, child.Name()), child) })
	if err != nil {
		return err
	}
	return unlessMissing(t.Files.Rmdir(name))
}

// eachName calls use for all names of a directory, even hidden ones. It goes on after an error of one name.
func (t Trash) eachName(dir string, use func(os.FileInfo) error) error {
	var first error
	err := serve.OneIdentity(t.Files).ReadPages(t.Files, dir, pageEntries, func(page []os.FileInfo) error {
		for _, entry := range page {
			err := unlessMissing(use(entry))
			if err != nil && !leavesOthersRemovable(err) {
				return err
			}
			first = cmp.Or(first, err)
		}
		return nil
	})
	return cmp.Or(unlessMissing(err), first)
}

// Empty deletes all entries for good. One that arrives meanwhile stays.
func (t Trash) Empty(ctx context.Context) error {
	entries, err := t.Files.ReadDir(filesDir)
	var first error
	for _, entry := range entries {
		err := unlessMissing(t.Purge(ctx, entry.Name()))
		if err != nil && !leavesOthersRemovable(err) {
			return err
		}
		first = cmp.Or(first, err)
	}
	return cmp.Or(unlessMissing(err), first)
}

// Expire purges the entries whose time is over, and what interrupted purges and moves have left.
func (t Trash) Expire(ctx context.Context, now time.Time) error {
	unfinished := t.eachName(filesDir, func(entry os.FileInfo) error {
		if IsKey(entry.Name()) {
			return nil
		}
		if strings.HasPrefix(entry.Name(), serve.MovingPrefix) {
			if nodeNow, err := t.user.NodeTime(); err != nil || nodeNow.Sub(entry.ModTime()) < partialCopyLife {
				return err
			}
		}
		return t.Purge(ctx, entry.Name())
	})
	return cmp.Or(t.eachName(infoDir, func(file os.FileInfo) error { return t.expireOne(ctx, file, now) }), unfinished)
}

// expireOne needs two clocks to agree that the time is over: the share's with the date in the info file, and the node's
// with that file's mtime.
func (t Trash) expireOne(ctx context.Context, infoFile os.FileInfo, now time.Time) error {
	key, isInfo := strings.CutSuffix(infoFile.Name(), infoSuffix)
	if !isInfo || !IsKey(key) || now.Sub(infoFile.ModTime()) < Life {
		return nil
	}
	i, err := t.readInfo(key)
	if err != nil || i.expires.IsZero() || now.Before(i.expires) {
		return err
	}
	if nodeNow, err := t.user.NodeTime(); err != nil || nodeNow.Sub(infoFile.ModTime()) < Life {
		return err
	}
	if err := t.Purge(ctx, key); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return t.forgetIfGone(key)
}

// IsKey reports whether an entry can have this key.
func IsKey(key string) bool {
	isName := key != "" && key != "." && key != ".." && !strings.ContainsAny(key, "/\x00")
	return isName && !strings.HasPrefix(key, purgingPrefix) && !strings.HasPrefix(key, serve.MovingPrefix)
}
