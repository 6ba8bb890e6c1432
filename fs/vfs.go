package fs

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"dfs/internal/vocab/feed"
)

// Ino is an inode number. It never names another file, so there are no generations. A removed regular
// file may return under its number, from a snapshot.
type Ino uint64

// RootIno is the root directory.
const RootIno Ino = 1

// Handle names an open file or directory of one FileSystem. 0 is none.
type Handle uint64

// Caller says who asks.
type Caller struct {
	UID, GID uint32
	Groups   []uint32 // supplementary groups; used only if Check
	Task     Task     // of a kernel; nil: none
	Umask    uint32   // for creating operations; not yet applied to mode
	// KillPriv: an Open with O_TRUNC clears set-id bits (HANDLE_KILLPRIV_V2), a SetXattr of an access ACL the set-group-id bit.
	KillPriv bool
	// Kernel: a kernel asks, which knows the inodes that it was told of until FileSystem.Forgotten.
	Kernel bool
	// Takes is the directory for which a kernel takes the name that an Rmdir removes or a Rename replaces, and which it will hold for
	// dead afterwards; 0: not known. Another one there is KindStale.
	Takes Ino
	// Check asks the file server to check permissions (modes, ACLs, sticky
	// bits) itself: for thin clients. Under a kernel mount with
	// default_permissions the kernel has done so, but for who owns a file, which it may know from before another mount changed that.
	Check bool
	// Holds: it holds directories (KernelFS.HoldNames), so a Lookup waits for no lock that it can do without.
	Holds bool
	// Reopens: an Open is of what a thin client has had open through another server. The owner may, as he may change the mode: it may be a new
	// file's, which its maker opened whatever that says.
	Reopens bool
	// UsesSize: a GetAttr is for a read or a seek, which continues with the size that the kernel has afterwards.
	UsesSize bool
	// OpensLink: an Open accepts a symbolic link, so that the link can outlive its name.
	OpensLink bool
	// Keep, if not nil, asks a thin client's Lookup to open the file in the same round trip, so that the file outlives
	// its name. If that succeeds, Lookup calls Keep, which must call release once, later. Other lookups ignore it.
	Keep func(release func())
	// Subtree is the path to which a certificate confines the caller, or "". The file service enforces it.
	Subtree string
	// Tops, unless nil, are the only entries of Subtree that the caller may use. The file service enforces that too.
	Tops []string
}

// Task tells more of a kernel's caller, which waits for its answer meanwhile. It is asked only where the ids do not decide, and does not wait.
type Task interface {
	// Capable reports whether it has one of Linux's CAP_* over what is uid's and gid's.
	Capable(capability int, uid, gid uint32) bool
	// Groups lists its supplementary groups; none if they cannot be told.
	Groups() []uint32
	// Creates reports whether it waits in a call that would make a directory entry with this name.
	Creates(name string) bool
	// ReadsAll reports whether it certainly has a capability to read what is uid's and gid's.
	ReadsAll(uid, gid uint32) bool
}

// Attr is what stat tells.
type Attr struct {
	Ino                        Ino
	Mode                       uint32 // type and permission bits, as st_mode
	Nlink                      uint32
	UID, GID                   uint32
	Rdev                       uint32
	Size                       uint64 // bytes
	Blocks                     uint64 // units of 512 bytes
	Atime, Mtime, Ctime, Btime time.Time
}

// Entry is the answer to a lookup or a creation.
type Entry struct {
	Attr Attr
	// AttrCacheable and NameCacheable say whether the kernel may keep the attributes, the name
	// (for at most FileSystem.LeaseLeft; false while a revoke is under way, or through a thin client).
	AttrCacheable, NameCacheable bool
}

// SetAttr says which attributes to change; nil fields stay.
type SetAttr struct {
	Mode         *uint32
	UID, GID     *uint32
	Size         *uint64
	Atime, Mtime *time.Time
	AtimeNow     bool // set atime to the file server's now
	MtimeNow     bool
	KillPriv     bool // clear set-user-id, and set-group-id if group-executable or the caller is outside the group (HANDLE_KILLPRIV_V2)
	// TakesBack: nobody asked for Size. A kernel takes back what a failed write past its pages has added, to the size that it knew, which lacks
	// what others have added, and appends behind that: those stay. Not through a thin client.
	TakesBack bool
}

