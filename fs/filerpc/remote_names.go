package filerpc

import (
	"context"

	"dfs/fs"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// Remote's calls about names and attributes.

// Lookup implements fs.FileSystem.
func (r *Remote) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (e fs.Entry, err error) {
	req := &filepb.NameRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name)}
	if c != nil && c.Keep != nil {
		return r.lookupAndKeep(ctx, req, c.Keep)
	}
	out, err := fetch(ctx, r.conn.Query, "lookup", filepb.FilesClient.Lookup, req)
	return entryOf(out), err
}

// GetAttr implements fs.FileSystem.
func (r *Remote) GetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino) (e fs.Entry, err error) {
	req := &filepb.InodeRequest{Caller: r.caller(c), Ino: uint64(ino)}
	out, err := fetch(ctx, r.conn.Query, "stat", filepb.FilesClient.GetAttr, req)
	return entryOf(out), err
}

// SetAttr implements fs.FileSystem.
func (r *Remote) SetAttr(ctx context.Context, c *fs.Caller, ino fs.Ino, h fs.Handle, s fs.SetAttr) (e fs.Entry, err error) {
	req := &filepb.SetAttrRequest{Caller: r.caller(c), Ino: uint64(ino), Mode: s.Mode, Uid: s.UID, Gid: s.GID, Size: s.Size,
		Atime: optionalTime(s.Atime), Mtime: optionalTime(s.Mtime), AtimeNow: s.AtimeNow, MtimeNow: s.MtimeNow, KillPriv: s.KillPriv}
	set := func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		req.Handle = h
		out, err := a.Files.SetAttr(ctx, req)
		e, err = changed(out, err)
		return err
	}
	if h != 0 {
		err = r.changeThrough(ctx, h, "setattr", set)
	} else {
		err = r.conn.Change(ctx, "setattr", func(ctx context.Context, a *fileconn.Attachment) error { return set(ctx, a, nil) })
	}
	return e, err
}

// Access implements fs.FileSystem.
func (r *Remote) Access(ctx context.Context, c *fs.Caller, ino fs.Ino, mask uint32) error {
	req := &filepb.AccessRequest{Caller: r.caller(c), Ino: uint64(ino), Mask: mask}
	return send(ctx, r.conn.Query, "access", filepb.FilesClient.Access, req)
}

// Readlink implements fs.FileSystem.
func (r *Remote) Readlink(ctx context.Context, c *fs.Caller, ino fs.Ino) (target string, err error) {
	req := &filepb.InodeRequest{Caller: r.caller(c), Ino: uint64(ino)}
	out, err := fetch(ctx, r.conn.Query, "readlink", filepb.FilesClient.Readlink, req)
	return string(out.GetText()), err
}

// Mknod implements fs.FileSystem.
func (r *Remote) Mknod(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, mode, rdev uint32) (fs.Entry, error) {
	req := &filepb.MakeRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name), Mode: mode, Rdev: rdev}
	return changed(fetch(ctx, r.conn.Change, "mknod", filepb.FilesClient.Mknod, req))
}

// Mkdir implements fs.FileSystem.
func (r *Remote) Mkdir(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, mode uint32) (fs.Entry, error) {
	req := &filepb.MakeRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name), Mode: mode}
	return changed(fetch(ctx, r.conn.Change, "mkdir", filepb.FilesClient.Mkdir, req))
}

// Symlink implements fs.FileSystem.
func (r *Remote) Symlink(ctx context.Context, c *fs.Caller, dir fs.Ino, name, target string) (fs.Entry, error) {
	req := &filepb.MakeRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name), Target: []byte(target)}
	return changed(fetch(ctx, r.conn.Change, "symlink", filepb.FilesClient.Symlink, req))
}

// Link implements fs.FileSystem.
func (r *Remote) Link(ctx context.Context, c *fs.Caller, ino, dir fs.Ino, name string) (e fs.Entry, err error) {
	req := &filepb.LinkRequest{Caller: r.caller(c), Ino: uint64(ino), Dir: uint64(dir), Name: []byte(name)}
	return changed(fetch(ctx, r.conn.Change, "link", filepb.FilesClient.Link, req))
}

// Unlink implements fs.FileSystem.
func (r *Remote) Unlink(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) error {
	req := &filepb.NameRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name)}
	return send(ctx, r.conn.Change, "unlink", filepb.FilesClient.Unlink, req)
}

// Rmdir implements fs.FileSystem.
func (r *Remote) Rmdir(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) error {
	req := &filepb.NameRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name)}
	return send(ctx, r.conn.Change, "rmdir", filepb.FilesClient.Rmdir, req)
}

// Rename implements fs.FileSystem.
func (r *Remote) Rename(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, newDir fs.Ino, newName string, flags uint32) error {
	req := &filepb.RenameRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name), NewDir: uint64(newDir), NewName: []byte(newName), Flags: flags}
	return send(ctx, r.conn.Change, "rename", filepb.FilesClient.Rename, req)
}

// GetXattr implements fs.FileSystem.
func (r *Remote) GetXattr(ctx context.Context, c *fs.Caller, ino fs.Ino, name string) (value []byte, err error) {
	req := &filepb.XattrRequest{Caller: r.caller(c), Ino: uint64(ino), Name: []byte(name)}
	out, err := fetch(ctx, r.conn.Query, "getxattr", filepb.FilesClient.GetXattr, req)
	return out.GetData(), err
}

// SetXattr implements fs.FileSystem.
func (r *Remote) SetXattr(ctx context.Context, c *fs.Caller, ino fs.Ino, name string, value []byte, flags uint32) error {
	req := &filepb.XattrRequest{Caller: r.caller(c), Ino: uint64(ino), Name: []byte(name), Value: value, Flags: flags}
	return send(ctx, r.conn.Change, "setxattr", filepb.FilesClient.SetXattr, req)
}

// ListXattr implements fs.FileSystem.
func (r *Remote) ListXattr(ctx context.Context, c *fs.Caller, ino fs.Ino) (names []string, err error) {
	req := &filepb.InodeRequest{Caller: r.caller(c), Ino: uint64(ino)}
	out, err := fetch(ctx, r.conn.Query, "listxattr", filepb.FilesClient.ListXattr, req)
	for _, n := range out.GetNames() {
		names = append(names, string(n))
	}
	return names, err
}

// RemoveXattr implements fs.FileSystem.
func (r *Remote) RemoveXattr(ctx context.Context, c *fs.Caller, ino fs.Ino, name string) error {
	req := &filepb.XattrRequest{Caller: r.caller(c), Ino: uint64(ino), Name: []byte(name)}
	return send(ctx, r.conn.Change, "removexattr", filepb.FilesClient.RemoveXattr, req)
}
