package trash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"syscall"
	"unicode/utf8"

	"dfs/posixclient"
	"dfs/share"
)

const (
	nameBytesMax = 255
	// extensionBytesMax includes the dot. A longer ending is a part of the name.
	extensionBytesMax = 9
	// attemptsMax bounds the search for a free name.
	attemptsMax = 1000
)

// Restore moves an entry back, and returns its path. It never overwrites: it takes a free name, and makes missing
// folders. If a file has the name of such a folder, or the account may not write there, it uses the top folder.
// It does so too if the entry comes from a restricted part of the shared folder, which is now gone or open to all,
// or if the way back needs a copy or a new folder that would have new readers.
func (t Trash) Restore(ctx context.Context, key string) (string, error) {
	entries, err := t.Files.WithRoot(filesDir) // refuses a symbolic link, which Move would follow out of the trash
	if err != nil {
		return "", err
	}
	entry, err := entries.Lstat(key)
	if err != nil {
		return "", err
	}
	i, err := t.readInfo(key)
	if err != nil {
		return "", err
	}
	if _, isMarked := t.viewerOf(key); isMarked {
		unlock, _ := t.lockPurge(key, posixclient.LockShared) // or a chore might seal it again
		defer unlock()
		if err := t.unseal(key); err != nil {
			return "", err
		}
	}
	restored, err := t.restoreTo(ctx, key, i.origin, entry.IsDir())
	if concernsOneName(err) && path.Dir(i.origin) != t.Top {
		restored, err = t.restoreTo(ctx, key, path.Join(t.Top, path.Base(i.origin)), entry.IsDir())
	}
	if err != nil {
		Added{In: t, Key: key}.Seal()
		return restored, err
	}
	_ = t.forgetIfGone(key) // the info file expires otherwise
	return restored, nil
}

func (t Trash) restoreTo(ctx context.Context, key, wanted string, isDir bool) (string, error) {
	dir, name := path.Split(wanted)
	if err := t.checkNoNewReaders(path.Dir(wanted)); err != nil {
		return "", err
	}
	if err := t.MkdirAll(dir); errors.Is(err, os.ErrExist) {
		return "", syscall.ENOTDIR
	} else if err != nil {
		return "", err
	}
	for attempt := range attemptsMax {
		to := path.Join(dir, numbered(name, attempt, isDir))
		if _, err := t.user.Files.Lstat(to); err == nil { // a move across a quota would notice only after its copy
			continue
		}
		if err := t.MoveWithoutOpening(ctx, t.sharePath(key), to); !errors.Is(err, os.ErrExist) {
			return to, err
		}
	}
	return "", syscall.EEXIST
}

// checkNoNewReaders refuses to move an entry of a home's trash to where the whole household can read it.
func (t Trash) checkNoNewReaders(dir string) error {
	if t.Top == share.SharedTop {
		return nil
	}
	top, err := t.user.TopFor(dir)
	if err == nil && top != t.Top {
		return syscall.EACCES
	}
	return err
}

// numbered returns "a.jpg", "a (restored).jpg", "a (restored 2).jpg" and so on.
func numbered(name string, attempt int, isDir bool) string {
	if attempt == 0 {
		return name
	}
	extension := path.Ext(name)
	if isDir || extension == name || len(extension) > extensionBytesMax {
		extension = ""
	}
	stem := name[:len(name)-len(extension)]
	ending := " (restored)" + extension
	if attempt > 1 {
		ending = fmt.Sprintf(" (restored %d)%s", attempt, extension)
	}
	for len(stem)+len(ending) > nameBytesMax {
		_, last := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-last]
	}
	return stem + ending
}
