package fs

import (
	"context"
	"maps"
	"slices"
	"syscall"

	"dfs/blockstore/damage"
	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/pool"
)

// rescueSession implements rescue.Session. It reads below Lookup, GetAttr and Read, which assume that the kernel gets
// their replies.
type rescueSession struct {
	s *Server
	// changed has the directories that have gained a name since the last Flush.
	changed map[uint64]bool
}

var _ rescue.Session = (*rescueSession)(nil)

// view calls f with an inode locked shared.
func (r *rescueSession) view(ctx context.Context, ino uint64, f func(*session, *node, *layout.Inode) error) error {
	return r.s.do(ctx, func(ss *session) error {
		return ss.nodes.withInode(damage.Report(ctx), shared(ino), func(n *node, in *layout.Inode) error {
			if err := f(ss, n, in); err != nil {
				return err
			}
			return ss.answer(ctx, false)
		})
	})
}

func (r *rescueSession) Inode(ctx context.Context, ino uint64) (found *layout.Inode, err error) {
	err = r.view(ctx, ino, func(_ *session, _ *node, in *layout.Inode) error {
		found = in
		return nil
	})
	return found, err
}

func (r *rescueSession) Lookup(ctx context.Context, e rescue.Entry) (*layout.Inode, error) {
	var found layout.Entry
	err := r.view(ctx, e.Dir, func(ss *session, n *node, _ *layout.Inode) (err error) {
		found, err = ss.find(ctx, n, e.Name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return r.Inode(ctx, found.Ino)
}

func (r *rescueSession) EntryOf(ctx context.Context, dir uint64) (rescue.Entry, error) {
	in, err := r.Inode(ctx, dir)
	if err != nil {
		return rescue.Entry{}, err
	}
	for cookie := uint64(0); ; {
		var batch []layout.Entry
		err := r.s.do(ctx, func(ss *session) (err error) {
			batch, _, _, err = ss.listNames(ctx, in.Parent, cookie, readDirBatch)
			return err
		})
		if err != nil {
			return rescue.Entry{}, err
		}
		if len(batch) == 0 {
			return rescue.Entry{}, errors.Of(errors.KindNotExist)
		}
		for _, e := range batch {
			if e.Ino == dir {
				return rescue.Entry{Dir: in.Parent, Name: e.Name}, nil
			}
			cookie = e.Cookie
		}
	}
}

func (r *rescueSession) Read(ctx context.Context, ino uint64, dst []byte, off, end uint64) (d rescue.Data, err error) {
	ctx = damage.Report(ctx)
	err = r.view(ctx, ino, func(_ *session, n *node, in *layout.Inode) error {
		d = rescue.Data{Inode: in}
		at, err := n.data.Seek(ctx, in, off, true)
		if errors.Is(err, errors.KindNoDevice) || err == nil && at >= end {
			return nil
		}
		if err != nil {
			return err
		}
		d.Off, d.Bytes = at, dst[:min(uint64(len(dst)), end-at, in.Size-at)]
		_, err = n.data.ReadAt(ctx, in, d.Bytes, at, pool.Random)
		n.data.Evict(at/blockSize, len(d.Bytes)/blockSize) // a large file would displace all that programs use
		return err
	})
	return d, err
}

func (r *rescueSession) FreeBytes(ctx context.Context, dir uint64) (uint64, error) {
	space, err := r.s.StatFSAt(ctx, nil, Ino(dir))
	return space.Avail * blockSize, err
}

func (r *rescueSession) Mkdir(ctx context.Context, e rescue.Entry, o rescue.Owner) (uint64, error) {
	c := &Caller{UID: o.UID, GID: o.GID}
	m, err := r.s.make(ctx, making{c: c, dir: e.Dir, name: e.Name, mode: syscall.S_IFDIR | o.Mode, inheritsNoAccess: true})
	if m.e.Attr.Ino != 0 {
		r.changed[e.Dir] = true
	}
	return uint64(m.e.Attr.Ino), err
}

func (r *rescueSession) Create(ctx context.Context, dir uint64, o rescue.Owner) (rescue.Copy, error) {
	m, err := r.s.make(ctx, making{
		c: &Caller{UID: o.UID, GID: o.GID}, dir: dir, tmpfile: true, mode: syscall.S_IFREG | o.Mode,
		open: true, flags: syscall.O_WRONLY, inheritsNoAccess: true,
	})
	return rescueCopy{r, m.e.Attr.Ino, m.id}, err
}

// Flush gives the locks of the changed directories back. The kernel has not made these changes, and only a revoke makes
// it forget the names and the listings that it has cached.
func (r *rescueSession) Flush(ctx context.Context) error {
	return r.s.do(ctx, func(ss *session) error {
		if err := ss.flush(ctx, 0); err != nil {
			return err
		}
		for _, dir := range slices.Sorted(maps.Keys(r.changed)) {
			if err := ss.be.Clerk.GiveBack(ctx, lockserver.LockID(dir)); err != nil {
				return err
			}
			delete(r.changed, dir)
		}
		return nil
	})
}

// rescueCopy implements rescue.Copy.
type rescueCopy struct {
	*rescueSession
	ino Ino
	h   Handle
}

func (c rescueCopy) Ino() uint64 { return uint64(c.ino) }

func (c rescueCopy) Write(ctx context.Context, data []byte, off uint64) error {
	_, err := c.s.Write(ctx, c.h, data, off, WriteOptions{Kind: IODirect, Position: AtOffset})
	return err
}

func (c rescueCopy) SetXattr(ctx context.Context, name string, value []byte) error {
	return c.s.SetXattr(ctx, nil, c.ino, name, value, 0)
}

func (c rescueCopy) Finish(ctx context.Context, in *layout.Inode) error {
	_, err := c.s.SetAttr(ctx, nil, c.ino, c.h, SetAttr{Size: &in.Size, Atime: new(in.Atime.Time()), Mtime: new(in.Mtime.Time())})
	return err
}

func (c rescueCopy) Link(ctx context.Context, e rescue.Entry) error {
	c.changed[e.Dir] = true
	_, err := c.s.Link(ctx, nil, c.ino, Ino(e.Dir), e.Name)
	return err
}

// Close ignores the report of lost data, which only a kernel's handle gives.
func (c rescueCopy) Close(ctx context.Context) { _ = c.s.Release(ctx, c.h) }
