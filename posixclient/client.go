// Package posixclient is the Go client of dfs: Open, Close, Read, Write and
// what goes with them, with POSIX flags and errors, against the file service of the
// nodes. It needs no mount, holds no lock and no block.
//
// # Contract
//
// A call that changes something returns once the change is durable on a
// majority of the nodes; every later call of any client or mount sees it.
// Errors are *os.PathError and *os.LinkError around a syscall.Errno, so
// errors.Is(err, fs.ErrNotExist) and errors.Is(err, syscall.ENOTEMPTY) work; where a
// context ended, errors.Is(err, context.Canceled) or DeadlineExceeded, too. When the node in use
// fails, the client goes on with another, and open files with it. A call that changes something is done once
// all the same: the nodes note its number with the change. Where they cannot tell its outcome any more (the client was away for
// minutes), that is told as an error (EIO); it is never repeated. Contexts bound every wait:
// see WithContext. All methods are safe for concurrent use.
//
// A write is sent in pieces of 1 MiB, each of them done whole and in one place: where two clients write one range at once, or append to one file, the
// bytes of a call of up to 1 MiB are all there, together, or have all been overwritten by the other's. Of a longer call this holds for each piece (the first MiB
// of the call, the next, …), and between the pieces other writes may come; programs that write more at once to what they share take turns.
// (A client that dies, or a context that ends, amid a call may leave the beginning of it.)
//
// An open file is opened again on another node by its inode number, with the permissions as they
// are then (its owner needs none), as soon as the node in use fails. One without a name (unlinked, or made with O_TMPFILE) stays by that; if the
// client finds no node within half a minute it is gone, and calls say so (ENOENT or ESTALE).
//
// The path /.dfs/snapshots/NAME leads to a snapshot, which is read-only. A listing of the root does not show .dfs.
// The directory /.dfs/by-time has the same snapshots, named by their time.
package posixclient

import (
	"cmp"
	"context"
	stderrors "errors"
	"os"
	"sync"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// rootIno is the root directory's inode number.
const rootIno = 1

// transferMax is the most one Read or Write call carries, in bytes.
const transferMax = 1 << 20

// Options says who the client is and how long it waits.
type Options struct {
	// Config is the configuration directory with the cluster's addresses and the client's credentials, as dfs login
	// writes it. If it is empty, $DFS_CONFIG and the default directories are tried as by the dfs command. The word "none"
	// means that no configuration is used.
	Config string
	// UID, GID, Groups are claimed. A certificate of the role client overrides them, and one of the role admin or mount
	// may claim any. A plain cluster squashes them to nobody unless its nodes allow them.
	UID, GID uint32
	Groups   []uint32
	Umask    uint32
	// Wait bounds the search for a node that answers (default 30 s; negative: for ever).
	Wait time.Duration
}

// Client is a connection to a cluster.
type Client struct {
	conn     *fileconn.Conn
	opt      Options
	ctx      context.Context
	view     uint64       // the snapshot in which requests name inodes; see tree.go
	dir      *resolvedDir // of WithDir, or nil
	top      *subtree     // of WithRoot, or nil
	unfollow func()       // ends the updates of the configuration's member list
}

// Dial makes a client of the cluster with these nodes ("host:port,host:port,…"
// split; any of them will do), and checks that one answers, and that they are of one cluster (KindForeign).
// Without addrs it uses those of the configuration. An address without a port has the default one.
func Dial(ctx context.Context, addrs []string, opt Options) (*Client, error) {
	addrs, err := parse.WithPorts(addrs)
	if err != nil {
		return nil, err
	}
	target, err := config.Resolve(opt.Config, addrs)
	if err != nil {
		return nil, err
	}
	return opt.Dial(ctx, target, fileconn.Unrestricted())
}

// For dfs's own packages: Dial connects to a resolved target, so it ignores opt.Config. Until Close, the client keeps
// the target's certificate and member list current.
func (opt Options) Dial(ctx context.Context, target *config.Target, connOpt fileconn.Options) (*Client, error) {
	opt.Wait = cmp.Or(opt.Wait, 30*time.Second)
	connOpt.MembersChanged = target.RememberMembers
	conn, err := fileconn.DialWith(ctx, target.Addrs, opt.Wait, target.Dial, connOpt)
	if err != nil {
		return nil, err
	}
	return &Client{conn: conn, opt: opt, ctx: context.Background(), unfollow: sync.OnceFunc(target.Follow())}, nil
}

// ParseAddrs splits a CLUSTER argument.
func ParseAddrs(s string) ([]string, error) { return parse.Addresses(s) }

// WithContext returns a client whose calls end with ctx; it shares the connection.
func (c *Client) WithContext(ctx context.Context) *Client {
	d := *c
	d.ctx = ctx
	return &d
}

// Close gives the connection up; open files become unusable.
func (c *Client) Close() error {
	c.conn.Close()
	c.unfollow()
	return nil
}

func (c *Client) caller() *filepb.Caller {
	return &filepb.Caller{Uid: c.opt.UID, Gid: c.opt.GID, Groups: c.opt.Groups, Umask: c.opt.Umask, View: c.view}
}

// pathError wraps err as os functions do.
func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &os.PathError{Op: op, Path: path, Err: posix(err)}
}

