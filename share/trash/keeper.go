package trash

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
	"dfs/share"
)

// Keeper deletes and replaces files for an app, on any protocol, and keeps the old ones in the trash. If the trash has
// no room, the change happens without it. Any other failure of the trash refuses the change.
// For a user without an account, it only makes the change.
type Keeper struct {
	User *share.User
	Log  *slog.Logger
}

// Unlink is unlink(2).
func (k Keeper) Unlink(ctx context.Context, name string) error {
	if old, _ := k.lookUp(name); old != nil && old.IsDir() { // remove reports a failed lookup
		return syscall.EISDIR
	}
	return k.remove(ctx, name, name, k.User.Files.Unlink)
}

// RemoveAll removes a file or a tree. A restore gives it the name origin, which is in the same directory.
func (k Keeper) RemoveAll(ctx context.Context, name, origin string) error {
	if isEmptyDir := k.User.IsAccount() && k.User.Files.Rmdir(name) == nil; isEmptyDir {
		return nil
	}
	return k.remove(ctx, name, origin, k.User.Files.RemoveAll)
}

func (k Keeper) remove(ctx context.Context, name, origin string, forGood func(string) error) error {
	isKept, err := k.keep(name, func(t Trash, resolved string) error {
		t.origin = path.Join(path.Dir(resolved), path.Base(origin))
		_, err := t.Put(ctx, resolved)
		return err
	})
	if isKept || err != nil {
		return err
	}
	return forGood(name)
}

// Move is User.Move.
func (k Keeper) Move(ctx context.Context, from, to string, flags uint32) error {
	move := func() error { return k.User.Move(ctx, from, to, flags) }
	change := move
	if flags != posixclient.RenameNoReplace {
		change = func() error { return k.Replace(ctx, from, to, move) }
	}
	err := change()
	if LacksRoom(err) && k.moveMayFit(ctx, from, to) {
		return k.yieldTo(to, change, err)
	}
	return err
}

// Replace calls rename, which gives the file from the name to. If that fails, the old file keeps its name.
func (k Keeper) Replace(ctx context.Context, from, to string, rename func() error) error {
	old, err := k.lookUp(to)
	if err != nil {
		return err
	}
	if old == nil || !hasContent(old) {
		return rename()
	}
	source, err := k.User.Files.Lstat(from)
	if err != nil {
		return err
	}
	if source.IsDir() || inode(source) == inode(old) { // the rename fails, or does nothing
		return rename()
	}
	if !k.User.Owns(old) {
		if isDone, err := k.swapIn(from, to); isDone || err != nil && !isRefusal(err) {
			return err
		}
	}
	var added Added
	var undo func() error
	isKept, err := k.keep(to, func(t Trash, resolved string) (err error) {
		added, undo, err = t.Keep(ctx, resolved)
		return err
	})
	if err != nil {
		return err
	}
	if err = rename(); err != nil && isKept {
		k.undoKeep(to, err, undo)
	}
	added.Seal()
	return err
}

// swapIn renames onto a neighbour that the account cannot link into the trash, so that the name is never missing.
func (k Keeper) swapIn(from, to string) (isDone bool, _ error) {
	fromDir, base := path.Split(from)
	if toDir, _ := path.Split(to); fromDir != toDir {
		return false, nil
	}
	isDone, err := k.keep(to, func(t Trash, resolved string) error {
		_, err := t.swap(resolved, func(entry string) error { return t.Link(path.Join(path.Dir(resolved), base), entry) })
		return err
	})
	if !isDone {
		return false, err
	}
	return true, unlessMissing(k.User.Files.Unlink(from))
}

// undoKeep leaves a link in the trash after a failure of the cluster, because the rename may yet take effect.
func (k Keeper) undoKeep(name string, failure error, undo func() error) {
	if _, err := k.User.Files.Lstat(name); err == nil && !isRefusal(failure) {
		return
	}
	if err := undo(); err != nil {
		k.Log.Warn("a replacement has failed, and the old file is in the trash", "path", name, "error", err)
	}
}

func hasContent(file os.FileInfo) bool { return !file.IsDir() && file.Size() > 0 }

// lookUp returns nil if there is nothing to keep.
func (k Keeper) lookUp(name string) (os.FileInfo, error) {
	if !k.User.IsAccount() {
		return nil, nil
	}
	info, err := k.User.Files.Lstat(name)
	return info, unlessMissing(err)
}

// keep calls add with the trash for a name, and with that name without symbolic links on the way.
func (k Keeper) keep(name string, add func(t Trash, resolved string) error) (isKept bool, _ error) {
	old, err := k.lookUp(name)
	if old == nil {
		return false, err
	}
	dir, base := path.Split(strings.TrimRight(name, "/"))
	if dir, err = share.RealPath(k.User.Files, dir); err != nil {
		return false, err
	}
	name = path.Join(dir, base)
	if k.User.IsInHiddenDir(name) {
		return false, nil
	}
	t, err := For(k.User, name)
	if t.Top == share.SharedTop && hasOtherNames(old) { // the household could watch the file under its other names
		return false, nil
	}
	if err == nil {
		t, err = t.forOwnerOf(old)
	}
	if err == nil {
		t.isApp = true
		err = add(t, name)
	}
	needsUnreadableCopy := errors.Is(err, syscall.EACCES) && !old.IsDir() && errors.Is(k.User.Files.Access(name, unix.R_OK), syscall.EACCES)
	if needsUnreadableCopy {
		return false, nil
	}
	if LacksRoom(err) {
		k.Log.Warn("the trash has no room, so a file is deleted for good", "account", k.User.Account, "path", name)
		return false, nil
	}
	return err == nil, unlessMissing(err) // the file or the home is gone
}

// LacksRoom reports whether a quota or the cluster was full, and the failed call can be repeated.
func LacksRoom(err error) bool {
	return (errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.ENOSPC)) && !errors.Is(err, share.ErrSourceRemains)
}
