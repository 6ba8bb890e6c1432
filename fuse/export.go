package fuse

import (
	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// lookupByHandle answers the LOOKUP of "." or "..", which the kernel sends only to resolve a file handle whose inode
// it has evicted (fuse_get_dentry, fuse_get_parent). No other file gets its number, so that identifies the file.
// The reply has no timeouts: it names no directory entry, and the kernel asks for the attributes before it uses them.
func (c *conn) lookupByHandle(r *inflight, name string, out *gofuse.EntryOut) gofuse.Status {
	var e fs.Entry
	var err error
	if name == "." {
		e, err = c.inodeOfHandle(r)
	} else {
		e, err = c.fs.Lookup(r, &r.caller, fs.Ino(r.ino), name)
	}
	if err != nil {
		return c.status(r, err)
	}
	c.fillEntry(r, r.ino, name, &fs.Entry{Attr: e.Attr}, out)
	return gofuse.OK
}

// inodeOfHandle finds the file of a handle, which comes from a program and may hold any number.
// A file without a name is stale, as on ext4.
func (c *conn) inodeOfHandle(r *inflight) (fs.Entry, error) {
	ino := fs.Ino(r.ino)
	// The number may never have been allocated. Nodes check a thin mount's numbers.
	if err := c.fs.Given(r, ino); err != nil {
		return fs.Entry{}, err
	}
	e, err := c.fs.GetAttr(r, &r.caller, ino)
	if err == nil && e.Attr.Nlink == 0 {
		err = errors.Of(errors.KindStale)
	}
	return e, err
}
