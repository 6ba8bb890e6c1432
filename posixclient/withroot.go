package posixclient

import (
	"path"
	"slices"

	"dfs/internal/base/errors"
)

// subtree is the directory that a client takes for the root.
type subtree struct {
	ino   uint64
	names []string // its path from the real root
}

// WithRoot returns a client that is confined to dir, as by chroot(2): neither ".." nor a symbolic link leads out.
// Its /.dfs/snapshots shows dir in each snapshot that has dir. It shares the connection.
//
// dir must not lead through a symbolic link (ENOTDIR). The client stays in the directory if that is renamed.
func (c *Client) WithRoot(dir string) (*Client, error) {
	names := split(path.Clean("/" + dir))
	if len(names) == 0 {
		return c, nil
	}
	n, err := c.descend(c.topIno(), names)
	if err != nil {
		return nil, pathError("open", dir, err)
	}
	if c.top != nil {
		names = slices.Concat(c.top.names, names)
	}
	d := *c
	d.dir, d.top = nil, &subtree{n.GetIno(), names}
	return &d, nil
}

// topIno is the inode of the live file system at which paths begin.
func (c *Client) topIno() uint64 {
	if c.top == nil {
		return rootIno
	}
	return c.top.ino
}

func (c *Client) topInSnapshot() (node, error) {
	n, err := c.descend(rootIno, c.top.names)
	if errors.Is(err, errors.KindNotDir) || errors.Is(err, errors.KindAccess) {
		err = errors.Of(errors.KindNotExist)
	}
	return n, err
}

// descend walks through directories only. names is not empty.
func (c *Client) descend(ino uint64, names []string) (n node, _ error) {
	for _, name := range names {
		attr, err := c.lookup(ino, name)
		if err != nil {
			return node{}, err
		}
		if !isDir(attr) {
			return node{}, errors.Of(errors.KindNotDir)
		}
		n, ino = node{attr, c}, attr.GetIno()
	}
	return n, nil
}
