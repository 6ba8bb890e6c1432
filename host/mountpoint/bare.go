package mountpoint

import (
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// immutableFlag is FS_IMMUTABLE_FL, the attribute that chattr +i sets. It binds root too.
const immutableFlag = 0x10

// bareDir is the directory that a mount covers, or would cover.
type bareDir struct{ *os.File }

// openBare follows no symbolic link, because the path may lead through a user's directory. Only root can open a
// covered directory.
func openBare(dir string) (bareDir, error) {
	parent, err := unix.Openat2(unix.AT_FDCWD, filepath.Dir(dir),
		&unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err != nil {
		return bareDir{}, err
	}
	defer unix.Close(parent)
	// A clone of the parent's mount lacks the mounts on top of it.
	if clone, err := unix.OpenTree(parent, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH); err == nil {
		defer unix.Close(clone)
		parent = clone
	}
	fd, err := unix.Openat2(parent, filepath.Base(dir),
		&unix.OpenHow{Flags: unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV})
	if err != nil {
		return bareDir{}, err
	}
	return bareDir{os.NewFile(uintptr(fd), dir)}, nil
}

// anyName returns "" for an empty directory.
func (d bareDir) anyName() (string, error) {
	names, err := d.Readdirnames(1)
	switch {
	case err == io.EOF:
		return "", nil
	case err != nil:
		return "", err
	}
	return names[0], nil
}

func (d bareDir) isImmutable() bool {
	flags, err := unix.IoctlGetUint32(int(d.Fd()), unix.FS_IOC_GETFLAGS)
	return err == nil && flags&immutableFlag != 0
}

func (d bareDir) setImmutable(on bool) error {
	flags, err := unix.IoctlGetUint32(int(d.Fd()), unix.FS_IOC_GETFLAGS)
	if err != nil {
		return err
	}
	flags &^= immutableFlag
	if on {
		flags |= immutableFlag
	}
	if err := unix.IoctlSetPointerInt(int(d.Fd()), unix.FS_IOC_SETFLAGS, int(flags)); err != nil {
		return err
	}
	return d.Sync()
}