// OpenInfo tells the adapter how the kernel may cache the file's pages.
type OpenInfo struct {
	KeepCache bool // pages filled earlier are still right
	DirectIO  bool // bypass the page cache (a mapping still has pages)
}

// IOKind says what a kernel does with its pages in a Read or Write.
type IOKind uint8

const (
	// IOPages: a Read fills pages, locked and not up to date until it is answered; a Write has changed pages, of which it keeps at most
	// such a one locked.
	IOPages IOKind = iota
	// IODirect: past the pages. Before such a Write is sent the pages that it covers are dropped.
	IODirect
	// IOWriteBack: a Write of dirty pages of a mapping.
	IOWriteBack
)

// ReadOptions are the options of a Read.
type ReadOptions struct {
	Kind IOKind // ignored where no kernel caches the file
}

// WriteOptions are the options of a Write.
type WriteOptions struct {
	Kind     IOKind // ignored where no kernel caches the file
	Position Position
	KillPriv bool // clear set-id bits
	// Writer only decides whether KillPriv clears a set-group-id bit. Nil counts as a member of the file's group. A
	// remote server uses the handle's opener instead.
	Writer *Caller
}

// Position says whether a write appends. A kernel decides that for each write: fcntl changes O_APPEND after the open,
// and a mapping's pages are written back to their place through any handle.
type Position uint8

// Positions.
const (
	AsOpened Position = iota // AtEnd if the handle has O_APPEND, otherwise AtOffset
	AtOffset
	AtEnd
)

// AtEndIf returns AtEnd or AtOffset.
func AtEndIf(appends bool) Position {
	if appends {
		return AtEnd
	}
	return AtOffset
}

// Appends reports whether a write appends through a handle with these O_* flags.
func (p Position) Appends(openFlags uint32) bool {
	return p == AtEnd || p == AsOpened && openFlags&syscall.O_APPEND != 0
}

// ShortWrite is the error of a write whose first Done bytes, one at least, are written, like those of any other write. What Cause says
// is true of the rest: so the caller goes on behind them, and does not repeat them.
type ShortWrite struct {
	At    uint64 // where they begin
	Done  int    // bytes
	Cause error
}

// Error tells how much was written and why not the rest.
func (e *ShortWrite) Error() string {
	return fmt.Sprintf("only the first %d bytes were written: %v", e.Done, e.Cause)
}

// Unwrap returns the cause.
func (e *ShortWrite) Unwrap() error { return e.Cause }

// Written is how many bytes a write has written that ended with err, which is not nil.
func Written(err error) int {
	if short, ok := errors.AsType[*ShortWrite](err); ok {
		return short.Done
	}
	return 0
}

// DirEntry is one directory entry. Cookie resumes after it; cookies are stable
// while the directory changes.
type DirEntry struct {
	Name   string
	Ino    Ino
	Type   uint32 // S_IFMT bits of the mode
	Cookie uint64
	Entry  *Entry // only for ReadDir with plus, and then not for "." and ".."
}

// StatFS is what statfs tells; sizes in blocks of 4096 bytes.
type StatFS struct {
	Blocks, Free, Avail uint64
	Files, FilesFree    uint64
}

// LockType is that of a byte-range lock or flock.
type LockType uint8

// Lock types.
const (
	LockRead LockType = iota
	LockWrite
	LockUnlock
)

// FileLock is a POSIX byte-range lock, or (with Flock) a whole-file flock.
type FileLock struct {
	Owner      uint64 // the kernel's lock owner
	Start, End uint64 // inclusive; End = 1<<63-1 means to the end of file
	Type       LockType
	PID        uint32
	Flock      bool
}

