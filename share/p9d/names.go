package p9d

import (
	"syscall"

	"github.com/hugelgupf/p9/linux"
	"github.com/hugelgupf/p9/p9"
	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
)

func (f *file) Walk(names []string) ([]p9.QID, p9.File, error) {
	if len(names) == 0 {
		return nil, &file{connection: f.connection, ino: f.ino, isDir: f.isDir, parent: f.parent, name: f.name}, nil
	}
	ids, child, _, _, err := f.WalkGetAttr(names)
	return ids, child, err
}

// WalkGetAttr gets at most one name. After ENOSYS, the library calls Walk and GetAttr.
func (f *file) WalkGetAttr(names []string) ([]p9.QID, p9.File, p9.AttrMask, p9.Attr, error) {
	if len(names) != 1 {
		return nil, nil, p9.AttrMask{}, p9.Attr{}, linux.ENOSYS
	}
	if err := f.checkInside(); err != nil {
		return nil, nil, p9.AttrMask{}, p9.Attr{}, errno(err)
	}
	e, err := f.Files.Lookup(f.ctx, f.Caller, f.ino, names[0])
	child := &file{connection: f.connection, ino: e.Attr.Ino, isDir: e.Attr.Mode&syscall.S_IFMT == syscall.S_IFDIR,
		parent: f.ino, name: names[0]}
	return []p9.QID{qid(e.Attr.Ino, e.Attr.Mode)}, child, basicAttrs, attrOf(e.Attr), errno(err)
}

func (f *file) Readdir(cookie uint64, bytesMax uint32) (list p9.Dirents, _ error) {
	if err := f.checkInside(); err != nil {
		return nil, errno(err)
	}
	const entryBytes = 24 // without the name
	room := int(min(bytesMax, messageBytesMax))
	err := f.Files.ReadDir(f.ctx, f.handle, cookie, false, func(e fs.DirEntry) bool {
		if room -= entryBytes + len(e.Name); room < 0 {
			return false
		}
		// Type is the d_type of readdir(3), whatever the library calls it.
		list = append(list, p9.Dirent{QID: qid(e.Ino, e.Type), Offset: e.Cookie, Type: p9.QIDType(e.Type >> 12), Name: e.Name})
		return true
	})
	return list, errno(err)
}

func (f *file) Readlink() (string, error) {
	if err := f.checkInside(); err != nil {
		return "", errno(err)
	}
	target, err := f.Files.Readlink(f.ctx, f.Caller, f.ino)
	return target, errno(err)
}

func (f *file) makeNode(do func() (fs.Entry, error)) (id p9.QID, err error) {
	err = f.change(func() error {
		e, err := do()
		id = qid(e.Attr.Ino, e.Attr.Mode)
		return err
	}, f)
	return id, err
}

func (f *file) Mkdir(name string, mode p9.FileMode, _ p9.UID, _ p9.GID) (p9.QID, error) {
	return f.makeNode(func() (fs.Entry, error) { return f.Files.Mkdir(f.ctx, f.Caller, f.ino, name, uint32(mode)) })
}

func (f *file) Symlink(target, name string, _ p9.UID, _ p9.GID) (p9.QID, error) {
	return f.makeNode(func() (fs.Entry, error) { return f.Files.Symlink(f.ctx, f.Caller, f.ino, name, target) })
}

func (f *file) Mknod(name string, mode p9.FileMode, major, minor uint32, _ p9.UID, _ p9.GID) (p9.QID, error) {
	return f.makeNode(func() (fs.Entry, error) {
		return f.Files.Mknod(f.ctx, f.Caller, f.ino, name, uint32(mode), uint32(unix.Mkdev(major, minor)))
	})
}

func (f *file) Link(target p9.File, name string) error {
	linked := target.(*file)
	return f.change(func() error {
		_, err := f.Files.Link(f.ctx, f.Caller, linked.ino, f.ino, name)
		return err
	}, f, linked)
}

// RenameAt passes EXDEV on, because the client is a mount, on which programs copy by themselves.
func (f *file) RenameAt(name string, dir p9.File, newName string) error {
	to := dir.(*file)
	return f.change(func() error { return f.Files.Rename(f.ctx, f.Caller, f.ino, name, to.ino, newName, 0) }, f, to)
}

// UnlinkAt also serves Tremove, for which the library passes no flags even for a directory.
func (f *file) UnlinkAt(name string, flags uint32) error {
	return f.change(func() error {
		if flags&unix.AT_REMOVEDIR == 0 {
			if err := f.Files.Unlink(f.ctx, f.Caller, f.ino, name); !errors.Is(err, errors.KindIsDir) {
				return err
			}
		}
		return f.Files.Rmdir(f.ctx, f.Caller, f.ino, name)
	}, f)
}

// Rename is for clients. The library's server calls RenameAt.
func (*file) Rename(p9.File, string) error { return linux.ENOSYS }

// Renamed runs under the library's rename lock, which excludes all calls that read the name.
func (f *file) Renamed(dir p9.File, name string) { f.parent, f.name = dir.(*file).ino, name }
