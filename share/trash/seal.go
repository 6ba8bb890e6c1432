package trash

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"time"

	"dfs/internal/auth/account"
	"dfs/posixclient"
	"dfs/share"
)

// A share.ViewerMark hides an entry only in the shares. So the nodes also close its mode, until a restore.

// noUndoer lets only an entry's owner and its viewer restore it.
const noUndoer = "0"

// viewerOf returns the uid in the mark of an entry of the shared folder's trash.
func (t Trash) viewerOf(key string) (uid string, isMarked bool) {
	_, uid, isMarked = strings.CutLast(key, share.ViewerMark)
	return uid, isMarked && t.Top == share.SharedTop
}

// unlessOldNode drops the EPERM of a node of release 0.9, which knows no seals.
func unlessOldNode(err error) error {
	if errors.Is(err, syscall.EPERM) {
		return nil
	}
	return err
}

func (t Trash) seal(key, undoer string) error {
	viewer, _ := t.viewerOf(key)
	return unlessOldNode(t.Files.Lsetxattr(entryPath(key), account.SealXattr, []byte(viewer+" "+undoer), 0))
}

// unseal returns EACCES unless the account may restore the entry.
func (t Trash) unseal(key string) error {
	return unlessOldNode(t.Files.Lremovexattr(entryPath(key), account.SealXattr))
}

// Seal closes an entry that is kept for its owner. It has no effect while the file has another name, so it must follow
// the replacement of a file that Keep has linked. The account can still undo its change. A chore makes up for a failure.
func (a Added) Seal() {
	if _, isMarked := a.In.viewerOf(a.Key); !isMarked {
		return
	}
	undoer := strings.TrimPrefix(a.In.user.OwnMark(), share.ViewerMark)
	if err := unlessMissing(a.In.seal(a.Key, undoer)); err != nil {
		slog.Warn("the household can read an old version on a mount for now", "path", a.In.sharePath(a.Key), "error", err)
	}
}

// sealRest seals what a crash, a failure or release 0.9 has left open.
func (t Trash) sealRest(ctx context.Context, _ time.Time) error {
	if t.Top != share.SharedTop {
		return nil
	}
	return t.eachName(filesDir, func(entry os.FileInfo) error {
		key := entry.Name()
		_, isMarked := t.viewerOf(key)
		isOpen := entry.Mode()&0o077 != 0
		isCopyForAnother := t.user.Owns(entry) && !t.shows(key)
		if !isMarked || !entry.Mode().IsRegular() || !isOpen && !isCopyForAnother {
			return ctx.Err()
		}
		unlock, isBeingRestored := t.lockPurge(key, posixclient.LockExclusive)
		defer unlock()
		if isBeingRestored {
			return nil
		}
		if err := t.seal(key, noUndoer); !errors.Is(err, syscall.EINVAL) { // a user has chosen such a name
			return err
		}
		return nil
	})
}
