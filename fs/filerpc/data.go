package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/net/answers"
	"dfs/internal/wire/filepb"
)

// Calls about attributes, open files and their data.

func (s *Server) GetAttr(ctx context.Context, r *filepb.InodeRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	e, err := f.GetAttr(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()))
	return entry(e, err)
}

func (s *Server) SetAttr(ctx context.Context, r *filepb.SetAttrRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	var h fs.Handle
	if r.GetHandle() != nil {
		open, err := s.openFile(ctx, r.GetHandle())
		if err != nil {
			return nil, err
		}
		if !open.live() {
			return nil, errors.Of(errors.KindReadOnly)
		}
		h = open.h
	}
	who := s.caller(ctx, r.GetCaller())
	change := fs.SetAttr{
		Mode: r.Mode, UID: r.Uid, GID: r.Gid, Size: r.Size, Atime: timeFromWire(r.GetAtime()), Mtime: timeFromWire(r.GetMtime()),
		AtimeNow: r.GetAtimeNow(), MtimeNow: r.GetMtimeNow(), KillPriv: r.GetKillPriv() || r.Size != nil && who.KillPriv,
	}
	return s.making(ctx, f, r.GetIno(), func(ctx context.Context) (fs.Entry, error) {
		return f.SetAttr(ctx, who, fs.Ino(r.GetIno()), h, change)
	})
}

func (s *Server) Access(ctx context.Context, r *filepb.AccessRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	return &filepb.Empty{}, f.Access(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()), r.GetMask())
}

func (s *Server) Readlink(ctx context.Context, r *filepb.InodeRequest) (*filepb.TextResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	target, err := f.Readlink(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()))
	return &filepb.TextResponse{Text: []byte(target)}, err
}

func (s *Server) Open(ctx context.Context, r *filepb.OpenRequest) (*filepb.OpenResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	flags := filepb.OpenFlagsFromWire(r.GetFlags())
	if r.GetReopen() && flags&(syscall.O_TRUNC|syscall.O_EXCL|syscall.O_CREAT) != 0 {
		return nil, errors.New(errors.KindInvalid, "opening again with O_TRUNC, O_EXCL or O_CREAT")
	}
	who := s.caller(ctx, r.GetCaller())
	who.Reopens = r.GetReopen()
	wanted := wantedHandle(r)
	if flags&syscall.O_TRUNC != 0 {
		return s.openOnce(ctx, f, wanted, who, fs.Ino(r.GetIno()), flags, func(ctx context.Context) (*fs.Entry, fs.Handle, error) {
			h, _, err := f.Open(ctx, who, fs.Ino(r.GetIno()), flags)
			return nil, h, err
		})
	}
	h, _, err := f.Open(ctx, who, fs.Ino(r.GetIno()), flags)
	return s.opened(ctx, wanted, handle{files: f, h: h, ino: fs.Ino(r.GetIno()), flags: flags, opener: who}, nil, err)
}

// createFlags are the flags that mean nothing any more once the file is there.
const createFlags = syscall.O_CREAT | syscall.O_EXCL | syscall.O_TRUNC | syscall.O_DIRECTORY

// Create implements filepb.FilesServer.
func (s *Server) Create(ctx context.Context, r *filepb.MakeRequest) (*filepb.OpenResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	who, flags := s.caller(ctx, r.GetCaller()), filepb.OpenFlagsFromWire(r.GetFlags())
	return s.openOnce(ctx, f, wantedHandle(r), who, 0, flags, func(ctx context.Context) (*fs.Entry, fs.Handle, error) {
		e, h, _, err := f.Create(ctx, who, fs.Ino(r.GetDir()), string(r.GetName()), r.GetMode(), flags)
		return &e, h, err
	})
}

// Tmpfile implements filepb.FilesServer.
func (s *Server) Tmpfile(ctx context.Context, r *filepb.MakeRequest) (*filepb.OpenResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	who, flags := s.caller(ctx, r.GetCaller()), filepb.OpenFlagsFromWire(r.GetFlags())
	return s.openOnce(ctx, f, wantedHandle(r), who, 0, flags, func(ctx context.Context) (*fs.Entry, fs.Handle, error) {
		e, h, _, err := f.Tmpfile(ctx, who, fs.Ino(r.GetDir()), r.GetMode(), flags)
		return &e, h, err
	})
}

// opens is a request that opens a file.
type opens interface {
	GetClient() []byte
	GetNumber() uint64
}

// wantedHandle is what the client will call the open file.
func wantedHandle(r opens) *filepb.Handle {
	return &filepb.Handle{Client: r.GetClient(), Number: r.GetNumber()}
}

// opened numbers what was opened with err, and answers.
func (s *Server) opened(ctx context.Context, wanted *filepb.Handle, h handle, e *fs.Entry, err error) (*filepb.OpenResponse, error) {
	var n uint64
	twice := false
	if err == nil {
		if c, ok := h.files.(*confined); ok && !h.dir {
			g := c.permit(h.ino, rightsOf(h.flags))
			h.permit = &g
			s.tickets.count(g, 1)
		}
		n, twice, err = s.keep(ctx, wanted, h)
	}
	if h.h != 0 && (err != nil || twice) {
		s.release([]*handle{&h})
	}
	if err != nil {
		return nil, err
	}
	out := &filepb.OpenResponse{Number: n}
	if h.permit != nil {
		out.Ticket = s.tickets.sign(*h.permit)
	}
	if e != nil {
		out.Attr = attrToWire(&e.Attr)
	}
	return out, nil
}

