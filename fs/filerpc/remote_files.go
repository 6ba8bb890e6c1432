package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// Remote's calls about open files and directories.

// direct says how a kernel may cache: not at all.
var direct = fs.OpenInfo{DirectIO: true}

// Open implements fs.FileSystem.
func (r *Remote) Open(ctx context.Context, c *fs.Caller, ino fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	o := r.conn.NewOpen(uint64(ino), flags, false, r.caller(c))
	run := r.conn.Call
	if flags&syscall.O_TRUNC != 0 {
		run = r.conn.Change
	}
	err := run(ctx, "open", func(ctx context.Context, a *fileconn.Attachment) error { return o.First(ctx, a, flags) })
	if err != nil {
		return 0, fs.OpenInfo{}, err
	}
	return r.keep(ctx, o), direct, nil
}

// creating is a call that makes a file and opens it.
type creating = rpc[*filepb.MakeRequest, *filepb.OpenResponse]

func (r *Remote) createOpen(ctx context.Context, what string, req *filepb.MakeRequest, flags uint32, call creating) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	var e fs.Entry
	o := r.conn.NewOpen(0, flags, false, req.Caller)
	req.Client, req.Number, req.Flags = r.conn.ID(), o.Wanted(), filepb.OpenFlagsToWire(flags)
	err := r.conn.Change(ctx, what, func(ctx context.Context, a *fileconn.Attachment) error {
		out, err := o.Make(ctx, a, func(ctx context.Context) (*filepb.OpenResponse, error) { return call(a.Files, ctx, req) })
		if err == nil {
			e = fs.Entry{Attr: attrFromWire(out.GetAttr())}
		}
		return err
	})
	if err != nil {
		return e, 0, fs.OpenInfo{}, err
	}
	return e, r.keep(ctx, o), direct, nil
}

// Create implements fs.FileSystem.
func (r *Remote) Create(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, mode, flags uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	req := &filepb.MakeRequest{Caller: r.caller(c), Dir: uint64(dir), Name: []byte(name), Mode: mode}
	return r.createOpen(ctx, "create", req, flags, filepb.FilesClient.Create)
}

// Tmpfile implements fs.FileSystem.
func (r *Remote) Tmpfile(ctx context.Context, c *fs.Caller, dir fs.Ino, mode, flags uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	req := &filepb.MakeRequest{Caller: r.caller(c), Dir: uint64(dir), Mode: mode}
	return r.createOpen(ctx, "tmpfile", req, flags, filepb.FilesClient.Tmpfile)
}

// Read implements fs.FileSystem.
func (r *Remote) Read(ctx context.Context, h fs.Handle, dst []byte, off uint64, _ fs.ReadOptions) (n int, err error) {
	for done := 0; ; {
		part := dst[done:min(len(dst), done+DataBytesMax)]
		err = r.through(ctx, h, "read", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
			into := filepb.DataInto{Data: part}
			err := a.CC.Invoke(ctx, filepb.Files_Read_FullMethodName, &filepb.ReadRequest{Handle: h, Offset: off + uint64(done), Length: uint32(len(part))}, &into)
			n = into.N
			return err
		})
		if err != nil {
			return done, err
		}
		if done += n; n < len(part) || done == len(dst) {
			return done, nil
		}
	}
}

// Write goes in calls of at most DataBytesMax, each whole, but in a full store: there one may end early, and the next
// one tells why. What is sent is a copy: a call that its context ends may go on sending for a moment, while data is its
// owner's again.
func (r *Remote) Write(ctx context.Context, h fs.Handle, data []byte, off uint64, opt fs.WriteOptions) (at uint64, err error) {
	o, err := r.open(h)
	if err != nil {
		return 0, err
	}
	flags := uint32(writeAs | filepb.WriteMayBeShort)
	if opt.KillPriv {
		flags |= writeKillPriv
	}
	if opt.Position.Appends(o.Flags()) {
		flags |= writeAtEnd
	}
	buf := make([]byte, min(len(data), DataBytesMax))
	for done := 0; ; {
		part := buf[:copy(buf, data[done:])]
		begins, n := off+uint64(done), 0
		err = o.Change(ctx, "write", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
			out, err := a.Files.Write(ctx, &filepb.WriteRequest{Handle: h, Offset: begins, Data: part, Flags: flags})
			if err == nil {
				begins = out.GetAt()
				n, err = out.Written(part)
			}
			return err
		})
		if err != nil && done > 0 {
			err = &fs.ShortWrite{At: at, Done: done, Cause: err}
		}
		if err != nil {
			return at, err
		}
		if done == 0 {
			at = begins
		}
		if done += n; done == len(data) {
			return at, nil
		}
	}
}

