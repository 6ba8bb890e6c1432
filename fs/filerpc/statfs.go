package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/wire/filepb"
)

// StatFSAt implements filepb.FilesServer.
func (s *Server) StatFSAt(ctx context.Context, r *filepb.InodeRequest) (*filepb.StatFSResponse, error) {
	f, err := s.tree(ctx, r.GetCaller(), r.GetIno())
	if err != nil {
		return nil, err
	}
	st, err := f.StatFSAt(ctx, s.caller(ctx, r.GetCaller()), fs.Ino(r.GetIno()))
	return statFSToWire(st), err
}

// StatFSAt needs search permission on a directory, because its quota tells how much is stored there. The client's own
// root is exempt, so that df works on every mount.
func (c *confined) StatFSAt(ctx context.Context, who *fs.Caller, ino fs.Ino) (fs.StatFS, error) {
	ino, err := c.admit(ctx, ino, mayUseAttrs)
	if err == nil && ino != c.root {
		err = c.checkSearch(ctx, who, ino)
	}
	if err != nil {
		return fs.StatFS{}, err
	}
	return c.FileSystem.StatFSAt(ctx, who, ino)
}

// checkSearch refuses a directory that the caller may not search.
func (c *confined) checkSearch(ctx context.Context, who *fs.Caller, ino fs.Ino) error {
	e, err := c.files.GetAttr(ctx, who, ino)
	if err != nil || e.Attr.Mode&syscall.S_IFMT != syscall.S_IFDIR {
		return err
	}
	return c.files.Access(ctx, who, ino, layout.MayExec)
}

// StatFSAt is StatFS within the quotas around an inode.
func (r *Remote) StatFSAt(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.StatFS, error) {
	request := &filepb.InodeRequest{Caller: r.caller(c), Ino: uint64(ino)}
	st, err := fetch(ctx, r.conn.Query, "statfs", filepb.FilesClient.StatFSAt, request)
	return statFSFromWire(st), err
}

func statFSToWire(st fs.StatFS) *filepb.StatFSResponse {
	return &filepb.StatFSResponse{Blocks: st.Blocks, Free: st.Free, Avail: st.Avail, Files: st.Files,
		FilesFree: st.FilesFree}
}

func statFSFromWire(st *filepb.StatFSResponse) fs.StatFS {
	return fs.StatFS{Blocks: st.GetBlocks(), Free: st.GetFree(), Avail: st.GetAvail(), Files: st.GetFiles(),
		FilesFree: st.GetFilesFree()}
}
