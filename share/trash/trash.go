// Package trash keeps what an account deletes or replaces, in the layout of freedesktop.org's Trash specification:
//
//	.Trash-UID/files/KEY             the file or folder
//	.Trash-UID/info/KEY.trashinfo    where it was, and when it was deleted
//
// The info file is made first and removed last. So a crash can leave an info file without an entry, which expires, but
// no entry without its origin. Each step is one rename or link, so several shares can use a trash at once.
// Nothing expires within Life of its last change, wherever it lies in an entry. But what apps have deleted through a
// Keeper yields earlier, oldest first, when its room is needed. What a person has deleted on the page never yields.
// All calls run as the account, and the nodes check its permissions.
package trash

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/posixclient"
	"dfs/share"
)

// Life is how long an entry stays in the trash after its deletion, and after the last change of anything in it.
const Life = 30 * 24 * time.Hour

const (
	filesDir = "/files"
	infoDir  = "/info"
)

// Trash is that of one top folder, as one account sees it.
type Trash struct {
	share.HiddenDir
	user *share.User

	// These describe the entries that it adds.
	isApp, isSpared bool
	origin          string // if that is not the entry's present name
	viewerMark      string
}

// forOwnerOf lets only its owner find and read a file that is added to the shared folder's trash. It may be an old
// version of one that becomes private later, also if an app has deleted it, because many save that way.
func (t Trash) forOwnerOf(file os.FileInfo) (_ Trash, err error) {
	if t.Top == share.SharedTop && !file.IsDir() && t.viewerMark == "" {
		t.viewerMark, err = t.user.MarkFor(file)
	}
	return t, err
}

// Open returns os.ErrNotExist if the top folder has no trash yet.
func Open(user *share.User, top string) (Trash, error) {
	dir, err := user.OpenHidden(top, share.Trash)
	return Trash{HiddenDir: dir, user: user}, err
}

// For returns the trash that takes a name, whose directory has no symbolic links. It makes a missing trash.
func For(user *share.User, name string) (Trash, error) {
	if err := user.Files.Access(path.Dir(name), unix.W_OK); err != nil {
		return Trash{}, err
	}
	top, err := user.TopFor(path.Dir(name))
	if err != nil {
		return Trash{}, err
	}
	dir, err := user.MakeHidden(top, share.Trash)
	return Trash{HiddenDir: dir, user: user}, err
}

func entryPath(key string) string { return path.Join(filesDir, key) }

// sharePath returns an entry's path in the share.
func (t Trash) sharePath(key string) string { return t.Path() + entryPath(key) }

// OpenEntry opens an entry for reading, if its own permissions let the account. It follows no symbolic link.
func (t Trash) OpenEntry(key string) (*posixclient.File, error) {
	return t.Files.Open(entryPath(key), os.O_RDONLY|posixclient.OpenNoFollow, 0)
}

// Added is a new entry, with the trash that has it.
type Added struct {
	In  Trash
	Key string

	infoBytes int // without sparedLine
}

// Release lets a spared entry yield. If that fails, it stays until it expires.
func (a Added) Release() {
	if a.In.isSpared {
		_ = a.In.Files.Truncate(infoPath(a.Key), int64(a.infoBytes))
	}
}

// Put moves a file or a folder into the trash. If a copy in the shared folder's trash would have new readers, the home's
// trash takes it instead. After share.ErrSourceRemains, the trash has a whole copy.
func (t Trash) Put(ctx context.Context, name string) (Added, error) {
	if t.Top == share.SharedTop {
		if err := t.checkPurgeable(ctx, name); err != nil {
			return Added{}, err
		}
	}
	added, err := t.add(name, func(to string) error { return t.MoveWithoutOpening(ctx, name, to) })
	if !errors.Is(err, share.ErrWouldOpen) || t.Top != share.SharedTop {
		return added, err
	}
	own, err := t.user.MakeHidden(t.user.Home(), share.Trash)
	if err != nil {
		return Added{}, err
	}
	t.HiddenDir = own
	t.viewerMark = ""
	return t.Put(ctx, name)
}