// posix makes an error that is a syscall.Errno for errors.Is, and keeps the text of those
// that an errno says too little about.
func posix(err error) error {
	no := errors.Errno(err)
	switch no {
	case syscall.ENOTDIR:
		return errNotDir
	case syscall.EIO, syscall.ETIMEDOUT, syscall.EINTR, syscall.EBADF, syscall.EMFILE, syscall.EINVAL, syscall.ESTALE:
		var de *errors.Error
		if stderrors.As(err, &de) && de.Text != "" && de.Text != no.Error() {
			return &textErrno{no, de}
		}
	}
	return no
}

// textErrno is an errno with an explanation.
type textErrno struct {
	no  syscall.Errno
	err *errors.Error
}

func (e *textErrno) Error() string        { return e.no.Error() + ": " + e.err.Error() }
func (e *textErrno) Is(target error) bool { return target == e.no || e.no.Is(target) }
func (e *textErrno) Unwrap() error        { return e.err }
func (e *textErrno) Timeout() bool        { return e.no.Timeout() }

// Stat follows symlinks.
func (c *Client) Stat(path string) (os.FileInfo, error) { return c.stat("stat", path, true) }

// Lstat does not follow the last component.
func (c *Client) Lstat(path string) (os.FileInfo, error) { return c.stat("lstat", path, false) }

func (c *Client) stat(op, path string, follow bool) (os.FileInfo, error) {
	var n node
	err := c.anew(func() (err error) {
		n, err = c.walk(path, follow)
		return err
	})
	if err != nil {
		return nil, pathError(op, path, err)
	}
	return n.info(baseName(path)), nil
}

// Mkdir makes a directory.
func (c *Client) Mkdir(path string, perm os.FileMode) error {
	return pathError("mkdir", path, c.anew(func() error { return c.mkdir(path, perm) }))
}

func (c *Client) mkdir(path string, perm os.FileMode) error {
	p, err := c.parent(path)
	if err != nil {
		return err
	}
	if !p.normal() {
		return errors.Of(errors.KindExist)
	}
	return change(c, "mkdir "+path, filepb.FilesClient.Mkdir,
		&filepb.MakeRequest{Caller: c.caller(), Dir: p.dir, Name: []byte(p.name), Mode: unixMode(perm)})
}

// MkdirAll makes a directory and what is missing above it.
func (c *Client) MkdirAll(path string, perm os.FileMode) error {
	info, err := c.Stat(path)
	if err != nil {
		if c.leadsIntoTree(path) { // or the loop below would hide the tree behind a real directory
			return &os.PathError{Op: "mkdir", Path: path, Err: syscall.EROFS}
		}
		for _, prefix := range prefixes(path) {
			if err := c.Mkdir(prefix, perm); err != nil && !c.isDir(prefix) {
				if stderrors.Is(err, os.ErrExist) {
					err = &os.PathError{Op: "mkdir", Path: prefix, Err: errNotDir}
				}
				return err
			}
		}
		info, err = c.Stat(path)
	}
	if err == nil && !info.IsDir() {
		err = &os.PathError{Op: "mkdir", Path: path, Err: errNotDir}
	}
	return err
}

