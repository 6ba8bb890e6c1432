package posixclient

import (
	"errors"
	iofs "io/fs"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/wire/filepb"
)

func TestPortableNamesMeanWhatLinuxMeans(t *testing.T) {
	ours := [...]int{OpenDataSync, OpenDirectory, OpenNoFollow, OpenTmpfile, LockShared, LockExclusive, LockNoWait, LockRelease}
	linux := [...]int{unix.O_DSYNC, unix.O_DIRECTORY, unix.O_NOFOLLOW, unix.O_TMPFILE, unix.LOCK_SH, unix.LOCK_EX, unix.LOCK_NB, unix.LOCK_UN}
	if ours != linux {
		t.Errorf("the flags are %#x, want %#x", ours, linux)
	}
	for _, target := range []error{syscall.ENOTDIR, syscall.ENOENT, iofs.ErrNotExist, iofs.ErrExist} {
		if errors.Is(notDirError{}, target) != errors.Is(errNotDir, target) {
			t.Errorf("the ENOTDIR for Windows differs in matching %v", target)
		}
	}
	if no, _ := errors.AsType[syscall.Errno](notDirError{}); no != syscall.ENOTDIR {
		t.Errorf("its errno is %v", no)
	}
	info := fileInfo{attr: &filepb.Attr{Ino: 20, Uid: 1, Gid: 2, Nlink: 3, Blocks: 8, Ctime: &filepb.Time{Seconds: 9}}, view: 7}
	got, ok := StatOf(info)
	if want := info.Sys().(*syscall.Stat_t); !ok || got.Dev != want.Dev || got.Ino != want.Ino || got.UID != want.Uid ||
		got.GID != want.Gid || got.Nlink != 3 || got.Blocks != want.Blocks || got.Ctime.Unix() != want.Ctim.Sec {
		t.Errorf("StatOf gives %+v, Sys %+v", got, want)
	}
}