// FileSystem is the one interface through which a file system is used: the
// local file server (*Server) implements it, and so does a remote one through
// filerpc. All methods are safe for concurrent use. Errors are of package
// dfs/internal/base/errors. Names are single components; "." and ".." are
// accepted by Lookup only. Offsets and sizes are in bytes.
//
// Once a changing method returned, every later call on any FileSystem of the
// cluster sees the change (rule R1); it is durable after Fsync, FsyncDir,
// SyncAll, or when the handle has O_SYNC/O_DSYNC (rule R2). Through a thin
// client it is durable when the method returns.
type FileSystem interface {
	Lookup(ctx context.Context, c *Caller, dir Ino, name string) (Entry, error)
	GetAttr(ctx context.Context, c *Caller, ino Ino) (Entry, error)
	// SetAttr changes attributes; h is the handle it came through (ftruncate), or 0.
	SetAttr(ctx context.Context, c *Caller, ino Ino, h Handle, s SetAttr) (Entry, error)
	Access(ctx context.Context, c *Caller, ino Ino, mask uint32) error
	Readlink(ctx context.Context, c *Caller, ino Ino) (string, error)

	Mknod(ctx context.Context, c *Caller, dir Ino, name string, mode, rdev uint32) (Entry, error)
	Mkdir(ctx context.Context, c *Caller, dir Ino, name string, mode uint32) (Entry, error)
	Symlink(ctx context.Context, c *Caller, dir Ino, name, target string) (Entry, error)
	Link(ctx context.Context, c *Caller, ino, dir Ino, name string) (Entry, error)
	Unlink(ctx context.Context, c *Caller, dir Ino, name string) error
	Rmdir(ctx context.Context, c *Caller, dir Ino, name string) error
	// Rename takes Linux's RENAME_NOREPLACE, RENAME_EXCHANGE and RENAME_WHITEOUT; others are EINVAL.
	Rename(ctx context.Context, c *Caller, dir Ino, name string, newDir Ino, newName string, flags uint32) error

	// Open takes Linux's O_* flags (package syscall), as the others with flags of that name do.
	Open(ctx context.Context, c *Caller, ino Ino, flags uint32) (Handle, OpenInfo, error)
	Create(ctx context.Context, c *Caller, dir Ino, name string, mode, flags uint32) (Entry, Handle, OpenInfo, error)
	// Tmpfile makes an unnamed file in dir's file system (O_TMPFILE).
	Tmpfile(ctx context.Context, c *Caller, dir Ino, mode, flags uint32) (Entry, Handle, OpenInfo, error)
	// Read fills dst from off; n < len(dst) only at the end of the file.
	Read(ctx context.Context, h Handle, dst []byte, off uint64, opt ReadOptions) (int, error)
	// Write writes all of data at off, or at the end (see Position), and returns the offset at which it begins. If an
	// error ends it later than at its first byte, that is a *ShortWrite.
	Write(ctx context.Context, h Handle, data []byte, off uint64, opt WriteOptions) (at uint64, err error)
	// Allocate is fallocate(2). Here and in CopyRange, c is as WriteOptions.Writer.
	Allocate(ctx context.Context, c *Caller, h Handle, off, length uint64, mode uint32) error
	// Seek answers SEEK_DATA and SEEK_HOLE.
	Seek(ctx context.Context, h Handle, off uint64, whence int) (uint64, error)
	CopyRange(ctx context.Context, c *Caller, from Handle, fromOff uint64, to Handle, toOff, length uint64) (uint64, error)
	Fsync(ctx context.Context, h Handle, dataOnly bool) error
	// Flush is called at each close(2) of a descriptor: it lets go POSIX locks of owner and reports lost data.
	Flush(ctx context.Context, h Handle, owner uint64) error
	Release(ctx context.Context, h Handle) error

	OpenDir(ctx context.Context, c *Caller, ino Ino) (Handle, error)
	// ReadDir calls yield for the entries after cookie (0: from the start) until yield
	// returns false or the directory ends.
	ReadDir(ctx context.Context, h Handle, cookie uint64, plus bool, yield func(DirEntry) bool) error
	// FsyncDir makes the directory durable; of the root, everything before it.
	FsyncDir(ctx context.Context, h Handle) error
	ReleaseDir(ctx context.Context, h Handle) error

	GetXattr(ctx context.Context, c *Caller, ino Ino, name string) ([]byte, error)
	// SetXattr takes XATTR_CREATE and XATTR_REPLACE.
	SetXattr(ctx context.Context, c *Caller, ino Ino, name string, value []byte, flags uint32) error
	ListXattr(ctx context.Context, c *Caller, ino Ino) ([]string, error)
	RemoveXattr(ctx context.Context, c *Caller, ino Ino, name string) error

	// TestLock returns the first lock in the way of l, or l with LockUnlock.
	TestLock(ctx context.Context, h Handle, l FileLock) (FileLock, error)
	// SetLock sets or lets go a lock; with wait it waits until ctx ends.
	SetLock(ctx context.Context, h Handle, l FileLock, wait bool) error

	// Forgotten tells that the kernel has let go of an inode: a directory removed, an inode replaced
	// by a rename, a file unlinked while open, by a Caller with Kernel, stays until then: for a working directory, an O_PATH descriptor,
	// an open that has only just looked the name up. Never waits.
	Forgotten(ino Ino)

	StatFS(ctx context.Context) (StatFS, error)
	// SyncAll makes everything before it durable.
	SyncAll(ctx context.Context) error
	// LeaseLeft is how long from now kernel caches of cacheable answers stay
	// right without being told; 0: not at all (thin clients).
	LeaseLeft() time.Duration
}

