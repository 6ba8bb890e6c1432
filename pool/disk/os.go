package disk

import (
	"cmp"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/space/diskspace"
)

// OS is this machine.
type OS struct {
	Fstab string // "": /etc/fstab
	Sysfs string // "": /sys
}

// FileSystem implements Machine.
func (OS) FileSystem(path string) (string, error) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil { // a sandbox may hide /proc/sys
		name, _ := os.Hostname()
		boot = []byte(name)
	}
	id, err := diskspace.ID(path)
	return strings.TrimSpace(string(boot)) + "/" + id, err
}

// IsMountPoint implements Machine. A sandbox hides /home behind a read-only tmpfs, and binds single directories into
// that. These look like mount points, whether or not a disk is mounted.
func (OS) IsMountPoint(path string) bool {
	parent := filepath.Dir(path)
	var volume unix.Statfs_t
	statErr := unix.Statfs(parent, &volume)
	hidden := volume.Type == unix.TMPFS_MAGIC && volume.Flags&unix.ST_RDONLY != 0
	own, ownErr := diskspace.ID(path)
	above, aboveErr := diskspace.ID(parent)
	return cmp.Or(statErr, ownErr, aboveErr) == nil && !hidden && own != above
}

// Drives implements Machine.
func (m OS) Drives(path string) []string { return m.devicesOf(path).driveNames() }

// Open implements Machine. All later calls are relative to the open directory, so none reaches a bare mount point.
func (m OS) Open(path string) (Dir, error) {
	var volume unix.Statfs_t
	if unix.Statfs(path, &volume) == nil && volume.Type == unix.FUSE_SUPER_MAGIC {
		return nil, errors.New(errors.KindInvalid,
			"it is inside dfs or another FUSE file system; choose a directory on a local disk")
	}
	devices := m.devicesOf(path)
	if devices.gone() {
		return nil, errDeviceGone()
	}
	if _, err := os.Stat(filepath.Join(path, labelName)); err != nil {
		if err := fstab.CheckMounted(cmp.Or(m.Fstab, fstab.SystemFile), path); err != nil {
			return nil, err
		}
	}
	lock, err := lockfile.LockDir(path)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, cmp.Or(err, lock.Close())
	}
	return &osDir{root, lock, devices, volume.Type}, nil
}

type osDir struct {
	*os.Root
	lock    *os.File
	devices blockDevices
	kind    int64 // the file system's magic number
}

func (d *osDir) Open(name string, create bool) (File, error) {
	flags := os.O_RDWR
	if create {
		flags |= os.O_CREATE | os.O_EXCL
	}
	f, err := d.OpenFile(name, flags, 0o600)
	if !create && errors.Is(err, errors.KindReadOnly) {
		f, err = d.Root.Open(name)
	}
	if err != nil {
		return nil, err
	}
	file := &osFile{File: f, kind: d.kind}
	file.direct, file.runBytes = d.openDirect(name)
	file.advise(0, 0, unix.FADV_RANDOM) // see Disk.Prefetch
	return file, nil
}

func (d *osDir) SyncDir() error { return d.lock.Sync() }

func (d *osDir) Close() error { return cmp.Or(d.Root.Close(), d.lock.Close()) }

func (d *osDir) List() (map[string]uint64, error) {
	entries, err := fs.ReadDir(d.FS(), ".")
	used := make(map[string]uint64, len(entries))
	for _, entry := range entries {
		used[entry.Name()], _ = usedBytes(entry.Info()) // one bad inode must not hide the other copies
	}
	return used, err
}

func (d *osDir) Used(name string) (uint64, error) { return usedBytes(d.Lstat(name)) }

func usedBytes(info fs.FileInfo, err error) (uint64, error) {
	if err != nil {
		return 0, err
	}
	return uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512, nil
}

type osFile struct {
	*os.File
	direct   *os.File // nil, or the same file with O_DIRECT
	runBytes int64    // the size of the transfers that use direct
	kind     int64    // see osDir
	growing  sync.Mutex
}

func (f *osFile) ReadAt(p []byte, off int64) error {
	n, err := f.transfer((*os.File).ReadAt, p, off)
	if err == io.EOF {
		clear(p[n:])
		return nil
	}
	return err
}

// control makes a system call. A concurrent Close cannot give the descriptor to another file meanwhile.
func (f *osFile) control(name string, call func(fd int) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) {
		for err = unix.EINTR; err == unix.EINTR; {
			err = call(int(fd))
		}
	})
	return os.NewSyscallError(name, cmp.Or(closed, err))
}

func (f *osFile) Sync() error { return f.control("fdatasync", unix.Fdatasync) }

func (f *osFile) Punch(off, n int64) error {
	return f.control("fallocate", func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	})
}

func (f *osFile) WriteBehind() error {
	return f.control("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (f *osFile) Prefetch(off, n int64) { f.advise(off, n, unix.FADV_WILLNEED) }

func (f *osFile) Evict(off, n int64) { f.advise(off, n, unix.FADV_DONTNEED) }

func (f *osFile) advise(off, n int64, advice int) {
	_ = f.control("fadvise", func(fd int) error { return unix.Fadvise(fd, off, n, advice) }) // only a hint
}

func (f *osFile) Size() (int64, error) { return f.Seek(0, io.SeekEnd) }

func (f *osFile) Used() (uint64, error) { return usedBytes(f.Stat()) }

func (f *osFile) RecordBytes() int64 {
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	return int64(info.Sys().(*syscall.Stat_t).Blksize) //nolint:unconvert // an int32 on arm64
}
