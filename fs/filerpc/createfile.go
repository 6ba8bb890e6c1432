package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/internal/wire/filepb"
)

// CreateFile implements filepb.FilesServer. It fills a file without a name and then links it.
//
// Only the link belongs to the numbered request, so the reply cache records one change. The link follows the data in
// the log, so a crash cannot keep the name without the data. An attempt that ends earlier leaves an orphan, which is freed.
func (s *Server) CreateFile(ctx context.Context, r *filepb.CreateFileRequest) (*filepb.Empty, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetDir())
	if err != nil {
		return nil, err
	}
	who, dir := s.caller(ctx, r.GetCaller()), fs.Ino(r.GetDir())
	return s.changing(ctx, f, func(numbered context.Context) error {
		e, h, _, err := f.Tmpfile(ctx, who, dir, r.GetMode(), syscall.O_WRONLY)
		if err != nil {
			return err
		}
		open := &handle{files: f, h: h, opener: who}
		defer func() { _ = s.closeHandle(ctx, open) }() // the flush that follows reports lost data
		if _, err := s.fs.Write(ctx, h, r.GetData(), 0, fs.WriteOptions{KillPriv: who.KillPriv, Writer: who}); err != nil {
			return err
		}
		_, err = withOutcome(f, &fs.Outcome{Ino: e.Attr.Ino}).Link(numbered, who, e.Attr.Ino, dir, string(r.GetName()))
		return err
	})
}
