package fuse

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/mountinfo"
)

func kernelRelease() string {
	var system unix.Utsname
	_ = unix.Uname(&system) // it fails only for a bad pointer
	return unix.ByteSliceToString(system.Release[:])
}

// checkSyncReachesBlockDevice fails for a kernel that sends no SYNCFS to a mount of type fuseblk. Those kernels also
// release such a mount's files synchronously, which can livelock with AIO. The type must be chosen before INIT, so only
// the version can tell.
func checkSyncReachesBlockDevice(release string) error {
	version := make([]int, 2)
	_, err := fmt.Sscanf(release, "%d.%d", &version[0], &version[1])
	if err != nil || slices.Compare(version, []int{6, 18}) < 0 {
		return fmt.Errorf("Linux %s is older than 6.18", release)
	}
	return nil
}

// pinMountNamespace opens the mount namespace until the process exits. Otherwise a kill of its last process, as at the
// end of a container, would hang that process and every sync(2) until a reboot:
//
//  1. do_exit queues the release of /dev/fuse, and then the end of the namespace's mounts.
//  2. task_work_run takes the newest first, so fuse_conn_destroy waits for the reply to DESTROY.
//  3. Only the release of /dev/fuse would end that wait.
//
// With this descriptor, the end of the mounts is queued only while the descriptors are released, and runs after them.
var pinMountNamespace = sync.OnceValues(func() (int, error) {
	return unix.Open("/proc/self/ns/mnt", unix.O_RDONLY|unix.O_CLOEXEC, 0)
})

// mountOnBlockDevice mounts with the type fuseblk.dfs. The kernel wants a block device for that type and never reads it,
// so the mount gets a loop device over one block of memory. The kernel frees the device when the mount ends.
func mountOnBlockDevice(source, dir string, flags uintptr, data string) error {
	if _, err := pinMountNamespace(); err != nil {
		return fmt.Errorf("the option blkdev needs /proc (%w): mount it, or set blkdev=false", err)
	}
	device, err := attachLoopDevice()
	if err != nil {
		return fmt.Errorf("the option blkdev needs a loop device (%w): run modprobe loop, or set blkdev=false", err)
	}
	defer device.Close()
	// The mount table shows the path by which the device was named, and mount -a compares that path with the source in
	// fstab. So the device is named by a symbolic link whose relative path is the source, if a file can have that path.
	links, err := os.MkdirTemp("", "dfs-blkdev-")
	if err != nil {
		return fmt.Errorf("the option blkdev needs a temporary directory (%w): name one in TMPDIR", err)
	}
	defer func() { _ = os.RemoveAll(links) }() // a leftover link does no harm

	source = strings.TrimRight(source, "/") // libmount ignores these slashes too
	if !linkBelow(links, source, device.Name()) {
		source = device.Name()
	}
	return inDirectory(links, func() error { return unix.Mount(source, dir, mountinfo.TypeBlock, flags, data+",blksize=4096") })
}

// linkBelow makes a symbolic link at a relative path below dir, and reports whether it could.
func linkBelow(dir, path, target string) bool {
	link := filepath.Join(dir, path)
	staysBelow := filepath.IsLocal(path) && !slices.Contains(strings.Split(path, "/"), "..")
	return staysBelow && os.MkdirAll(filepath.Dir(link), 0o700) == nil && os.Symlink(target, link) == nil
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
			_ = unix.Chdir("/") // Go never ends the main thread, which would keep the file system of dir busy
		}
		done <- err
	}()
	return <-done
}

// attachLoopDevice returns a loop device that the kernel detaches when its last user closes it. The device is writable,
// and the descriptor is not: with bdev_allow_write_mounted=0, the kernel mounts no device that is open for writing.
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
			defer device.Close()
			return os.Open(device.Name())
		}
		_ = device.Close()
		const attemptsMax = 16
		if err != unix.EBUSY || attempt == attemptsMax { // EBUSY: another process took the device first
			return nil, err
		}
	}
}
