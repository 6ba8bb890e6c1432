package fuse

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/mountinfo"
)

// mountOnBlockDevice mounts with the type fuseblk.dfs. The kernel wants a block device for that type and never reads it,
// so the mount gets a loop device over one block of memory. The kernel frees the device when the mount ends.
func mountOnBlockDevice(source, dir string, flags uintptr, data string) error {
	device, err := attachLoopDevice()
	if err != nil {
		return fmt.Errorf("the option blkdev needs a loop device (%w): run modprobe loop, or leave the option out", err)
	}
	defer device.Close()
	// The mount table shows the path by which the device was named, and mount -a compares that path with the source in
	// fstab. So the device is named by a symbolic link that is called like the source, if a file can have that name.
	links, err := os.MkdirTemp("", "dfs-blkdev-")
	if err != nil {
		return fmt.Errorf("the option blkdev needs a temporary directory (%w): name one in TMPDIR", err)
	}
	defer func() { _ = os.RemoveAll(links) }() // a leftover link does no harm
	if filepath.Base(source) != source || os.Symlink(device.Name(), filepath.Join(links, source)) != nil {
		source = device.Name()
	}
	return inDirectory(links, func() error { return unix.Mount(source, dir, mountinfo.TypeBlock, flags, data+",blksize=4096") })
}

// inDirectory runs f on a thread whose working directory is dir. Other threads keep theirs.
func inDirectory(dir string, f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with this goroutine
		err := unix.Unshare(unix.CLONE_FS)
		if err == nil {
			err = unix.Chdir(dir)
		}
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

// attachLoopDevice returns a loop device that the kernel detaches when its last user closes it.
func attachLoopDevice() (*os.File, error) {
	memory, err := unix.MemfdCreate("dfs", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(memory)
	if err := unix.Ftruncate(memory, 4096); err != nil {
		return nil, err
	}
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(memory), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	for attempt := 1; ; attempt++ {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, err
		}
		device, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		if err = unix.IoctlLoopConfigure(int(device.Fd()), &config); err == nil {
			return device, nil
		}
		_ = device.Close()
		const attemptsMax = 16
		if err != unix.EBUSY || attempt == attemptsMax { // EBUSY: another process took the device first
			return nil, err
		}
	}
}
