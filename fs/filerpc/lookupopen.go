package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// lookupsMax bounds how often LookupOpen looks a name up whose file is removed before it can be opened.
const lookupsMax = 100

// LookupOpen implements filepb.FilesServer. With a Lookup and an Open, a client could never
// open a file that others replace once in each round trip.
func (s *Server) LookupOpen(ctx context.Context, r *filepb.MakeRequest) (*filepb.OpenResponse, error) {
	wanted := wantedHandle(r)
	defer s.begin(ctx, wanted)()
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	who := s.caller(ctx, r.GetCaller())
	who.OpensLink = true
	for lookups := 1; ; lookups++ {
		e, err := f.Lookup(ctx, who, fs.Ino(r.GetDir()), string(r.GetName()))
		if c, ok := f.(*confined); ok && err == nil {
			err = c.checkTopName(fs.Ino(r.GetDir()), string(r.GetName()))
		}
		if err != nil {
			return nil, err
		}
		ino := e.Attr.Ino
		h, _, err := withOutcome(f, &fs.Outcome{Ino: ino}).Open(ctx, who, ino, syscall.O_RDONLY)
		if !errors.Is(err, errors.KindStale) || lookups == lookupsMax {
			return s.opened(ctx, wanted, handle{files: f, h: h, ino: ino, flags: syscall.O_RDONLY, opener: who}, &e, err)
		}
	}
}

// lookupAndKeep is a Lookup that also opens the file for fs.Caller.Keep, if it can. The caller may lack the
// permission to read, for example.
func (r *Remote) lookupAndKeep(ctx context.Context, req *filepb.NameRequest, keep func(release func())) (fs.Entry, error) {
	var attr *filepb.Attr
	err := r.conn.Query(ctx, "lookup", func(ctx context.Context, a *fileconn.Attachment) error {
		o := r.conn.NewOpen(0, syscall.O_RDONLY, false, req.Caller) // each attempt may find another file
		release := func() { _ = o.Close(context.Background(), false, errors.Of(errors.KindBadHandle)) }
		opened, err := o.Make(ctx, a, func(ctx context.Context) (*filepb.OpenResponse, error) {
			return a.Files.LookupOpen(ctx, &filepb.MakeRequest{Caller: req.Caller, Dir: req.Dir, Name: req.Name,
				Client: r.conn.ID(), Number: o.Wanted()})
		})
		switch {
		case err == nil:
			attr = opened.GetAttr()
			keep(release)
		case fileconn.Lost(err):
			go release() // the node may have opened the file
		case !errors.Is(err, errors.KindNotExist):
			found, err := a.Files.Lookup(ctx, req)
			attr = found.GetAttr()
			return err
		}
		return err
	})
	return fs.Entry{Attr: attrFromWire(attr)}, err
}
