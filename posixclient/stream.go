package posixclient

import (
	"context"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// For dfs's own packages: StreamTarget returns f as a fileconn.Stream writes it.
func (f *File) StreamTarget() fileconn.StreamTarget { return streamTarget{f} }

type streamTarget struct{ *File }

func (f streamTarget) Size() (int64, error) {
	attr, err := f.c.getAttr(f.open.Ino())
	return int64(attr.GetSize()), err
}

func (f streamTarget) WriteInOrder(data []byte, off int64) (written int, err error) {
	if f.flags&syscall.O_APPEND != 0 { // a stream may repeat a write, which an append would double
		return 0, nil
	}
	err = f.change("write", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		const flags = filepb.WriteMayBeShort | filepb.WriteInOrder
		r, err := a.Files.Write(ctx, &filepb.WriteRequest{Handle: h, Offset: uint64(off), Data: data, Flags: flags})
		if err == nil {
			written, err = r.Written(data)
		}
		return err
	})
	if errors.Is(err, errors.KindAgain) {
		return 0, nil
	}
	return written, pathError("write", f.path, err)
}
