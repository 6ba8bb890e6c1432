package posixclient

import (
	"path"

	"dfs/internal/base/errors"
)

// subtree is the directory that a client takes for the root.
type subtree struct{ ino uint64 }

// WithRoot returns a client that is confined to dir, as by chroot(2): neither ".." nor a symbolic link leads out.
// Its /.dfs/snapshots shows this directory under whatever name it had, and never another one that had its path.
// It shares the connection.
//
// dir must not lead through a symbolic link (ENOTDIR). The client stays in the directory if that is renamed.
// An open directory that is moved out can no longer be listed or changed (ESTALE). An open file stays open.
func (c *Client) WithRoot(dir string) (*Client, error) {
	names := split(path.Clean("/" + dir))
	if len(names) == 0 {
		return c, nil
	}
	n, err := c.descend(c.topIno(), names)
	if err != nil {
		return nil, pathError("open", dir, err)
	}
	d := *c
	d.dir, d.top = nil, &subtree{n.GetIno()}
	return &d, nil
}

// topIno is the inode of the live file system at which paths begin.
func (c *Client) topIno() uint64 {
	if c.top == nil {
		return rootIno
	}
	return c.top.ino
}

// checkInside refuses an open directory that has left the directory of WithRoot.
func (f *File) checkInside() error {
	if !f.dir || f.c.top == nil || f.c.view != liveView {
		return nil
	}
	err := f.c.ascendToTop(f.Ino())
	if errors.Is(err, errors.KindAccess) { // a directory that may not be searched hides its parent
		if n, walkErr := f.c.walk(f.path, true); walkErr == nil && n.c.view == liveView && n.GetIno() == f.Ino() {
			return nil
		}
	}
	return err
}

func (c *Client) ascendToTop(dir uint64) error {
	const depthMax = 4096
	for depth := 0; dir != c.top.ino; depth++ {
		if dir == rootIno || depth == depthMax {
			return errors.Of(errors.KindStale)
		}
		parent, err := c.lookup(dir, "..")
		if err != nil {
			return err
		}
		dir = parent.GetIno()
	}
	return nil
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
