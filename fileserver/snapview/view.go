package snapview

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"syscall"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/withheld"
)

// view is the file system of one snapshot.
//
// Nobody invalidates a kernel's cache when the snapshot is removed. So the kernel may keep no pages from one open to the
// next, and a file's attributes only briefly, which package fuse sees to. It then asks again, and gets KindStale. It may
// not keep a file's name, whose lookup checks the caller's rights.
type view struct {
	ReadOnly
	pool *Pool
	id   blockstore.View
}

var _ fs.FileSystem = view{}

// openFile is what it takes to reopen a handle after its server was evicted.
type openFile struct {
	ino fs.Ino
	dir bool
	by  *fs.Caller // who has opened a directory; nil if the listing is not filtered
}

// ask calls f with the snapshot's file server.
func ask[T any](ctx context.Context, v view, f func(*fs.Server) (T, error)) (result T, err error) {
	err = v.pool.use(ctx, v.id, func(s *server) error {
		result, err = f(s.files)
		return err
	})
	return result, err
}

// shown returns an entry as a view shows it.
func shown(e fs.Entry, err error) (fs.Entry, error) {
	e.NameCacheable = e.NameCacheable && (err != nil || isDir(&e.Attr))
	removePrivilege(&e.Attr)
	return e, err
}

func (v view) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	return shown(ask(ctx, v, func(s *fs.Server) (fs.Entry, error) {
		e, err := s.Lookup(ctx, c, dir, name)
		if isPlaceholder := errors.Is(err, errors.KindNotExist) && withheld.IsName(name); isPlaceholder {
			if v.readerOf(c, s) != nil {
				err = errors.Of(errors.KindAccess)
			}
			return fs.Entry{}, err // a kernel must not keep root's ENOENT for other users
		}
		if err != nil {
			return e, err
		}
		if err := v.readerOf(c, s).checkEntry(ctx, dir, name, &e.Attr); err != nil {
			return fs.Entry{}, err
		}
		return e, nil
	}))
}

func (v view) GetAttr(ctx context.Context, _ *fs.Caller, ino fs.Ino) (fs.Entry, error) {
	return shown(ask(ctx, v, func(s *fs.Server) (fs.Entry, error) { return s.GetAttr(ctx, nil, ino) }))
}

func (v view) Access(ctx context.Context, c *fs.Caller, ino fs.Ino, mask uint32) error {
	if mask&layout.MayWrite != 0 {
		return errReadOnly()
	}
	return v.pool.use(ctx, v.id, func(s *server) error { return s.files.Access(ctx, c, ino, mask) })
}

func (v view) Readlink(ctx context.Context, c *fs.Caller, ino fs.Ino) (string, error) {
	return ask(ctx, v, func(s *fs.Server) (string, error) { return s.Readlink(ctx, c, ino) })
}

func (v view) GetXattr(ctx context.Context, c *fs.Caller, ino fs.Ino, name string) ([]byte, error) {
	if name == capabilityXattr {
		return nil, errors.Of(errors.KindNoAttr)
	}
	return ask(ctx, v, func(s *fs.Server) ([]byte, error) {
		if strings.HasPrefix(name, "user.") {
			if err := v.readerOf(c, s).checkXattrs(ctx, ino); err != nil {
				return nil, cmp.Or(unlessRefused(err), errors.Of(errors.KindNoAttr))
			}
		}
		return s.GetXattr(ctx, c, ino, name)
	})
}

func (v view) ListXattr(ctx context.Context, c *fs.Caller, ino fs.Ino) ([]string, error) {
	names, err := ask(ctx, v, func(s *fs.Server) ([]string, error) {
		if err := v.readerOf(c, s).checkXattrs(ctx, ino); err != nil {
			return nil, unlessRefused(err)
		}
		return s.ListXattr(ctx, c, ino)
	})
	return slices.DeleteFunc(names, func(name string) bool { return name == capabilityXattr }), err
}

func unlessRefused(err error) error {
	if errors.Is(err, errors.KindAccess) {
		return nil
	}
	return err
}

func (v view) Open(ctx context.Context, c *fs.Caller, ino fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	if flags&syscall.O_ACCMODE != syscall.O_RDONLY || flags&syscall.O_TRUNC != 0 {
		return 0, fs.OpenInfo{}, errReadOnly()
	}
	h, err := v.open(ctx, c, openFile{ino: ino}, flags)
	return h, fs.OpenInfo{}, err
}

func (v view) OpenDir(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Handle, error) {
	return v.open(ctx, c, openFile{ino: ino, dir: true}, 0)
}

