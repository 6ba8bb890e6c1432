package trash

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/feed"
	"dfs/posixclient"
	"dfs/share"
)

// KeepVersion keeps the content of a file that an upload is about to replace in place. Without room for that it fails,
// because the upload would fail too, and leave neither version.
//
// If mayEmpty allows it for the inode, it may exchange the file for an empty one with the same attributes. Otherwise it copies.
//
// The entry is spared: it yields to nothing until Release. So a failed upload cannot evict it.
func (k Keeper) KeepVersion(ctx context.Context, name string, mayEmpty func(ino uint64) bool) (Added, error) {
	name, err := share.RealPath(k.User.Files, name)
	if err != nil || k.User.IsInHiddenDir(name) {
		return Added{}, unlessMissing(err)
	}
	old, err := k.lookUp(name)
	if old == nil || !hasContent(old) {
		return Added{}, err
	}
	if err := k.User.Files.Access(name, unix.W_OK); err != nil {
		return Added{}, unlessMissing(err)
	}
	top, err := k.User.TopForCopy(name) // a file that the household cannot read goes to the home
	if err != nil {
		return Added{}, unlessMissing(err)
	}
	dir, err := k.User.MakeHidden(top, share.Trash)
	if err != nil {
		return Added{}, err
	}
	t, err := Trash{HiddenDir: dir, user: k.User, isApp: true, isSpared: true}.forOwnerOf(old)
	if err != nil {
		return Added{}, err
	}
	if mayEmpty(inode(old)) && k.User.Owns(old) && !hasOtherNames(old) && isLike(k.User.Files, name, old) {
		if added, err := k.exchange(ctx, t, name, old); err == nil {
			return added, nil
		}
	}
	return k.copyToTrash(t, name, old)
}

// exchange fails if the new file would differ, as a private one does that the nodes open to the household.
func (k Keeper) exchange(ctx context.Context, t Trash, name string, old os.FileInfo) (added Added, err error) {
	files, empty := k.User.Files, path.Join(path.Dir(name), feed.BesidePrefix+rand.Text())
	if err := k.WithRoom(name, func() error { return files.CreateFile(empty, nil, old.Mode()) }); err != nil {
		return Added{}, err
	}
	defer func() {
		if err != nil {
			_ = files.Unlink(empty) // it has no content
		}
	}()
	if !isLike(files, empty, old) {
		if err := files.Chmod(empty, old.Mode()); err != nil || !isLike(files, empty, old) { // Chmod undoes the umask
			return Added{}, cmp.Or(err, errors.ErrUnsupported)
		}
	}
	added, undo, err := t.Keep(ctx, name)
	if err != nil {
		return Added{}, err
	}
	if err = files.Rename(empty, name); err != nil {
		k.undoKeep(name, err, undo)
	}
	added.Seal()
	return added, err
}

// isLike reports whether a file has the mode and the group of another, and no extended attribute or ACL.
func isLike(files *posixclient.Client, name string, other os.FileInfo) bool {
	info, statErr := files.Lstat(name)
	attrs, err := files.Llistxattr(name)
	if cmp.Or(statErr, err) != nil || len(attrs) > 0 {
		return false
	}
	a, _ := posixclient.StatOf(info)
	b, _ := posixclient.StatOf(other)
	return info.Mode() == other.Mode() && a.GID == b.GID
}

// copyToTrash keeps nothing of a file that the account may write, but not read.
func (k Keeper) copyToTrash(t Trash, name string, old os.FileInfo) (Added, error) {
	source, err := k.User.Files.Open(name, os.O_RDONLY|posixclient.OpenNoFollow, 0)
	if errors.Is(err, os.ErrPermission) {
		return Added{}, nil
	} else if err != nil {
		return Added{}, err
	}
	defer func() { _ = source.Close() }()
	return t.add(name, func(to string) error { return k.copyFile(t, source, old, to) })
}

// copyFile makes a private copy, which gets its name when it is whole. to is a path in the share.
func (k Keeper) copyFile(t Trash, source *posixclient.File, old os.FileInfo, to string) error {
	f, err := t.Files.Open(filesDir, os.O_WRONLY|posixclient.OpenTmpfile, 0o600|old.Mode()&0o100)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // all changes are durable already
	stream := fileconn.NewStream(k.Target(f, to), 0)
	_, err = io.CopyBuffer(stream, io.NewSectionReader(source, 0, old.Size()), make([]byte, fileconn.ChunkBytes))
	if err := cmp.Or(err, stream.Flush(), f.Chtimes(old.ModTime(), old.ModTime())); err != nil {
		return err
	}
	return f.Link(entryPath(path.Base(to)))
}
