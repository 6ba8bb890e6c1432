package filerpc

import (
	"context"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// confined is the file system as one request of a client with a certificate sees it. It overrides every method that
// takes an inode number. The check is part of the call, so a change is checked after it has waited for its session,
// and the retry of a change that is done already is not checked again.
type confined struct {
	FileSystem
	subtree
}

// tree returns the file system for a request of caller that names these inodes.
func (s *Server) tree(ctx context.Context, caller *filepb.Caller, inodes ...uint64) (FileSystem, error) {
	id, untrusted := clientOf(ctx)
	var proof *filepb.Proof
	var err error
	if untrusted {
		if proof, err = proofOf(ctx); err != nil {
			return nil, err
		}
		if proof.GetDir() != 0 {
			inodes = append(inodes, proof.GetDir())
		}
	}
	f, err := s.files(ctx, inodes...)
	if err != nil {
		return nil, err
	}
	view := blockstore.View(caller.GetView())
	f = inView(f, view)
	if !untrusted {
		return f, nil
	}
	var below fs.FileSystem = f
	if id.Item != nil && view != blockstore.Live {
		return nil, errors.New(errors.KindAccess, "a public link reaches no snapshot")
	}
	if id.Item != nil {
		below = linked{FileSystem: f, item: *id.Item}
	} else if tops := account.TopsOf(id); tops != nil {
		below = household{FileSystem: f, home: account.Home(tops[0]), namedIn: fs.Ino(proof.GetDir()),
			name: string(proof.GetName())}
	}
	return &confined{f, subtree{files: below, view: view, id: id, tickets: &s.tickets, proof: proof}}, nil
}

// withOutcome admits the inode that an earlier request of the client's own session has made or opened, or that
// this request has looked up.
func withOutcome(f FileSystem, done *fs.Outcome) FileSystem {
	if c, ok := f.(*confined); ok {
		c.known = done.Ino
	}
	return f
}

// revisit returns the file system for a later request on an open directory, which may have left the subtree since.
func (c *confined) revisit(ctx context.Context, dir fs.Ino) (FileSystem, error) {
	next := *c
	next.root = 0
	_, err := next.admitDir(ctx, dir)
	if err == nil && next.root != c.root {
		err = errOutside(dir)
	}
	return &next, err
}

func (c *confined) Lookup(ctx context.Context, who *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	dir, err := c.admitDir(ctx, dir)
	if err != nil {
		return fs.Entry{}, err
	}
	if name != ".." {
		return c.shownEntry(c.files.Lookup(ctx, who, dir, name))
	}
	if dir == c.root {
		return c.shownEntry(c.files.Lookup(ctx, who, dir, "."))
	}
	e, err := c.files.Lookup(ctx, who, dir, name)
	if err == nil { // dir may have left the subtree since it was admitted
		_, err = c.admitDir(ctx, e.Attr.Ino)
	}
	return c.shownEntry(e, err)
}

func (c *confined) ReadDir(ctx context.Context, h fs.Handle, cookie uint64, plus bool, yield func(fs.DirEntry) bool) error {
	var self fs.Ino
	return c.files.ReadDir(ctx, h, cookie, plus, func(d fs.DirEntry) bool {
		d.Ino = c.shown(d.Ino)
		if d.Name == "." {
			self = d.Ino
		}
		if d.Name == ".." && self == fs.RootIno {
			d.Ino = self
		}
		return yield(d)
	})
}

func (c *confined) SetAttr(ctx context.Context, who *fs.Caller, ino fs.Ino, h fs.Handle, a fs.SetAttr) (fs.Entry, error) {
	needs := mayUseAttrs
	if a.Size != nil {
		needs = mayEditData
	}
	ino, err := c.admit(ctx, ino, needs)
	if err != nil {
		return fs.Entry{}, err
	}
	return c.shownEntry(c.files.SetAttr(ctx, who, ino, h, a))
}

func (c *confined) Access(ctx context.Context, who *fs.Caller, ino fs.Ino, mask uint32) error {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err == nil && mask&layout.MayWrite != 0 {
		err = mayWrite(ctx)
	}
	if err != nil {
		return err
	}
	return c.files.Access(ctx, who, ino, mask)
}

func (c *confined) Open(ctx context.Context, who *fs.Caller, ino fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	ino, err := c.admit(ctx, ino, rightsOf(flags))
	if err == nil && rightsOf(flags)&mayEditData != 0 {
		err = mayWrite(ctx)
	}
	if err != nil {
		return 0, fs.OpenInfo{}, err
	}
	return c.files.Open(ctx, who, ino, flags)
}

// Link accepts a ticket only for a file without a name, such as one from O_TMPFILE. Otherwise a client could bring
// back a file that was moved out of its subtree.
func (c *confined) Link(ctx context.Context, who *fs.Caller, ino, dir fs.Ino, name string) (fs.Entry, error) {
	needs := mayLink
	if c.hasTicket(ino, mayEditData) {
		if e, err := c.files.GetAttr(ctx, who, ino); err == nil && e.Attr.Nlink == 0 {
			needs = mayEditData
		}
	}
	ino, err := c.admit(ctx, ino, needs)
	if err == nil {
		dir, err = c.admitEntry(ctx, dir, name)
	}
	if err != nil {
		return fs.Entry{}, err
	}
	return c.files.Link(ctx, who, ino, dir, name)
}

func (c *confined) Rename(ctx context.Context, who *fs.Caller, dir fs.Ino, name string, newDir fs.Ino, newName string, flags uint32) error {
	dir, err := c.admitEntry(ctx, dir, name)
	if err == nil {
		newDir, err = c.admitEntry(ctx, newDir, newName)
	}
	if err != nil {
		return err
	}
	return c.files.Rename(ctx, who, dir, name, newDir, newName, flags)
}

func (c *confined) GetAttr(ctx context.Context, who *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err != nil {
		return fs.Entry{}, err
	}
	return c.shownEntry(c.files.GetAttr(ctx, who, ino))
}

func (c *confined) Readlink(ctx context.Context, who *fs.Caller, ino fs.Ino) (string, error) {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err != nil {
		return "", err
	}
	return c.files.Readlink(ctx, who, ino)
}

func (c *confined) Mknod(ctx context.Context, who *fs.Caller, dir fs.Ino, name string, mode, rdev uint32) (fs.Entry, error) {
	dir, err := c.admitEntry(ctx, dir, name)
	if err != nil {
		return fs.Entry{}, err
	}
	return c.files.Mknod(ctx, who, dir, name, mode, rdev)
}

func (c *confined) Mkdir(ctx context.Context, who *fs.Caller, dir fs.Ino, name string, mode uint32) (fs.Entry, error) {
	dir, err := c.admitEntry(ctx, dir, name)
	if err != nil {
		return fs.Entry{}, err
	}
	return c.files.Mkdir(ctx, who, dir, name, mode)
}

func (c *confined) Symlink(ctx context.Context, who *fs.Caller, dir fs.Ino, name, target string) (fs.Entry, error) {
	dir, err := c.admitEntry(ctx, dir, name)
	if err != nil {
		return fs.Entry{}, err
	}
	return c.files.Symlink(ctx, who, dir, name, target)
}

func (c *confined) Unlink(ctx context.Context, who *fs.Caller, dir fs.Ino, name string) error {
	dir, err := c.admitEntry(ctx, dir, name)
	if err != nil {
		return err
	}
	return c.files.Unlink(ctx, who, dir, name)
}

func (c *confined) Rmdir(ctx context.Context, who *fs.Caller, dir fs.Ino, name string) error {
	dir, err := c.admitEntry(ctx, dir, name)
	if err != nil {
		return err
	}
	return c.files.Rmdir(ctx, who, dir, name)
}

func (c *confined) Create(ctx context.Context, who *fs.Caller, dir fs.Ino, name string, mode, flags uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	dir, err := c.admitEntry(ctx, dir, name)
	if err != nil {
		return fs.Entry{}, 0, fs.OpenInfo{}, err
	}
	return c.files.Create(ctx, who, dir, name, mode, flags)
}

func (c *confined) Tmpfile(ctx context.Context, who *fs.Caller, dir fs.Ino, mode, flags uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	dir, err := c.admitDir(ctx, dir)
	if err != nil {
		return fs.Entry{}, 0, fs.OpenInfo{}, err
	}
	return c.files.Tmpfile(ctx, who, dir, mode, flags)
}

func (c *confined) OpenDir(ctx context.Context, who *fs.Caller, dir fs.Ino) (fs.Handle, error) {
	dir, err := c.admitDir(ctx, dir)
	if err != nil {
		return 0, err
	}
	return c.files.OpenDir(ctx, who, dir)
}

func (c *confined) GetXattr(ctx context.Context, who *fs.Caller, ino fs.Ino, name string) ([]byte, error) {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err != nil {
		return nil, err
	}
	return c.files.GetXattr(ctx, who, ino, name)
}

func (c *confined) SetXattr(ctx context.Context, who *fs.Caller, ino fs.Ino, name string, value []byte, flags uint32) error {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err != nil {
		return err
	}
	return c.files.SetXattr(ctx, who, ino, name, value, flags)
}

func (c *confined) ListXattr(ctx context.Context, who *fs.Caller, ino fs.Ino) ([]string, error) {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err != nil {
		return nil, err
	}
	return c.files.ListXattr(ctx, who, ino)
}

func (c *confined) RemoveXattr(ctx context.Context, who *fs.Caller, ino fs.Ino, name string) error {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err != nil {
		return err
	}
	return c.files.RemoveXattr(ctx, who, ino, name)
}
