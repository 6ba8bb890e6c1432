package router

import (
	"context"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// The calls that name a node.

// Lookup implements fs.FileSystem. A real entry hides the virtual tree.
//
// The kernel looks a name up before it makes that name, and fails with EEXIST by itself if the lookup succeeds. So the
// tree is also hidden from a caller that is about to make a real entry of its name.
func (r *Router) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	b, ino, err := r.route(dir)
	if err != nil {
		return fs.Entry{}, err
	}
	if name == ".." && ino == b.root {
		return r.GetAttr(ctx, c, b.parent)
	}
	if name == ".." && b == &r.tree {
		return r.GetAttr(ctx, c, parentOf(dir))
	}
	e, err := b.files.Lookup(ctx, c, ino, name)
	if dir != fs.RootIno || name != r.treeName || !errors.Is(err, errors.KindNotExist) {
		return b.entry(e, err)
	}
	if c != nil && c.Task != nil && c.Task.Creates(name) {
		return fs.Entry{}, err // not cacheable, or the tree would stay hidden if the call fails
	}
	return r.GetAttr(ctx, c, treeNode)
}

// GetAttr implements fs.FileSystem.
func (r *Router) GetAttr(ctx context.Context, c *fs.Caller, node fs.Ino) (fs.Entry, error) {
	b, ino, err := r.route(node)
	if err != nil {
		return fs.Entry{}, err
	}
	return b.entry(b.files.GetAttr(ctx, c, ino))
}

// Access implements fs.FileSystem.
func (r *Router) Access(ctx context.Context, c *fs.Caller, node fs.Ino, mask uint32) error {
	b, ino, err := r.route(node)
	if err != nil {
		return err
	}
	return b.files.Access(ctx, c, ino, mask)
}

// Readlink implements fs.FileSystem.
func (r *Router) Readlink(ctx context.Context, c *fs.Caller, node fs.Ino) (string, error) {
	b, ino, err := r.route(node)
	if err != nil {
		return "", err
	}
	return b.files.Readlink(ctx, c, ino)
}

// GetXattr implements fs.FileSystem.
func (r *Router) GetXattr(ctx context.Context, c *fs.Caller, node fs.Ino, name string) ([]byte, error) {
	b, ino, err := r.route(node)
	if err != nil {
		return nil, err
	}
	return b.files.GetXattr(ctx, c, ino, name)
}

// ListXattr implements fs.FileSystem.
func (r *Router) ListXattr(ctx context.Context, c *fs.Caller, node fs.Ino) ([]string, error) {
	b, ino, err := r.route(node)
	if err != nil {
		return nil, err
	}
	return b.files.ListXattr(ctx, c, ino)
}

// SetAttr implements fs.FileSystem.
func (r *Router) SetAttr(ctx context.Context, c *fs.Caller, node fs.Ino, h fs.Handle, s fs.SetAttr) (fs.Entry, error) {
	ino, err := r.writable(node)
	if err != nil {
		return fs.Entry{}, err
	}
	return r.live.entry(r.live.files.SetAttr(ctx, c, ino, h&innerMask, s))
}

// SetXattr implements fs.FileSystem.
func (r *Router) SetXattr(ctx context.Context, c *fs.Caller, node fs.Ino, name string, value []byte, flags uint32) error {
	ino, err := r.writable(node)
	if err != nil {
		return err
	}
	return r.live.files.SetXattr(ctx, c, ino, name, value, flags)
}

// RemoveXattr implements fs.FileSystem.
func (r *Router) RemoveXattr(ctx context.Context, c *fs.Caller, node fs.Ino, name string) error {
	ino, err := r.writable(node)
	if err != nil {
		return err
	}
	return r.live.files.RemoveXattr(ctx, c, ino, name)
}

// Mknod implements fs.FileSystem.
func (r *Router) Mknod(ctx context.Context, c *fs.Caller, node fs.Ino, name string, mode, rdev uint32) (fs.Entry, error) {
	ino, err := r.writable(node)
	if err != nil {
		return fs.Entry{}, err
	}
	return r.live.entry(r.live.files.Mknod(ctx, c, ino, name, mode, rdev))
}

// Mkdir implements fs.FileSystem.
func (r *Router) Mkdir(ctx context.Context, c *fs.Caller, node fs.Ino, name string, mode uint32) (fs.Entry, error) {
	ino, err := r.writable(node)
	if err != nil {
		return fs.Entry{}, err
	}
	return r.live.entry(r.live.files.Mkdir(ctx, c, ino, name, mode))
}

// Symlink implements fs.FileSystem.
func (r *Router) Symlink(ctx context.Context, c *fs.Caller, node fs.Ino, name, target string) (fs.Entry, error) {
	ino, err := r.writable(node)
	if err != nil {
		return fs.Entry{}, err
	}
	return r.live.entry(r.live.files.Symlink(ctx, c, ino, name, target))
}

// Unlink implements fs.FileSystem.
func (r *Router) Unlink(ctx context.Context, c *fs.Caller, node fs.Ino, name string) error {
	ino, err := r.writable(node)
	if err != nil {
		return err
	}
	return r.live.files.Unlink(ctx, c, ino, name)
}

// Rmdir implements fs.FileSystem.
func (r *Router) Rmdir(ctx context.Context, c *fs.Caller, node fs.Ino, name string) error {
	ino, err := r.writable(node)
	if err != nil {
		return err
	}
	return r.live.files.Rmdir(ctx, c, ino, name)
}

// Link implements fs.FileSystem.
func (r *Router) Link(ctx context.Context, c *fs.Caller, node, dir fs.Ino, name string) (fs.Entry, error) {
	dir, err := r.writable(dir)
	if err != nil {
		return fs.Entry{}, err
	}
	if node > innerMask {
		return fs.Entry{}, errors.Of(errors.KindCrossDevice)
	}
	return r.live.entry(r.live.files.Link(ctx, c, r.live.swap(node), dir, name))
}

// Rename implements fs.FileSystem.
func (r *Router) Rename(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, newDir fs.Ino, newName string, flags uint32) error {
	dir, err := r.writable(dir)
	if err == nil {
		newDir, err = r.writable(newDir)
	}
	if err != nil {
		return err
	}
	return r.live.files.Rename(ctx, c, dir, name, newDir, newName, flags)
}

// Forgotten implements fs.FileSystem.
func (r *Router) Forgotten(node fs.Ino) {
	if node <= innerMask {
		r.live.files.Forgotten(r.live.swap(node))
	}
}