func (c *Client) isDir(path string) bool {
	info, err := c.Stat(path)
	return err == nil && info.IsDir()
}

// Symlink makes path a symbolic link to target.
func (c *Client) Symlink(target, path string) error {
	r := &filepb.MakeRequest{Target: []byte(target)}
	return linkError("symlink", target, path, makeNode(c, "symlink", path, filepb.FilesClient.Symlink, r))
}

// makeNode runs a call that makes path, no directory: it completes r and sends it.
func makeNode[R any](c *Client, what, path string, method rpc[*filepb.MakeRequest, R], r *filepb.MakeRequest) error {
	return c.anew(func() error {
		p, err := c.newName(path)
		if err != nil {
			return err
		}
		r.Caller, r.Dir, r.Name = c.caller(), p.dir, []byte(p.name)
		return change(c, what+" "+path, method, r)
	})
}

// Mknod makes a FIFO, socket or device node: mode as mknod(2) takes it.
func (c *Client) Mknod(path string, mode, dev uint32) error {
	r := &filepb.MakeRequest{Mode: mode, Rdev: dev}
	return pathError("mknod", path, makeNode(c, "mknod", path, filepb.FilesClient.Mknod, r))
}

// Link gives the file at path one more name. A symlink at path is not followed.
func (c *Client) Link(path, newPath string) error {
	return linkError("link", path, newPath, c.withNode(path, false, func(old node) error {
		return old.c.link(old.GetIno(), newPath)
	}))
}

func (c *Client) link(ino uint64, newPath string) error {
	p, err := c.newName(newPath)
	if err != nil {
		return err
	}
	if c.view != liveView {
		return errors.Of(errors.KindCrossDevice)
	}
	return change(c, "link "+newPath, filepb.FilesClient.Link,
		&filepb.LinkRequest{Caller: c.caller(), Ino: ino, Dir: p.dir, Name: []byte(p.name)})
}

// Flags of Rename2, as in renameat2(2).
const (
	RenameNoReplace uint32 = 1
	RenameExchange  uint32 = 2
)

// Rename moves a name, replacing what is at the new one.
func (c *Client) Rename(path, newPath string) error { return c.Rename2(path, newPath, 0) }

// Rename2 is Rename with flags.
func (c *Client) Rename2(path, newPath string, flags uint32) error {
	return linkError("rename", path, newPath, c.anew(func() error { return c.rename(path, newPath, flags) }))
}

func (c *Client) rename(path, newPath string, flags uint32) error {
	from, err := c.parent(path)
	if err != nil {
		return err
	}
	to, err := c.parent(newPath)
	if err != nil {
		return err
	}
	if !from.normal() || !to.normal() {
		return errors.Of(errors.KindBusy)
	}
	if from.slash || to.slash {
		attr, err := c.lookup(from.dir, from.name)
		if err != nil {
			return err
		}
		if !isDir(attr) {
			return errors.Of(errors.KindNotDir)
		}
	}
	return change(c, "rename "+path, filepb.FilesClient.Rename,
		&filepb.RenameRequest{Caller: c.caller(), Dir: from.dir, Name: []byte(from.name),
			NewDir: to.dir, NewName: []byte(to.name), Flags: flags})
}

func linkError(op, path, newPath string, err error) error {
	if err == nil {
		return nil
	}
	return &os.LinkError{Op: op, Old: path, New: newPath, Err: posix(err)}
}

// Readlink returns a symlink's target.
func (c *Client) Readlink(path string) (target string, err error) {
	err = c.withNode(path, false, func(n node) (err error) {
		if n.virtual() {
			return errors.Of(errors.KindInvalid)
		}
		target, err = n.c.readlink(n.GetIno())
		return err
	})
	return target, pathError("readlink", path, err)
}

