// Package helper is the process that makes the system calls of a replay, and the mount's side of that process.
//
// The calls would create and remove files if anything but the mount answered them. So the helper works only below a
// descriptor whose file system has recognised it (Greeting). It follows no symbolic link and crosses no mount point, and
// it compares the inode number of all that it opens. Between a Leave and the next Enter it has nothing open on the mount.
package helper

import (
	"encoding/gob"
	"errors"
	"io"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"dfs/internal/vocab/feed"
)

// Greeting is an extended attribute that a mount has only for its helper. The kernel checks no permission for its
// namespace.
const Greeting = "system.dfs.replay"

// Op is what a Call does. Most are named after the event that they raise.
type Op uint8

// The operations.
const (
	Enter Op = iota + 1 // opens a directory for the calls that follow
	Leave               // closes all directories
	Create
	Mkdir
	Unlink
	Rmdir
	Rename // from the first directory to the second
	LookUp // NewName in the second directory; it raises no event
	Modify
	Attrib
	CloseWrite
)

// Call is one instruction for the helper.
type Call struct {
	Op      Op
	Slot    int      // of Enter: 0 for the first directory, 1 for the second
	Path    []string // of Enter: the names from the mount's root
	Name    string   // in the first directory; "" is that directory itself
	NewName string
	Node    uint64 // the inode number of what the call opens
}

// Main serves the calls for the mount at dir until in ends. It first writes its thread's id, and then an errno for each call.
func Main(dir string, in io.Reader, out io.Writer) error {
	runtime.LockOSThread() // the mount knows its helper by this thread
	calls, results := gob.NewDecoder(in), gob.NewEncoder(out)
	c := caller{point: dir, dirs: [2]int{closed, closed}}
	for result := uint32(unix.Gettid()); ; {
		if err := results.Encode(result); err != nil {
			return err
		}
		var call Call
		if err := calls.Decode(&call); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		errno, _ := errors.AsType[unix.Errno](c.do(call))
		result = uint32(errno)
	}
}

const closed = -1

// caller makes the system calls. All its errors are errnos.
type caller struct {
	point string
	dirs  [2]int
}

func (c *caller) do(call Call) error {
	for _, name := range []string{call.Name, call.NewName} {
		if name != "" && !(feed.Place{Dir: 1, Name: name}).IsValid() {
			return unix.EINVAL
		}
	}
	switch dir := c.dirs[0]; call.Op {
	case Enter:
		return c.enter(call)
	case Leave:
		c.replace(0, closed)
		c.replace(1, closed)
		return nil
	case Create:
		return unix.Mknodat(dir, call.Name, unix.S_IFREG, 0)
	case Mkdir:
		return unix.Mkdirat(dir, call.Name, 0)
	case Unlink:
		return unix.Unlinkat(dir, call.Name, 0)
	case Rmdir:
		return unix.Unlinkat(dir, call.Name, unix.AT_REMOVEDIR)
	case Rename:
		return unix.Renameat(dir, call.Name, c.dirs[1], call.NewName)
	case LookUp:
		fd, err := openBelow(c.dirs[1], call.NewName)
		if err == nil {
			closeFD(fd)
		}
		return err
	default:
		return touch(dir, call)
	}
}

func (c *caller) replace(slot, fd int) {
	if c.dirs[slot] != closed {
		closeFD(c.dirs[slot])
	}
	c.dirs[slot] = fd
}

func (c *caller) enter(call Call) error {
	c.replace(call.Slot, closed)
	fd, err := unix.Open(c.point, unix.O_PATH|unix.O_NOFOLLOW, 0) // O_DIRECTORY would trigger an automount
	if err != nil {
		return err
	}
	if _, err := unix.Getxattr(pathOf(fd), Greeting, nil); err != nil {
		closeFD(fd)
		return unix.ENODEV
	}
	for _, name := range call.Path {
		parent := fd
		fd, err = openBelow(parent, name)
		closeFD(parent)
		if err != nil {
			return err
		}
	}
	if _, err := typeOf(fd, call.Node); err != nil {
		closeFD(fd)
		return err
	}
	c.replace(call.Slot, fd)
	return nil
}

// touch raises an event about an inode.
func touch(fd int, call Call) (err error) {
	if call.Name != "" {
		if fd, err = openBelow(fd, call.Name); err != nil {
			return err
		}
		defer closeFD(fd)
	}
	switch fileType, err := typeOf(fd, call.Node); {
	case err != nil:
		return err
	case call.Op == Attrib:
		return unix.Removexattr(pathOf(fd), Greeting)
	case call.Op == Modify:
		return setMtime(fd)
	case fileType != unix.S_IFREG:
		return unix.EINVAL
	}
	writable, err := unix.Open(pathOf(fd), unix.O_WRONLY|unix.O_NONBLOCK, 0) // waits for no lease
	if err == nil {
		closeFD(writable)
	}
	return err
}

// setMtime raises IN_MODIFY. A write would need a descriptor, whose close would raise IN_CLOSE_WRITE.
func setMtime(fd int) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, pathOf(fd), []unix.Timespec{{Nsec: unix.UTIME_OMIT}, {Nsec: unix.UTIME_NOW}}, 0)
}

func openBelow(dir int, name string) (int, error) {
	return unix.Openat2(dir, name, &unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW,
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV})
}

// typeOf returns the type of a descriptor that must lead to node. The kernel sends no request for it.
func typeOf(fd int, node uint64) (uint16, error) {
	var st unix.Statx_t
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE|unix.STATX_INO, &st)
	if err == nil && st.Ino != node {
		err = unix.ESTALE
	}
	return st.Mode & unix.S_IFMT, err
}

// pathOf leads to what fd has open, and no further if that is a symbolic link.
func pathOf(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// closeFD closes a descriptor through which nothing was written.
func closeFD(fd int) { _ = unix.Close(fd) }