// checkPurgeable refuses a folder that the account could rename, but not empty. The shared folder's trash expires as any
// account, so the owner of a protected folder in there would otherwise remove it without having chosen to.
func (t Trash) checkPurgeable(ctx context.Context, name string) error {
	files := t.user.Files.WithContext(ctx)
	dir, err := files.Lstat(name)
	if err != nil || !dir.IsDir() {
		return err
	}
	isForeign := !t.user.Owns(dir) // removeTree makes the account's own directories writable
	protectsOwners := isForeign && dir.Mode()&os.ModeSticky != 0
	return share.OneIdentity(files).ReadPages(files, name, pageEntries, func(page []os.FileInfo) error {
		if isForeign {
			if err := files.Access(name, unix.W_OK|unix.X_OK); err != nil {
				return err
			}
		}
		for _, entry := range page {
			if protectsOwners && !t.user.Owns(entry) {
				return syscall.EACCES
			}
			if !entry.IsDir() {
				continue
			}
			if err := unlessMissing(t.checkPurgeable(ctx, path.Join(name, entry.Name()))); err != nil {
				return err
			}
		}
		return nil
	})
}

// Keep is Put for a file that is about to be replaced. A hard link lets the name stay until then, if the file can be
// linked into the trash. undo is for a replacement that fails, and added.Seal for one that succeeds.
func (t Trash) Keep(ctx context.Context, name string) (added Added, undo func() error, err error) {
	old, err := t.user.Files.Lstat(name)
	if err == nil {
		t, err = t.forOwnerOf(old)
	}
	if err != nil {
		return Added{}, nil, err
	}
	added, err = t.add(name, func(to string) error { return t.Link(name, to) })
	if isUnlinkable := errors.Is(err, syscall.EXDEV) || errors.Is(err, syscall.EPERM); isUnlinkable {
		added, err = t.Put(ctx, name)
	}
	return added, func() error { return added.In.unkeep(context.WithoutCancel(ctx), added.Key, name) }, err
}

// swap lets create make a file in the trash, and exchanges that for the file at name in one step.
// After an error for which isRefusal holds, nothing has changed.
func (t Trash) swap(name string, create func(to string) error) (Added, error) {
	return t.add(name, func(to string) error {
		if err := create(to); err != nil {
			return err
		}
		err := t.Exchange(to, name)
		if isRefusal(err) {
			_ = t.Files.Unlink(entryPath(path.Base(to))) // it expires otherwise
		}
		return err
	})
}

// isRefusal is false for a failure of the cluster, after which a call may yet take effect.
func isRefusal(err error) bool {
	return LacksRoom(err) || leavesOthersRemovable(err) || errors.Is(err, syscall.EXDEV)
}

// unkeep leaves the entry in the trash if another file has the name. The failed replacement may have taken effect.
func (t Trash) unkeep(ctx context.Context, key, name string) error {
	kept, err := t.Files.Lstat(entryPath(key))
	if err != nil {
		return err
	}
	current, err := t.user.Files.Lstat(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		_, err = t.Restore(ctx, key)
	case err == nil && inode(current) == inode(kept):
		err = t.Purge(ctx, key)
	}
	return err
}

func inode(info os.FileInfo) uint64 {
	stat, _ := posixclient.StatOf(info)
	return stat.Ino
}

// add lets apps' entries yield once. That is room for an info file; a tree that must be copied is not worth more.
func (t Trash) add(name string, place func(to string) error) (Added, error) {
	added, err := t.tryAdd(name, place)
	if LacksRoom(err) && t.yieldStep(0) {
		return t.tryAdd(name, place)
	}
	return added, err
}

func (t Trash) tryAdd(name string, place func(to string) error) (Added, error) {
	now := time.Now()
	key := t.newKey(now) + t.viewerMark
	record := info{origin: cmp.Or(t.origin, name), deleted: now, expires: now.Add(Life)}.encode(t.Top)
	added := Added{In: t, Key: key, infoBytes: len(record)}
	if t.isSpared {
		record = append(record, sparedLine...)
	}
	err := t.inSubdir(infoDir, func() error { return t.Files.CreateFile(infoPath(key), record, 0o600) })
	if err == nil {
		err = t.inSubdir(filesDir, func() error { return place(t.sharePath(key)) })
	}
	if err != nil {
		_ = t.forgetIfGone(key) // the info file expires otherwise
		return added, err
	}
	added.Seal()
	return added, nil
}

// inSubdir runs create, and makes a missing subdirectory for it.
func (t Trash) inSubdir(dir string, create func() error) error {
	if err := create(); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := t.Files.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return create()
}

// forgetIfGone removes the info file of an entry that does not exist. A rename that has failed may have taken effect.
func (t Trash) forgetIfGone(key string) error {
	if _, err := t.Files.Lstat(entryPath(key)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return unlessMissing(t.Files.Unlink(infoPath(key)))
}

func unlessMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