func (c *Client) readlink(ino uint64) (target string, err error) {
	r, err := query(c, "readlink", filepb.FilesClient.Readlink,
		&filepb.InodeRequest{Caller: c.caller(), Ino: ino})
	return string(r.GetText()), err
}

// setAttr changes attributes of the file at path.
func (c *Client) setAttr(op, path string, follow bool, r *filepb.SetAttrRequest) error {
	return pathError(op, path, c.anew(func() error {
		attr, err := c.resolve(path, follow)
		if err != nil {
			return err
		}
		r.Caller, r.Ino = c.caller(), attr.GetIno()
		return change(c, op+" "+path, filepb.FilesClient.SetAttr, r)
	}))
}

// Chmod changes the permission bits.
func (c *Client) Chmod(path string, mode os.FileMode) error {
	m := unixMode(mode)
	return c.setAttr("chmod", path, true, &filepb.SetAttrRequest{Mode: &m})
}

// Chown changes owner and group; -1 leaves one as it is.
func (c *Client) Chown(path string, uid, gid int) error {
	return c.setAttr("chown", path, true, chownRequest(uid, gid))
}

// Lchown is Chown of a symlink itself.
func (c *Client) Lchown(path string, uid, gid int) error {
	return c.setAttr("lchown", path, false, chownRequest(uid, gid))
}

func chownRequest(uid, gid int) *filepb.SetAttrRequest {
	r := &filepb.SetAttrRequest{}
	if uid >= 0 {
		u := uint32(uid)
		r.Uid = &u
	}
	if gid >= 0 {
		g := uint32(gid)
		r.Gid = &g
	}
	return r
}

// Chtimes sets access and modification time.
func (c *Client) Chtimes(path string, atime, mtime time.Time) error {
	return c.setAttr("chtimes", path, true, &filepb.SetAttrRequest{Atime: wireTime(atime), Mtime: wireTime(mtime)})
}

// Lchtimes is Chtimes of a symlink itself.
func (c *Client) Lchtimes(path string, atime, mtime time.Time) error {
	return c.setAttr("lchtimes", path, false, &filepb.SetAttrRequest{Atime: wireTime(atime), Mtime: wireTime(mtime)})
}

func wireTime(t time.Time) *filepb.Time {
	return &filepb.Time{Seconds: t.Unix(), Nanos: uint32(t.Nanosecond())}
}

// Truncate sets the size.
func (c *Client) Truncate(path string, size int64) error {
	if size < 0 {
		return &os.PathError{Op: "truncate", Path: path, Err: syscall.EINVAL}
	}
	s := uint64(size)
	return c.setAttr("truncate", path, true, &filepb.SetAttrRequest{Size: &s})
}

// Access checks as access(2) does: mask of 4 read, 2 write, 1 execute.
func (c *Client) Access(path string, mask uint32) error {
	return pathError("access", path, c.withNode(path, true, func(n node) error {
		if n.virtual() {
			return accessVirtual(mask)
		}
		_, err := query(c, "access "+path, filepb.FilesClient.Access,
			&filepb.AccessRequest{Caller: n.c.caller(), Ino: n.GetIno(), Mask: mask})
		return err
	}))
}

// Sync makes everything done through this client's node durable.
func (c *Client) Sync() error {
	_, err := query(c, "sync", filepb.FilesClient.SyncAll, &filepb.Empty{})
	return syscallError("sync", err)
}

// syscallError wraps the error of a call that names no path.
func syscallError(op string, err error) error {
	if err == nil {
		return nil
	}
	return &os.SyscallError{Syscall: op, Err: posix(err)}
}

// Usage is the space of the file system, in bytes.
type Usage struct {
	Total, Free, Available uint64
	FilesFree              uint64 // how many more files and directories there can be
}

// StatFS tells the space of the file system.
func (c *Client) StatFS() (Usage, error) {
	r, err := query(c, "statfs", filepb.FilesClient.StatFS, &filepb.Empty{})
	return usageOf(r), syscallError("statfs", err)
}
