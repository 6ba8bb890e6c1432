package disk

import (
	"cmp"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/diskspace"
	"dfs/internal/base/hostfile/lockfile"
)

// OS is this machine.
type OS struct {
	Fstab string // "": /etc/fstab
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

// Open implements Machine. All later calls are relative to the open directory, so none reaches a bare mount point.
func (m OS) Open(path string) (Dir, error) {
	var volume unix.Statfs_t
	if unix.Statfs(path, &volume) == nil && volume.Type == unix.FUSE_SUPER_MAGIC {
		return nil, errors.New(errors.KindInvalid,
			"it is inside dfs or another FUSE file system; choose a directory on a local disk")
	}
	if _, err := os.Stat(filepath.Join(path, labelName)); err != nil {
		if err := m.checkMounted(path); err != nil {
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
	return &osDir{root, lock}, nil
}

// checkMounted refuses a path below a mount point that fstab lists, and on which nothing is mounted.
func (m OS) checkMounted(path string) error {
	mounted := mountPoints("/proc/self/mounts")
	for _, point := range mountPoints(cmp.Or(m.Fstab, "/etc/fstab")) {
		if len(mounted) == 0 || !strings.HasPrefix(path+"/", point+"/") {
			continue
		}
		if target, err := filepath.EvalSymlinks(point); err == nil && !slices.Contains(mounted, target) {
			return errors.New(errors.KindNoDevice, "fstab lists %s, but nothing is mounted there; run: mount %[1]s",
				escape.ShellWord(point))
		}
	}
	return nil
}

// mountPoints returns the second column of a file in the format of fstab(5). An unreadable file has none.
func mountPoints(file string) (points []string) {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if columns := strings.Fields(line); len(columns) > 1 && columns[0][0] != '#' {
			points = append(points, filepath.Clean(strings.ReplaceAll(columns[1], `\040`, " ")))
		}
	}
	return points
}

type osDir struct {
	*os.Root
	lock *os.File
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
	osFile{f}.advise(0, 0, unix.FADV_RANDOM) // see Disk.Prefetch
	return osFile{f}, nil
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

func (d *osDir) Stat(name string) (Volume, error) {
	var ours, seen unix.Stat_t
	var v unix.Statfs_t
	fd := int(d.lock.Fd())
	err := cmp.Or(unix.Fstatat(fd, name, &ours, 0), unix.Stat(filepath.Join(d.Name(), name), &seen), unix.Fstatfs(fd, &v))
	if err == nil && (ours.Dev != seen.Dev || ours.Ino != seen.Ino) {
		err = unix.ENOENT
	}
	return Volume{v.Blocks * uint64(v.Frsize), v.Bavail * uint64(v.Frsize), v.Flags&unix.ST_RDONLY != 0}, err
}

func usedBytes(info fs.FileInfo, err error) (uint64, error) {
	if err != nil {
		return 0, err
	}
	return uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512, nil
}

type osFile struct{ *os.File }

func (f osFile) ReadAt(p []byte, off int64) error {
	n, err := f.File.ReadAt(p, off)
	if err == io.EOF {
		clear(p[n:])
		return nil
	}
	return err
}

func (f osFile) WriteAt(p []byte, off int64) error {
	_, err := f.File.WriteAt(p, off)
	return err
}

// control makes a system call. A concurrent Close cannot give the descriptor to another file meanwhile.
func (f osFile) control(name string, call func(fd int) error) error {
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

func (f osFile) Sync() error { return f.control("fdatasync", unix.Fdatasync) }

func (f osFile) Punch(off, n int64) error {
	return f.control("fallocate", func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	})
}

func (f osFile) WriteBehind() error {
	return f.control("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (f osFile) Prefetch(off, n int64) { f.advise(off, n, unix.FADV_WILLNEED) }

func (f osFile) Evict(off, n int64) { f.advise(off, n, unix.FADV_DONTNEED) }

func (f osFile) advise(off, n int64, advice int) {
	_ = f.control("fadvise", func(fd int) error { return unix.Fadvise(fd, off, n, advice) }) // only a hint
}

func (f osFile) Size() (int64, error) { return f.Seek(0, io.SeekEnd) }

func (f osFile) Used() (uint64, error) { return usedBytes(f.Stat()) }
