package p9d

import (
	"time"

	"github.com/hugelgupf/p9/linux"
	"github.com/hugelgupf/p9/p9"
	"golang.org/x/sys/unix"

	"dfs/fs"
)

var basicAttrs = p9.AttrMask{Mode: true, NLink: true, UID: true, GID: true, RDev: true, ATime: true, MTime: true,
	CTime: true, INo: true, Size: true, Blocks: true}

func qid(ino fs.Ino, mode uint32) p9.QID {
	return p9.QID{Type: p9.FileMode(mode).QIDType(), Path: uint64(ino)}
}

func attrOf(a fs.Attr) p9.Attr {
	return p9.Attr{
		Mode: p9.FileMode(a.Mode), UID: p9.UID(a.UID), GID: p9.GID(a.GID), NLink: p9.NLink(a.Nlink), RDev: p9.Dev(a.Rdev),
		Size: a.Size, BlockSize: messageBytesMax, Blocks: a.Blocks,
		ATimeSeconds: uint64(a.Atime.Unix()), ATimeNanoSeconds: uint64(a.Atime.Nanosecond()),
		MTimeSeconds: uint64(a.Mtime.Unix()), MTimeNanoSeconds: uint64(a.Mtime.Nanosecond()),
		CTimeSeconds: uint64(a.Ctime.Unix()), CTimeNanoSeconds: uint64(a.Ctime.Nanosecond()),
	}
}

func (f *file) GetAttr(p9.AttrMask) (p9.QID, p9.AttrMask, p9.Attr, error) {
	if isOpen, _ := f.opens.state(f.ino); !isOpen {
		if err := f.checkInside(); err != nil {
			return p9.QID{}, p9.AttrMask{}, p9.Attr{}, errno(err)
		}
	}
	e, err := f.Files.GetAttr(f.ctx, f.Caller, f.ino)
	return qid(f.ino, e.Attr.Mode), basicAttrs, attrOf(e.Attr), errno(err)
}

func (f *file) SetAttr(has p9.SetAttrMask, a p9.SetAttr) error {
	set := fs.SetAttr{
		Mode: optional(has.Permissions, uint32(a.Permissions)), Size: optional(has.Size, a.Size),
		UID: optional(has.UID, uint32(a.UID)), GID: optional(has.GID, uint32(a.GID)),
		Atime:    optional(has.ATime && has.ATimeNotSystemTime, time.Unix(int64(a.ATimeSeconds), int64(a.ATimeNanoSeconds))),
		Mtime:    optional(has.MTime && has.MTimeNotSystemTime, time.Unix(int64(a.MTimeSeconds), int64(a.MTimeNanoSeconds))),
		AtimeNow: has.ATime && !has.ATimeNotSystemTime, MtimeNow: has.MTime && !has.MTimeNotSystemTime,
	}
	var handle fs.Handle
	if f.writes {
		handle = f.handle
	}
	apply := func() error {
		_, err := f.Files.SetAttr(f.ctx, f.Caller, f.ino, handle, set)
		return err
	}
	if _, writes := f.opens.state(f.ino); writes {
		return f.change(apply)
	}
	return f.change(apply, f)
}

func optional[T any](present bool, value T) *T {
	if !present {
		return nil
	}
	return &value
}

func (f *file) StatFS() (p9.FSStat, error) {
	s, err := f.Files.StatFSAt(f.ctx, f.Caller, f.ino)
	return p9.FSStat{Type: unix.V9FS_MAGIC, BlockSize: 4096, NameLength: 255,
		Blocks: s.Blocks, BlocksFree: s.Free, BlocksAvailable: s.Avail, Files: s.Files, FilesFree: s.FilesFree}, errno(err)
}

// Extended attributes are not offered. The library closes a file when the fid of one of its attributes is clunked,
// and encodes an empty list as one empty name.

func (*file) GetXattr(string) ([]byte, error)              { return nil, linux.EOPNOTSUPP }
func (*file) ListXattrs() ([]string, error)                { return nil, linux.EOPNOTSUPP }
func (*file) SetXattr(string, []byte, p9.XattrFlags) error { return linux.EOPNOTSUPP }
func (*file) RemoveXattr(string) error                     { return linux.EOPNOTSUPP }
