package posixclient

import (
	"os"
	"strings"
	"sync/atomic"

	"dfs/internal/wire/filepb"
)

// resolvedDir is a directory whose path a client does not walk again.
type resolvedDir struct {
	prefix string // its path, ending in one slash
	attr   *filepb.Attr
	view   uint64
	stale  atomic.Bool // an inode was found removed, which may be this one
}

// WithDir returns a client that resolves the directory at path once, which saves a round trip for each component in
// later calls. It shares the connection.
//
// A path that consists of this path, a slash and one name is then looked up as by openat(2): in this directory, even
// if it is renamed, and without a new check of the permissions above it. If the directory is removed, its path is
// walked again. All other paths are resolved as usual.
func (c *Client) WithDir(path string) (*Client, error) {
	var n node
	err := c.anew(func() (err error) {
		n, err = c.walk(path, true)
		return err
	})
	if err != nil {
		return nil, pathError("open", path, err)
	}
	if !isDir(n.Attr) {
		return nil, &os.PathError{Op: "open", Path: path, Err: errNotDir}
	}
	d := *c
	d.dir = &resolvedDir{prefix: strings.TrimRight(path, "/") + "/", attr: n.Attr, view: n.c.view}
	return &d, nil
}

// resolvedParent returns the directory of WithDir and the name in it, if path names one of its entries.
func (c *Client) resolvedParent(path string) (dir node, name string, ok bool) {
	if c.dir == nil || c.dir.stale.Load() {
		return node{}, "", false
	}
	name, ok = strings.CutPrefix(path, c.dir.prefix)
	if !ok || name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
		return node{}, "", false
	}
	return node{c.dir.attr, c.at(c.dir.view)}, name, true
}