// Allocate implements fs.FileSystem.
func (r *Remote) Allocate(ctx context.Context, _ *fs.Caller, h fs.Handle, off, length uint64, mode uint32) error {
	return r.changeThrough(ctx, h, "fallocate", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		_, err := a.Files.Allocate(ctx, &filepb.RangeRequest{Handle: h, Offset: off, Length: length, Mode: mode})
		return err
	})
}

// Seek implements fs.FileSystem.
func (r *Remote) Seek(ctx context.Context, h fs.Handle, off uint64, whence int) (at uint64, err error) {
	err = r.through(ctx, h, "seek", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		out, err := a.Files.Seek(ctx, &filepb.SeekRequest{Handle: h, Offset: off, Whence: uint32(whence)})
		at = out.GetNumber()
		return err
	})
	return at, err
}

// CopyRange implements fs.FileSystem.
func (r *Remote) CopyRange(ctx context.Context, _ *fs.Caller, from fs.Handle, fromOff uint64,
	to fs.Handle, toOff, length uint64) (n uint64, err error) {
	src, err := r.open(from)
	if err != nil {
		return 0, err
	}
	err = r.changeThrough(ctx, to, "copy", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		return src.Through(func(ctx context.Context, a *fileconn.Attachment, sh *filepb.Handle) error {
			out, err := a.Files.CopyRange(ctx, &filepb.CopyRequest{From: sh, FromOffset: fromOff, To: h, ToOffset: toOff, Length: length})
			n = out.GetNumber()
			return err
		})(ctx, a)
	})
	return n, err
}

// Fsync implements fs.FileSystem.
func (r *Remote) Fsync(ctx context.Context, h fs.Handle, dataOnly bool) error {
	return r.through(ctx, h, "fsync", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		_, err := a.Files.Fsync(ctx, &filepb.HandleRequest{Handle: h, DataOnly: dataOnly})
		return err
	})
}

// Flush implements fs.FileSystem.
func (r *Remote) Flush(ctx context.Context, h fs.Handle, owner uint64) error {
	o, err := r.open(h)
	if err != nil {
		return err
	}
	err = o.Call(ctx, "close", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		_, err := a.Files.Flush(ctx, &filepb.HandleRequest{Handle: h, Owner: owner})
		if err == nil {
			o.NoteLock(a, lockToWire(fs.FileLock{Owner: owner, End: fileconn.LockEnd, Type: fs.LockUnlock}))
		}
		return err
	})
	return err
}

// Release implements fs.FileSystem.
func (r *Remote) Release(ctx context.Context, h fs.Handle) error {
	r.mu.Lock()
	o := r.table[h]
	delete(r.table, h)
	delete(r.locked, h)
	r.mu.Unlock()
	if o == nil {
		return errors.Of(errors.KindBadHandle)
	}
	return o.Close(ctx, false, errors.Of(errors.KindBadHandle))
}

// OpenDir implements fs.FileSystem.
func (r *Remote) OpenDir(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.Handle, error) {
	o := r.conn.NewOpen(uint64(ino), syscall.O_RDONLY, true, r.caller(c))
	err := r.conn.Query(ctx, "opendir", func(ctx context.Context, a *fileconn.Attachment) error { return o.First(ctx, a, 0) })
	if err != nil {
		return 0, err
	}
	return r.keep(ctx, o), nil
}

// dirPage is how many entries are asked for at a time.
const dirPage = 512

// ReadDir implements fs.FileSystem.
func (r *Remote) ReadDir(ctx context.Context, h fs.Handle, cookie uint64, plus bool, yield func(fs.DirEntry) bool) error {
	for {
		out, err := r.listPage(ctx, h, cookie, plus)
		if err != nil {
			return err
		}
		for _, e := range out.GetEntries() {
			d := fs.DirEntry{Name: string(e.GetName()), Ino: fs.Ino(e.GetIno()), Type: e.GetType(), Cookie: e.GetCookie()}
			if e.GetAttr() != nil {
				d.Entry = &fs.Entry{Attr: attrFromWire(e.GetAttr())}
			}
			if !yield(d) {
				return nil
			}
			cookie = d.Cookie
		}
		if out.GetEnd() || len(out.GetEntries()) == 0 {
			return nil
		}
	}
}

// FsyncDir implements fs.FileSystem.
func (r *Remote) FsyncDir(ctx context.Context, h fs.Handle) error {
	return r.through(ctx, h, "fsync", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		_, err := a.Files.FsyncDir(ctx, &filepb.HandleRequest{Handle: h})
		return err
	})
}

// ReleaseDir implements fs.FileSystem.
func (r *Remote) ReleaseDir(ctx context.Context, h fs.Handle) error { return r.Release(ctx, h) }
