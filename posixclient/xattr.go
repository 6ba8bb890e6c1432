package posixclient

import (
	"context"

	"dfs/internal/fileconn"
	"dfs/internal/wire/filepb"
)

// Llistxattr returns the names of the extended attributes of path. A symlink at path is not followed.
func (c *Client) Llistxattr(path string) (names []string, err error) {
	err = c.onInode("llistxattr", path, func(ino uint64) error {
		return c.conn.Call(c.ctx, "llistxattr "+path, func(ctx context.Context, a *fileconn.Attachment) error {
			reply, err := a.Files.ListXattr(ctx, &filepb.InodeRequest{Caller: c.caller(), Ino: ino})
			for _, name := range reply.GetNames() {
				names = append(names, string(name))
			}
			return err
		})
	})
	return names, err
}

// Lgetxattr returns the value of an extended attribute, or ENODATA. A symlink at path is not followed.
func (c *Client) Lgetxattr(path, name string) (value []byte, err error) {
	err = c.onInode("lgetxattr", path, func(ino uint64) error {
		return c.conn.Call(c.ctx, "lgetxattr "+path, func(ctx context.Context, a *fileconn.Attachment) error {
			reply, err := a.Files.GetXattr(ctx, &filepb.XattrRequest{Caller: c.caller(), Ino: ino, Name: []byte(name)})
			value = reply.GetData()
			return err
		})
	})
	return value, err
}

// Lsetxattr creates or replaces an extended attribute. A symlink at path is not followed.
func (c *Client) Lsetxattr(path, name string, value []byte) error {
	return c.onInode("lsetxattr", path, func(ino uint64) error {
		return c.change("lsetxattr "+path, func(ctx context.Context, files filepb.FilesClient) error {
			_, err := files.SetXattr(ctx, &filepb.XattrRequest{Caller: c.caller(), Ino: ino, Name: []byte(name), Value: value})
			return err
		})
	})
}

// onInode calls f with the inode number of path, without following a symlink at path.
func (c *Client) onInode(op, path string, f func(ino uint64) error) error {
	return pathError(op, path, anew(func() error {
		attr, err := c.resolve(path, false)
		if err != nil {
			return err
		}
		return f(attr.GetIno())
	}))
}
