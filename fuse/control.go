package fuse

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
)

// openControl opens the file that aborts FUSE connection id when it is written to. What it leads to is this
// connection and no later one of the same number. The control file system need not be mounted for root.
func openControl(id int) (*os.File, error) { return openControlFile(id, "abort", os.O_WRONLY) }

// openControlFile opens one of the files of FUSE connection id in the control file system.
func openControlFile(id int, file string, mode int) (*os.File, error) {
	name := fmt.Sprintf("%d/%s", id, file)
	f, err := os.OpenFile("/sys/fs/fuse/connections/"+name, mode, 0)
	if err == nil || os.Geteuid() != 0 {
		return f, err
	}
	fsys, err := unix.Fsopen("fusectl", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "opening the FUSE control file system: %w", err)
	}
	defer unix.Close(fsys)
	if err := unix.FsconfigCreate(fsys); err != nil {
		return nil, errors.New(errors.KindOf(err), "the FUSE control file system: %w", err)
	}
	root, err := unix.Fsmount(fsys, unix.FSMOUNT_CLOEXEC, 0) // mounted nowhere: gone with the last descriptor
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the FUSE control file system: %w", err)
	}
	defer unix.Close(root)
	fd, err := unix.Openat(root, name, mode|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "connection %d in the FUSE control file system: %w", id, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// Lingers reports whether the kernel still has the connection of this number, as it does after the death of a mount's process until the last who
// has something open there is gone. Till then its caches answer, as long as they were told to.
func Lingers(connection int) bool {
	control, err := openControl(connection)
	if err == nil {
		_ = control.Close()
	}
	return !errors.Is(err, errors.KindNotExist)
}

// abortBy makes every request of the connection that control leads to fail, those that wait and those to come.
func abortBy(control *os.File) error {
	_, err := control.WriteString("1")
	return err
}
