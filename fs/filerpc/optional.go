package filerpc

import (
	"context"

	"google.golang.org/grpc/metadata"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/away"
	"dfs/internal/wire/filepb"
)

// optionalIfMarked makes a request's waits for locks optional if its client has asked for that.
func optionalIfMarked(ctx context.Context) context.Context {
	if len(metadata.ValueFromIncomingContext(ctx, fileconn.OptionalKey)) > 0 {
		return away.Optional(ctx)
	}
	return ctx
}

// listPage returns the next entries. A kernel looks a name up if it comes without attributes. So attributes that would
// end an absence are left out.
func (r *Remote) listPage(ctx context.Context, h fs.Handle, cookie uint64, plus bool) (out *filepb.ReadDirResponse, err error) {
	list := func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) (err error) {
		out, err = a.Files.ReadDir(ctx, &filepb.ReadDirRequest{Handle: h, Cookie: cookie, Plus: plus, Max: dirPage})
		return err
	}
	if plus {
		if err = r.through(away.Optional(ctx), h, "readdir", list); !errors.Is(err, errors.KindBusy) {
			return out, err
		}
		plus = false
	}
	err = r.through(ctx, h, "readdir", list)
	return out, err
}