// KernelFS is a FileSystem with the calls that only a kernel's mount makes.
type KernelFS interface {
	FileSystem
	// Shrunk reports, after a Read that ended early, whether the kernel may take the file for longer.
	Shrunk(ino Ino) bool
	// HoldNames keeps other file servers from changing the names in two directories, which may be the same, until release
	// is called, once. That must be soon, whatever else happens: the caller's own changes of them may wait for it, too.
	// release is nil if nothing is held.
	HoldNames(ctx context.Context, dir, other Ino) (release func(), err error)
	// VoidKernel has the Invalidator drop all that the kernel may have been told. It returns at once and goes on in the
	// background. It is called when the machine was suspended: the lease went on, the kernel's timeouts did not.
	VoidKernel()
	// Given checks an inode number from outside. It must precede any other call that names that number.
	Given(ctx context.Context, ino Ino) error
	// SetEnding says why the handle will be released. The default is feed.Closed.
	SetEnding(h Handle, ending feed.Ending)
	// SyncMount is an fsync of the root without a handle. It reports data that was lost earlier, and flushes. With nothing
	// to flush it does not wait.
	SyncMount(ctx context.Context) error
	// StatFSAt is StatFS within the quotas around an inode.
	StatFSAt(ctx context.Context, c *Caller, ino Ino) (StatFS, error)
}

// Invalidator drops what a kernel has cached. The FUSE adapter implements it;
// the file server calls it while a lock is being revoked. None of its methods
// waits for an operation that waits for the lock being revoked.
type Invalidator interface {
	// DropData drops the cached pages of ino, having dirty pages of mappings written
	// back first (through Write, which is admitted meanwhile), and its attributes.
	// off, length bound the range; length 0 means to the end.
	DropData(ino Ino, off, length uint64)
	// DropAttr drops the cached attributes of ino, never waiting.
	DropAttr(ino Ino)
	// DropNames makes the kernel look up every name of dir again. It returns when no name of dir
	// that was handed out is still valid.
	DropNames(dir Ino)
	// Knows reports whether the kernel has the inode, and never waits. It asks by invalidating the inode's attributes, so
	// the kernel also discards those of the replies in flight.
	Knows(ino Ino) bool
	// RaiseSize makes the kernel's size of a regular file at least size, which is not 0. It changes no cached data, and
	// returns as soon as the size is raised, even while the file's last page is locked.
	RaiseSize(ino Ino, size uint64)
	// MapsDirect reports whether the kernel can map a file shared that is open past its page cache (OpenInfo.DirectIO), and
	// keeps mappings coherent with what is written so. If not, only descriptors to append are opened like that: through the
	// cache those could write in the wrong place.
	MapsDirect() bool
	// DrainReleases waits for the Releases of a file that the kernel has queued, or until ctx ends.
	DrainReleases(ctx context.Context, ino Ino)
}
