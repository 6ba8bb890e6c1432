package filerpc

import (
	"cmp"
	"context"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/net/answers"
	"dfs/internal/wire/filepb"
)

// Calls about names. Each changing one is made durable before it is answered.

// entry answers a call that gives an entry.
func entry(e fs.Entry, err error) (*filepb.EntryResponse, error) {
	if err != nil {
		return nil, err
	}
	return &filepb.EntryResponse{Attr: attrToWire(&e.Attr)}, nil
}

func (s *Server) Lookup(ctx context.Context, r *filepb.NameRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	e, err := f.Lookup(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()))
	return entry(e, err)
}

func (s *Server) Mknod(ctx context.Context, r *filepb.MakeRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	return s.making(ctx, f, 0, func(ctx context.Context) (fs.Entry, error) {
		return f.Mknod(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()), r.GetMode(), r.GetRdev())
	})
}

func (s *Server) Mkdir(ctx context.Context, r *filepb.MakeRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	return s.making(ctx, f, 0, func(ctx context.Context) (fs.Entry, error) {
		return f.Mkdir(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()), r.GetMode())
	})
}

func (s *Server) Symlink(ctx context.Context, r *filepb.MakeRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	return s.making(ctx, f, 0, func(ctx context.Context) (fs.Entry, error) {
		return f.Symlink(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()), string(r.GetTarget()))
	})
}

func (s *Server) Link(ctx context.Context, r *filepb.LinkRequest) (*filepb.EntryResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno(), r.GetDir())
	if err != nil {
		return nil, err
	}
	return s.making(ctx, f, r.GetIno(), func(ctx context.Context) (fs.Entry, error) {
		return f.Link(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()), fs.Ino(r.GetDir()), string(r.GetName()))
	})
}

func (s *Server) Unlink(ctx context.Context, r *filepb.NameRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	return s.changing(ctx, f, func(ctx context.Context) error {
		return f.Unlink(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()))
	})
}

func (s *Server) Rmdir(ctx context.Context, r *filepb.NameRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	return s.changing(ctx, f, func(ctx context.Context) error {
		return f.Rmdir(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()))
	})
}

func (s *Server) Rename(ctx context.Context, r *filepb.RenameRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir(), r.GetNewDir())
	if err != nil {
		return nil, err
	}
	return s.changing(ctx, f, func(ctx context.Context) error {
		return f.Rename(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir()), string(r.GetName()),
			fs.Ino(r.GetNewDir()), string(r.GetNewName()), r.GetFlags())
	})
}

func (s *Server) OpenDir(ctx context.Context, r *filepb.InodeRequest) (*filepb.OpenResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	who := s.caller(ctx, r.GetCaller())
	h, err := f.OpenDir(ctx, who, fs.Ino(r.GetIno()))
	if err != nil {
		return nil, err
	}
	return s.opened(ctx, wantedHandle(r), handle{files: f, h: h, ino: fs.Ino(r.GetIno()), dir: true, opener: who}, nil, nil)
}

// entriesMax bounds one ReadDir answer.
const entriesMax = answers.EntriesMax

func (s *Server) ReadDir(ctx context.Context, r *filepb.ReadDirRequest) (*filepb.ReadDirResponse, error) {
	open, err := s.openDir(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	most := cmp.Or(int(min(r.GetMax(), entriesMax)), entriesMax)
	out := &filepb.ReadDirResponse{End: true}
	f := open.files
	if c, ok := f.(*confined); ok {
		if f, err = c.revisit(ctx, open.ino); err != nil {
			return nil, err
		}
	}
	plus := r.GetPlus()
	if plus { // names need the permission to read the directory, but attributes need the permission to search it
		err := f.Access(ctx, open.opener, open.ino, layout.MayExec)
		if out.AttrsDenied = errors.Is(err, errors.KindAccess); err != nil && !out.AttrsDenied {
			return nil, err
		}
		plus = !out.AttrsDenied
	}
	err = f.ReadDir(ctx, open.h, r.GetCookie(), plus, func(d fs.DirEntry) bool {
		if len(out.Entries) == most {
			out.End = false
			return false
		}
		e := &filepb.DirEntry{Name: []byte(d.Name), Ino: uint64(d.Ino), Type: d.Type, Cookie: d.Cookie}
		if d.Entry != nil {
			e.Attr = attrToWire(&d.Entry.Attr)
		}
		out.Entries = append(out.Entries, e)
		return true
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (s *Server) FsyncDir(ctx context.Context, r *filepb.HandleRequest) (*filepb.Empty, error) {
	open, err := s.openDir(ctx, r.GetHandle())
	if err != nil {
		return nil, err
	}
	return &filepb.Empty{}, open.files.FsyncDir(ctx, open.h)
}

func (s *Server) ReleaseDir(ctx context.Context, r *filepb.HandleRequest) (*filepb.Empty, error) {
	return s.closing(ctx, r.GetHandle())
}

func (s *Server) SyncAll(ctx context.Context, _ *filepb.Empty) (*filepb.Empty, error) {
	f, err := s.files(ctx)
	if err != nil {
		return nil, err
	}
	return &filepb.Empty{}, f.SyncClient(ctx)
}

func (s *Server) StatFS(ctx context.Context, _ *filepb.Empty) (*filepb.StatFSResponse, error) {
	f, err := s.files(ctx)
	if err != nil {
		return nil, err
	}
	st, err := f.StatFS(ctx)
	if err != nil {
		return nil, err
	}
	return statFSToWire(st), nil
}
