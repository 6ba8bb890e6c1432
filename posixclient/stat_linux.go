package posixclient

import (
	"syscall"

	"dfs/internal/wire/filepb"
)

func (i fileInfo) Sys() any {
	a := i.attr
	st := &syscall.Stat_t{
		Dev: i.view, Ino: shownIno(i.view, a.GetIno()), Mode: a.GetMode(), Uid: a.GetUid(), Gid: a.GetGid(), Rdev: uint64(a.GetRdev()),
		Size: int64(a.GetSize()), Blksize: 4096, Blocks: int64(a.GetBlocks()),
		Atim: timespec(a.GetAtime()), Mtim: timespec(a.GetMtime()), Ctim: timespec(a.GetCtime()),
	}
	setNlink(&st.Nlink, a.GetNlink())
	return st
}

// setNlink sets Stat_t.Nlink, whose width depends on the architecture.
func setNlink[T uint32 | uint64](field *T, n uint32) { *field = T(n) }

func timespec(t *filepb.Time) syscall.Timespec {
	return syscall.Timespec{Sec: t.GetSeconds(), Nsec: int64(t.GetNanos())}
}
