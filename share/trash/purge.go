package trash

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"strings"
	"syscall"

	"dfs/posixclient"
	"dfs/share"
)

// Purge deletes an entry for good, however new its files are.
func (t Trash) Purge(ctx context.Context, name string) error {
	entry, err := t.Files.Lstat(entryPath(name))
	if err != nil {
		return err
	}
	m, _ := parseMark(name)
	if entry.IsDir() {
		err = t.purgeFolder(ctx, name, entry, m)
	} else {
		err = t.removeTree(ctx, entryPath(name), entry)
	}
	if err != nil {
		return err
	}
	return t.forgetIfGone(m.key)
}

func (t Trash) purgeFolder(ctx context.Context, name string, entry os.FileInfo, m mark) error {
	unlock, _ := t.lockPurge(m.key, posixclient.LockShared) // the user's purge waits for no expiry
	defer unlock()
	m.cutoff, _ = t.user.NodeTime() // without it, the rest of an interrupted purge expires as an entry does
	return t.whileMarked(entryPath(name), m, func(marked string) error { return t.removeTree(ctx, marked, entry) })
}

// leavesOthersRemovable includes the EPERM of a sticky directory. After that of an ended login, further calls just fail.
func leavesOthersRemovable(err error) bool {
	return concernsOneName(err) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOTEMPTY)
}

func (t Trash) removeTree(ctx context.Context, name string, entry os.FileInfo) error {
	if entry.IsDir() {
		return t.removeFolder(ctx, name, entry, func(name string, child os.FileInfo) error { return t.removeTree(ctx, name, child) })
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return unlessMissing(t.Files.Unlink(name))
}

// removeFolder calls remove for each name in a directory, and then removes that. It also empties the account's read-only
// directories. It returns ENOTEMPTY if something stays, or if another directory has taken the name.
func (t Trash) removeFolder(ctx context.Context, name string, checked os.FileInfo, remove func(string, os.FileInfo) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	t.openToOwner(name, checked)
	dir, err := t.Files.Open(name, os.O_RDONLY|posixclient.OpenDirectory|posixclient.OpenNoFollow, 0)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	if dir.Ino() != inode(checked) {
		return syscall.ENOTEMPTY
	}
	_ = dir.Setxattr(emptyingAttr, nil, 0) // without it, the rest of an interrupted removal is listed again
	err = t.eachNameOf(dir, func(child os.FileInfo) error { return remove(path.Join(name, child.Name()), child) })
	if err == nil {
		err = t.Files.Rmdir(name)
	}
	if leavesOthersRemovable(err) {
		_ = dir.Removexattr(emptyingAttr)
	}
	return err
}

func (t Trash) openToOwner(name string, dir os.FileInfo) {
	if dir.Mode().Perm()&0o700 != 0o700 {
		_ = t.Files.Chmod(name, dir.Mode()|0o700) // the removals report a lack of permission
	}
}

// eachName calls use for all names of a directory, even hidden ones. It goes on after an error of one name.
func (t Trash) eachName(name string, use func(os.FileInfo) error) error {
	dir, err := t.Files.Open(name, os.O_RDONLY|posixclient.OpenDirectory, 0)
	if err != nil {
		return unlessMissing(err)
	}
	defer func() { _ = dir.Close() }()
	return t.eachNameOf(dir, use)
}

func (t Trash) eachNameOf(dir *posixclient.File, use func(os.FileInfo) error) error {
	var first error
	for {
		page, err := share.OneIdentity(t.Files).ReadDir(dir, pageEntries)
		if err == io.EOF {
			return first
		} else if err != nil {
			return cmp.Or(unlessMissing(err), first)
		}
		for _, entry := range page {
			err := unlessMissing(use(entry))
			if err != nil && !leavesOthersRemovable(err) {
				return err
			}
			first = cmp.Or(first, err)
		}
	}
}

// Empty deletes for good all entries that the account is shown. One that arrives meanwhile stays.
func (t Trash) Empty(ctx context.Context) error {
	entries, err := t.Files.ReadDir(filesDir)
	var first error
	for _, entry := range entries {
		if !t.shows(entry.Name()) {
			continue
		}
		err := unlessMissing(t.Purge(ctx, entry.Name()))
		if err != nil && !leavesOthersRemovable(err) {
			return err
		}
		first = cmp.Or(first, err)
	}
	return cmp.Or(unlessMissing(err), first)
}

// IsKey reports whether an entry can have this key.
func IsKey(key string) bool {
	isName := key != "" && key != "." && key != ".." && !strings.ContainsAny(key, "/\x00")
	return isName && !strings.HasPrefix(key, purgingPrefix) && !strings.HasPrefix(key, share.MovingPrefix)
}
