package posixclient

import (
	"os"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
)

// Chmod changes the permission bits of the open file.
func (f *File) Chmod(mode os.FileMode) error {
	return f.setAttr("chmod", &filepb.SetAttrRequest{Mode: new(unixMode(mode))})
}

// Chown changes the owner and the group of the open file; -1 leaves one as it is.
func (f *File) Chown(uid, gid int) error { return f.setAttr("chown", chownRequest(uid, gid)) }

// Chtimes sets the access and modification times of the open file.
func (f *File) Chtimes(atime, mtime time.Time) error {
	return f.setAttr("chtimes", &filepb.SetAttrRequest{Atime: wireTime(atime), Mtime: wireTime(mtime)})
}

func (f *File) setAttr(op string, r *filepb.SetAttrRequest) error {
	if err := f.open.Alive(); err != nil {
		return pathError(op, f.path, err)
	}
	if f.c.view != liveView {
		return pathError(op, f.path, errors.Of(errors.KindReadOnly))
	}
	if err := f.checkInside(); err != nil {
		return pathError(op, f.path, err)
	}
	r.Caller, r.Ino = f.c.caller(), f.open.Ino()
	return pathError(op, f.path, change(f.c, op+" "+f.path, filepb.FilesClient.SetAttr, r))
}