func (v view) open(ctx context.Context, c *fs.Caller, file openFile, flags uint32) (h fs.Handle, err error) {
	p := v.pool
	err = p.use(ctx, v.id, func(s *server) error {
		e, err := s.files.GetAttr(ctx, nil, file.ino)
		if err != nil {
			return err
		}
		if e.Attr.Nlink == 0 { // the last close of an orphan would make the server try to free it
			return errors.Of(errors.KindStale)
		}
		r := v.readerOf(c, s.files)
		if err := r.checkOpen(ctx, &e.Attr); err != nil {
			return err
		}
		if r != nil && file.dir {
			r.LoadGroups() // the task may end before the listing does
			file.by = new(r.Caller)
		}
		inner, err := s.open(ctx, c, file, flags)
		if err != nil {
			return err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.last++
		h = p.last
		p.opens[h], s.handles[h] = file, inner
		return nil
	})
	return h, err
}

func (s *server) open(ctx context.Context, c *fs.Caller, file openFile, flags uint32) (fs.Handle, error) {
	if file.dir {
		return s.files.OpenDir(ctx, c, file.ino)
	}
	h, _, err := s.files.Open(ctx, c, file.ino, flags)
	return h, err
}

// through calls f with the server's own handle for h.
func (v view) through(ctx context.Context, h fs.Handle, f func(*fs.Server, fs.Handle) error) error {
	return v.pool.use(ctx, v.id, func(s *server) error {
		inner, err := v.pool.handleIn(ctx, s, h)
		if err != nil {
			return err
		}
		return f(s.files, inner)
	})
}

// handleIn returns the handle that h has in s. It reopens the file if s has replaced an evicted server.
func (p *Pool) handleIn(ctx context.Context, s *server, h fs.Handle) (fs.Handle, error) {
	for {
		p.mu.Lock()
		file, open := p.opens[h]
		inner := s.handles[h]
		p.mu.Unlock()
		switch {
		case !open:
			return 0, errors.Of(errors.KindBadHandle)
		case inner != 0:
			return inner, nil
		}
		inner, err := s.open(ctx, nil, file, syscall.O_RDONLY)
		if err != nil {
			return 0, err
		}
		p.mu.Lock()
		if _, open = p.opens[h]; open && s.handles[h] == 0 {
			s.handles[h] = inner
		} else {
			_ = s.files.Release(ctx, inner) // a concurrent call has reopened or released h
		}
		p.mu.Unlock()
	}
}

func (v view) Read(ctx context.Context, h fs.Handle, dst []byte, off uint64, _ fs.ReadOptions) (n int, err error) {
	err = v.through(ctx, h, func(s *fs.Server, h fs.Handle) error {
		n, err = s.Read(ctx, h, dst, off, fs.ReadOptions{Kind: fs.IODirect})
		return err
	})
	return n, err
}

func (v view) Seek(ctx context.Context, h fs.Handle, off uint64, whence int) (at uint64, err error) {
	err = v.through(ctx, h, func(s *fs.Server, h fs.Handle) error {
		at, err = s.Seek(ctx, h, off, whence)
		return err
	})
	return at, err
}

func (v view) ReadDir(ctx context.Context, h fs.Handle, cookie uint64, plus bool, yield func(fs.DirEntry) bool) error {
	v.pool.mu.Lock()
	dir := v.pool.opens[h]
	v.pool.mu.Unlock()
	show := func(d fs.DirEntry) bool {
		if !plus {
			d.Entry = nil
		} else if d.Entry != nil {
			*d.Entry, _ = shown(*d.Entry, nil)
		}
		return yield(d)
	}
	return v.through(ctx, h, func(s *fs.Server, h fs.Handle) error {
		if r := v.readerOf(dir.by, s); r != nil {
			return filteredDir{reader: r, handle: h, ino: dir.ino}.read(ctx, cookie, show)
		}
		return s.ReadDir(ctx, h, cookie, plus, show)
	})
}

func (v view) Release(ctx context.Context, h fs.Handle) error {
	p := v.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.opens[h]; !open {
		return errors.Of(errors.KindBadHandle)
	}
	delete(p.opens, h)
	for _, s := range p.servers {
		if inner := s.handles[h]; inner != 0 {
			delete(s.handles, h)
			return s.files.Release(ctx, inner)
		}
	}
	return nil
}

func (v view) ReleaseDir(ctx context.Context, h fs.Handle) error { return v.Release(ctx, h) }
