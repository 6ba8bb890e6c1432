package posixclient

import (
	"context"
	"os"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/base/oflag"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// oTmpfile is the bit of O_TMPFILE beside O_DIRECTORY.
const oTmpfile = oflag.Unnamed

// createTries bounds how often O_CREAT looks again when others make and remove the name meanwhile.
const createTries = 100

// Open opens path with O_* flags; perm is for a file that O_CREAT or O_TMPFILE makes. O_DIRECTORY, O_NOFOLLOW,
// O_APPEND, O_EXCL, O_TRUNC, O_TMPFILE, O_SYNC and O_DSYNC mean what they do in open(2). A FIFO, socket or device cannot be opened (ENXIO).
func (c *Client) Open(path string, flags int, perm os.FileMode) (*File, error) {
	var f *File
	err := c.anew(func() (err error) {
		f, err = c.open(path, uint32(flags), perm)
		return err
	})
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return f, nil
}

// fileOf is a File of an inode, open nowhere yet.
func (c *Client) fileOf(path string, flags uint32, ino uint64, dir bool) *File {
	o := c.conn.NewOpen(ino, flags, dir, c.caller())
	return &File{c: c, path: path, open: o, flags: o.Flags(), dir: dir, position: fileconn.NewGate(), owner: o.Wanted()}
}

func (c *Client) open(path string, flags uint32, perm os.FileMode) (*File, error) {
	switch {
	case flags&oTmpfile != 0:
		return c.tmpfile(path, flags, perm)
	case flags&syscall.O_CREAT != 0:
		return c.create(path, flags, perm)
	}
	n, err := c.walk(path, flags&oflag.NoFollow == 0)
	if err != nil {
		return nil, err
	}
	return n.c.openFound(path, n.Attr, flags)
}

// openFound opens the inode that path led to.
func (c *Client) openFound(path string, attr *filepb.Attr, flags uint32) (*File, error) {
	switch {
	case flags&oflag.Directory != 0 && !isDir(attr):
		return nil, errors.Of(errors.KindNotDir)
	case isLink(attr):
		return nil, errors.Of(errors.KindLoop)
	case isDir(attr) && (flags&oflag.AccessMode != syscall.O_RDONLY || flags&(syscall.O_CREAT|syscall.O_TRUNC) != 0):
		return nil, errors.Of(errors.KindIsDir)
	case !isDir(attr) && attr.GetMode()&syscall.S_IFMT != syscall.S_IFREG: // a FIFO, socket or device, of which the nodes have but the name
		return nil, errors.Of(errors.KindNoDevice)
	}
	f := c.fileOf(path, flags, attr.GetIno(), isDir(attr))
	if c.view == virtualView {
		return f, nil
	}
	run := c.conn.Call
	if flags&syscall.O_TRUNC != 0 {
		run = c.conn.Change
	}
	err := run(c.ctx, "open "+path, func(ctx context.Context, a *fileconn.Attachment) error {
		return f.open.First(ctx, a, flags&^uint32(syscall.O_CREAT|syscall.O_EXCL))
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// create opens with O_CREAT: the file that is there, behind symlinks too, or a new one.
func (c *Client) create(path string, flags uint32, perm os.FileMode) (*File, error) {
	if flags&oflag.Directory != 0 {
		return nil, errors.Of(errors.KindInvalid)
	}
	exclusive := flags&syscall.O_EXCL != 0
	at, links := path, 0
	for range createTries {
		p, err := c.parent(at)
		if err != nil {
			return nil, err
		}
		if !p.normal() || p.slash {
			return nil, errors.Of(errors.KindIsDir)
		}
		if exclusive {
			return c.createExclusive(path, p, flags, perm)
		}
		attr, err := c.lookup(p.dir, p.name)
		switch {
		case errors.Is(err, errors.KindNotExist):
			f, err := c.createAt(path, p, flags, perm)
			if !errors.Is(err, errors.KindExist) {
				return f, err
			}
		case err != nil:
			return nil, err
		case isLink(attr) && flags&oflag.NoFollow == 0:
			if links++; links > symlinksMax {
				return nil, errors.Of(errors.KindLoop)
			}
			if at, err = c.readlink(attr.GetIno()); err != nil {
				return nil, err
			}
			if at[:1] != "/" {
				at = p.path + at
			}
		default:
			return c.openFound(path, attr, flags)
		}
	}
	return nil, errors.New(errors.KindAgain, "%s comes and goes all the time", path)
}

// createExclusive creates the file without a lookup first. As in open(2), EEXIST comes before a refusal to write.
func (c *Client) createExclusive(path string, p place, flags uint32, perm os.FileMode) (*File, error) {
	f, err := c.createAt(path, p, flags, perm)
	switch errors.Errno(err) {
	case syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT:
		if _, lookupErr := c.lookup(p.dir, p.name); lookupErr == nil {
			return nil, errors.Of(errors.KindExist)
		}
	}
	return f, err
}

// createAt makes the file; KindExist where it is there already.
func (c *Client) createAt(path string, p place, flags uint32, perm os.FileMode) (*File, error) {
	f := c.fileOf(path, flags, 0, false)
	err := c.conn.Change(c.ctx, "create "+path, func(ctx context.Context, a *fileconn.Attachment) error {
		_, err := f.open.Make(ctx, a, func(ctx context.Context) (*filepb.OpenResponse, error) {
			return a.Files.Create(ctx, &filepb.MakeRequest{Caller: c.caller(), Dir: p.dir, Name: []byte(p.name), Mode: unixMode(perm),
				Flags: filepb.OpenFlagsToWire(flags) | filepb.OpenExclusive, Client: c.conn.ID(), Number: f.open.Wanted()})
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// tmpfile makes a file without a name in the directory at path.
func (c *Client) tmpfile(path string, flags uint32, perm os.FileMode) (*File, error) {
	if flags&oflag.AccessMode == syscall.O_RDONLY || flags&syscall.O_CREAT != 0 {
		return nil, errors.Of(errors.KindInvalid)
	}
	dir, err := c.resolve(path, true)
	if err != nil {
		return nil, err
	}
	if !isDir(dir) {
		return nil, errors.Of(errors.KindNotDir)
	}
	flags &^= oTmpfile | oflag.Directory
	f := c.fileOf(path, flags, 0, false)
	err = c.conn.Change(c.ctx, "open "+path, func(ctx context.Context, a *fileconn.Attachment) error {
		_, err := f.open.Make(ctx, a, func(ctx context.Context) (*filepb.OpenResponse, error) {
			return a.Files.Tmpfile(ctx, &filepb.MakeRequest{Caller: c.caller(), Dir: dir.GetIno(), Mode: unixMode(perm),
				Flags: filepb.OpenFlagsToWire(flags), Client: c.conn.ID(), Number: f.open.Wanted()})
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}