// read is what answers filepb.FilesServer's Read.
func (s *Server) read(ctx context.Context, r *filepb.ReadRequest) (*answers.Lent, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	// A read of nothing waits for the file's lock, which may take long, while others use the memory.
	if _, err := open.files.Read(ctx, open.h, nil, r.GetOffset(), fs.ReadOptions{}); err != nil {
		return nil, err
	}
	loan, err := s.answers.Take(ctx, int64(r.GetLength()))
	if err != nil {
		return nil, err
	}
	buf := make([]byte, r.GetLength())
	n, err := open.files.Read(ctx, open.h, buf, r.GetOffset(), fs.ReadOptions{})
	if err != nil {
		loan.GiveBack()
		return nil, err
	}
	return &answers.Lent{Message: &filepb.DataResponse{Data: buf[:n]}, Loan: loan}, nil
}

func (s *Server) writeOnce(ctx context.Context, open *handle, r *filepb.WriteRequest) (*filepb.WriteResponse, error) {
	out := &filepb.WriteResponse{}
	done, err := s.once(ctx, func(ctx context.Context) (err error) {
		if err := s.checkOrder(ctx, open, r); err != nil {
			return err
		}
		out.At, err = s.write(ctx, open, r)
		open.wrote.occur(err)
		out.Missing = 0
		if n := fs.Written(err); n > 0 && r.GetFlags()&filepb.WriteMayBeShort != 0 {
			out.Missing, err = uint64(len(r.GetData())-n), nil
		}
		if err != nil {
			return err
		}
		return s.fs.Fsync(ctx, open.h, false)
	})
	if done != nil {
		out.At = done.At
	}
	return out, err
}

// The flags of a WriteRequest, beside filepb.WriteMayBeShort.
const (
	writeKillPriv = 1 // clear set-id bits, whoever opened the file
	writeAs       = 2 // writeAtEnd decides whether it appends, not the open
	writeAtEnd    = 4
)

func (s *Server) write(ctx context.Context, open *handle, r *filepb.WriteRequest) (uint64, error) {
	flags := r.GetFlags()
	opt := fs.WriteOptions{KillPriv: open.opener.KillPriv || flags&writeKillPriv != 0, Writer: open.opener}
	if flags&writeAs != 0 {
		opt.Position = fs.AtEndIf(flags&writeAtEnd != 0)
	}
	return s.fs.Write(ctx, open.h, r.GetData(), r.GetOffset(), opt)
}

func (s *Server) Allocate(ctx context.Context, r *filepb.RangeRequest) (*filepb.Empty, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	return s.changing(ctx, s.fs, func(ctx context.Context) error {
		return open.files.Allocate(ctx, open.opener, open.h, r.GetOffset(), r.GetLength(), r.GetMode())
	})
}

func (s *Server) Seek(ctx context.Context, r *filepb.SeekRequest) (*filepb.NumberResponse, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	at, err := open.files.Seek(ctx, open.h, r.GetOffset(), int(r.GetWhence()))
	return &filepb.NumberResponse{Number: at}, err
}

func (s *Server) CopyRange(ctx context.Context, r *filepb.CopyRequest) (*filepb.NumberResponse, error) {
	from, err := s.openFile(ctx, r.GetFrom())
	if err != nil {
		return nil, err
	}
	to, err := s.openFile(ctx, r.GetTo())
	if err != nil {
		return nil, err
	}
	if !from.live() || !to.live() {
		return nil, errors.Of(errors.KindCrossDevice)
	}
	var n uint64
	done, err := s.once(ctx, func(ctx context.Context) (err error) {
		if n, err = s.fs.CopyRange(ctx, to.opener, from.h, r.GetFromOffset(), to.h, r.GetToOffset(), r.GetLength()); err != nil {
			return err
		}
		return s.fs.Fsync(ctx, to.h, false)
	})
	if done != nil {
		n = done.At
	}
	return &filepb.NumberResponse{Number: n}, err
}

func (s *Server) Fsync(ctx context.Context, r *filepb.HandleRequest) (*filepb.Empty, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	return &filepb.Empty{}, open.files.Fsync(ctx, open.h, r.GetDataOnly())
}

func (s *Server) Flush(ctx context.Context, r *filepb.HandleRequest) (*filepb.Empty, error) {
	open, err := s.openFile(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	owner := ownerOf(ctx, r.GetHandle().GetClient(), r.GetOwner())
	ctx, done, err := s.beginLock(ctx, r.GetHandle(), owner) // it releases the owner's POSIX locks
	if err != nil {
		return nil, err
	}
	defer done()
	return &filepb.Empty{}, open.files.Flush(ctx, open.h, owner)
}

func (s *Server) Release(ctx context.Context, r *filepb.HandleRequest) (*filepb.Empty, error) {
	return s.closing(ctx, r.GetHandle())
}

func (s *Server) GetXattr(ctx context.Context, r *filepb.XattrRequest) (*filepb.DataResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	value, err := f.GetXattr(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()), string(r.GetName()))
	return &filepb.DataResponse{Data: value}, err
}

func (s *Server) SetXattr(ctx context.Context, r *filepb.XattrRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	return s.changing(ctx, f, func(ctx context.Context) error {
		return f.SetXattr(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()), string(r.GetName()), r.GetValue(), r.GetFlags())
	})
}

func (s *Server) ListXattr(ctx context.Context, r *filepb.InodeRequest) (*filepb.NamesResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	names, err := f.ListXattr(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()))
	out := &filepb.NamesResponse{}
	for _, n := range names {
		out.Names = append(out.Names, []byte(n))
	}
	return out, err
}

func (s *Server) RemoveXattr(ctx context.Context, r *filepb.XattrRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	return s.changing(ctx, f, func(ctx context.Context) error {
		return f.RemoveXattr(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()), string(r.GetName()))
	})
}
