package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
)

// linkRoot is the number of a public link's root, which no inode has. So a call that linked does not know fails on it.
const linkRoot = fs.Ino(layout.MaxIno + 1)

// anyMember has what all accounts may do, and owns nothing.
var anyMember = &fs.Caller{UID: Nobody, GID: account.SharedGID, Check: true}

// linked is the file system below the confinement of a public link. Its root holds only the link's item, and cannot be
// listed. The parent pointers of a directory outside the item lead to the real root, so confined refuses it.
type linked struct {
	fs.FileSystem
	item pki.Item
}

func linkRootEntry() fs.Entry {
	return fs.Entry{Attr: fs.Attr{Ino: linkRoot, Mode: syscall.S_IFDIR | 0o111, Nlink: 1}}
}

// checkCommon keeps the maker's private files out of a folder that the household can change. A member who has the
// address could otherwise move such a file in, and read it.
func (l linked) checkCommon(ctx context.Context, ino fs.Ino, mask uint32) error {
	if !l.item.IsCommon {
		return nil
	}
	return l.FileSystem.Access(ctx, anyMember, ino, mask)
}

func (l linked) Lookup(ctx context.Context, who *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	item := fs.Ino(l.item.Ino)
	switch {
	case dir == linkRoot && name == l.item.Name:
		return l.FileSystem.GetAttr(ctx, who, item)
	case publiclink.IsHidden(name): // after KindNotExist, posixclient would show its tree of snapshots as /.dfs
		return fs.Entry{}, errors.Of(errors.KindNotDir)
	case dir == linkRoot:
		return fs.Entry{}, errors.Of(errors.KindNotExist)
	case dir == item && name == "..":
		return linkRootEntry(), nil
	case name != "..":
		if err := l.checkCommon(ctx, dir, layout.MayExec); err != nil {
			return fs.Entry{}, err
		}
	}
	return l.FileSystem.Lookup(ctx, who, dir, name)
}

func (l linked) GetAttr(ctx context.Context, who *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	if ino == linkRoot {
		return linkRootEntry(), nil
	}
	return l.FileSystem.GetAttr(ctx, who, ino)
}

func (l linked) Access(ctx context.Context, who *fs.Caller, ino fs.Ino, mask uint32) error {
	if ino == linkRoot && mask == layout.MayExec {
		return nil
	}
	if ino == linkRoot {
		return errors.Of(errors.KindAccess)
	}
	if err := l.checkCommon(ctx, ino, mask); err != nil {
		return err
	}
	return l.FileSystem.Access(ctx, who, ino, mask)
}

// Open checks the permission itself, because a reopen would skip that for the owner.
func (l linked) Open(ctx context.Context, who *fs.Caller, ino fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	if err := l.Access(ctx, who, ino, layout.MayRead); err != nil {
		return 0, fs.OpenInfo{}, err
	}
	return l.FileSystem.Open(ctx, who, ino, flags)
}

func (l linked) OpenDir(ctx context.Context, who *fs.Caller, dir fs.Ino) (fs.Handle, error) {
	if err := l.Access(ctx, who, dir, layout.MayRead); err != nil {
		return 0, err
	}
	return l.FileSystem.OpenDir(ctx, who, dir)
}

func (l linked) ReadDir(ctx context.Context, h fs.Handle, cookie uint64, plus bool, yield func(fs.DirEntry) bool) error {
	return l.FileSystem.ReadDir(ctx, h, cookie, plus, func(d fs.DirEntry) bool {
		isLeftOut := d.Name == ".." || publiclink.IsHidden(d.Name)
		return isLeftOut || yield(d)
	})
}
