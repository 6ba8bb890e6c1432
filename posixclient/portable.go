package posixclient

import (
	iofs "io/fs"
	"syscall"
	"time"

	"dfs/internal/base/oflag"
)

// Flags of Open that package os lacks. Where package syscall has such a flag, it has the same value.
const (
	OpenDataSync  = oflag.DataSync                  // O_DSYNC
	OpenDirectory = oflag.Directory                 // O_DIRECTORY
	OpenNoFollow  = oflag.NoFollow                  // O_NOFOLLOW
	OpenTmpfile   = oflag.Unnamed | oflag.Directory // O_TMPFILE
)

// Operations of Flock and LockRange. On Linux and macOS, they equal those of package syscall.
const (
	LockShared    = 1 // LOCK_SH
	LockExclusive = 2 // LOCK_EX
	LockNoWait    = 4 // LOCK_NB
	LockRelease   = 8 // LOCK_UN
)

// Stat has the attributes that os.FileInfo lacks, in one form on every platform.
type Stat struct {
	Dev, Ino     uint64 // together they identify the file; Dev is 0 outside snapshots
	UID, GID     uint32
	Nlink        uint32
	Blocks       int64 // of 512 bytes
	Atime, Ctime time.Time
}

// StatOf returns the attributes behind a FileInfo. ok is false unless info comes from this package.
func StatOf(info iofs.FileInfo) (_ Stat, ok bool) {
	i, ok := info.(fileInfo)
	if !ok {
		return Stat{}, false
	}
	a := i.attr
	return Stat{Dev: i.view, Ino: shownIno(i.view, a.GetIno()), UID: a.GetUid(), GID: a.GetGid(), Nlink: a.GetNlink(),
		Blocks: int64(a.GetBlocks()), Atime: goTime(a.GetAtime()), Ctime: goTime(a.GetCtime())}, true
}

// errNotDir is ENOTDIR. The ENOTDIR of Windows also matches fs.ErrNotExist, so notDirError replaces it there.
var errNotDir = func() error {
	if syscall.ENOTDIR.Is(iofs.ErrNotExist) {
		return notDirError{}
	}
	return syscall.ENOTDIR
}()

type notDirError struct{}

func (notDirError) Error() string        { return "not a directory" }
func (notDirError) Is(target error) bool { return target == syscall.ENOTDIR }

// As lets errors.As find the syscall.Errno.
func (notDirError) As(target any) bool {
	no, ok := target.(*syscall.Errno)
	if ok {
		*no = syscall.ENOTDIR
	}
	return ok
}
