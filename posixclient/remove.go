package posixclient

import (
	stderrors "errors"
	"os"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// Unlink removes a name that is no directory.
func (c *Client) Unlink(path string) error {
	return pathError("unlink", path, c.anew(func() error { return c.unlink(path) }))
}

func (c *Client) unlink(path string) error {
	p, err := c.parent(path)
	if err != nil {
		return err
	}
	if !p.normal() {
		return errors.Of(errors.KindIsDir)
	}
	if p.slash {
		attr, err := c.lookup(p.dir, p.name)
		switch {
		case err != nil:
			return err
		case isDir(attr):
			return errors.Of(errors.KindIsDir)
		}
		return errors.Of(errors.KindNotDir)
	}
	return change(c, "unlink "+path, filepb.FilesClient.Unlink,
		&filepb.NameRequest{Caller: c.caller(), Dir: p.dir, Name: []byte(p.name)})
}

// Rmdir removes an empty directory.
func (c *Client) Rmdir(path string) error {
	return pathError("rmdir", path, c.anew(func() error { return c.rmdir(path) }))
}

func (c *Client) rmdir(path string) error {
	p, err := c.parent(path)
	if err != nil {
		return err
	}
	switch p.name {
	case ".":
		return errors.Of(errors.KindInvalid)
	case "..":
		return errors.Of(errors.KindNotEmpty)
	case "/":
		return errors.Of(errors.KindBusy)
	}
	return change(c, "rmdir "+path, filepb.FilesClient.Rmdir,
		&filepb.NameRequest{Caller: c.caller(), Dir: p.dir, Name: []byte(p.name)})
}

// Remove removes a file or an empty directory.
func (c *Client) Remove(path string) error {
	err := c.Unlink(path)
	if stderrors.Is(err, syscall.EISDIR) || stderrors.Is(err, syscall.EPERM) {
		if rerr := c.Rmdir(path); !stderrors.Is(rerr, syscall.ENOTDIR) {
			return rerr
		}
	}
	return err
}

// RemoveAll removes path and all below it; nil if there is nothing. A path that ends in "." or ".." is refused (EINVAL), as by rm(1): that
// directory itself could not be removed, so all in it would be by mistake.
func (c *Client) RemoveAll(path string) error {
	if name := baseName(path); name == "." || name == ".." {
		return &os.PathError{Op: "remove", Path: path, Err: syscall.EINVAL}
	}
	err := c.removeAll(path)
	if stderrors.Is(err, os.ErrNotExist) { // others remove it, too
		return nil
	}
	return err
}

func (c *Client) removeAll(path string) error {
	err := c.Remove(path)
	if !stderrors.Is(err, syscall.ENOTEMPTY) {
		return err
	}
	entries, err := c.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := c.RemoveAll(join(path, e.Name())); err != nil {
			return err
		}
	}
	return c.Rmdir(path)
}
