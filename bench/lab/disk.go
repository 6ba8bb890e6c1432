package lab

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Limits throttles a disk's reads, and its writes. A zero field is no limit.
type Limits struct{ BytesPerSecond, OperationsPerSecond int }

// FileSystem is a kind of local file system.
type FileSystem string

// The file systems of disks.
const (
	Ext4  FileSystem = "ext4"
	XFS   FileSystem = "xfs"
	Btrfs FileSystem = "btrfs"
	// EncryptableExt4 has the feature encrypt, which mkfs.ext4 leaves out.
	EncryptableExt4 FileSystem = "encryptable ext4"
)

// Disk is a mounted file system.
type Disk struct {
	Dir    string
	lab    *Lab
	device string
	kind   FileSystem // as mount(2) names it
	sysfs  string
}

// AddDisk mounts a new disk at dir. Its image is a sparse file beside dir.
func (l *Lab) AddDisk(dir string, sizeBytes int64, limits Limits) (*Disk, error) {
	image := dir + ".img"
	l.onClose(func() error { return os.RemoveAll(image) })
	kind, options := cmp.Or(l.FileSystem, Ext4), ""
	if kind == EncryptableExt4 {
		kind, options = Ext4, "-O encrypt"
	}
	if kind == Ext4 {
		options += " -m 0 -b 4096 -E lazy_itable_init=0,lazy_journal_init=1"
	}
	const format = `mkdir -p "$1"; truncate -s "$3" "$2"; "mkfs.$4" -q $5 "$2"`
	if err := script(format, dir, image, fmt.Sprint(sizeBytes), string(kind), options); err != nil {
		return nil, err
	}
	device, err := output(exec.Command("losetup", "--find", "--show", "--direct-io=on", image))
	if err != nil {
		return nil, err
	}
	l.onClose(func() error { return script(`losetup --detach "$1"`, device) })
	if err := unix.Mount(device, dir, string(kind), 0, ""); err != nil {
		return nil, os.NewSyscallError("mount", err)
	}
	l.onClose(func() error { return os.NewSyscallError("umount", unix.Unmount(dir, unix.MNT_DETACH)) })
	d := &Disk{Dir: dir, lab: l, device: device, kind: kind, sysfs: filepath.Join("/sys/block", filepath.Base(device))}
	if limits == (Limits{}) {
		return d, nil
	}
	return d, d.Throttle(limits)
}

// Throttle sets the disk's limits.
func (d *Disk) Throttle(limits Limits) error {
	number, err := os.ReadFile(d.sysfs + "/dev")
	if err != nil {
		return err
	}
	return d.lab.throttle(strings.TrimSpace(string(number)), limits)
}

const cgroups = "/sys/fs/cgroup/"

func (l *Lab) throttle(device string, limits Limits) error {
	if _, err := os.Stat(cgroups + "blkio"); err != nil {
		return l.throttleV2(device, limits)
	}
	l.onClose(func() error { return throttleV1(device, Limits{}) })
	return throttleV1(device, limits)
}

// throttleV1 limits the device in the root group, to which cgroup v1 charges all write-back.
func throttleV1(device string, limits Limits) (err error) {
	bytes, operations := limits.BytesPerSecond, limits.OperationsPerSecond
	for name, limit := range map[string]int{"read_bps": bytes, "write_bps": bytes, "read_iops": operations, "write_iops": operations} {
		err = cmp.Or(err, os.WriteFile(cgroups+"blkio/blkio.throttle."+name+"_device", fmt.Appendf(nil, "%s %d", device, limit), 0))
	}
	return err
}

func (l *Lab) throttleV2(device string, limits Limits) error {
	if l.cgroup == "" {
		if err := script(`echo +io +memory >"$1/cgroup.subtree_control"; mkdir "$1/$2"`, cgroups, l.name); err != nil {
			return fmt.Errorf("throttling a disk needs the block I/O cgroup: %w", err)
		}
		l.cgroup = cgroups + l.name
		l.onClose(func() error { return os.Remove(l.cgroup) })
	}
	if limits.BytesPerSecond > 0 {
		device += fmt.Sprintf(" rbps=%d wbps=%[1]d", limits.BytesPerSecond)
	}
	if limits.OperationsPerSecond > 0 {
		device += fmt.Sprintf(" riops=%d wiops=%[1]d", limits.OperationsPerSecond)
	}
	return os.WriteFile(l.cgroup+"/io.max", []byte(device), 0)
}

// Traffic returns what has been written to the device so far, and read from it.
func (d *Disk) Traffic() (t Traffic, _ error) {
	const sectorsRead, sectorsWritten, sectorBytes = 2, 6, 512 // see Documentation/block/stat.rst
	stat, err := os.ReadFile(d.sysfs + "/stat")
	if err != nil {
		return t, err
	}
	columns := strings.Fields(string(stat))
	_, err = fmt.Sscan(columns[sectorsWritten]+" "+columns[sectorsRead], &t.In, &t.Out)
	return Traffic{t.In * sectorBytes, t.Out * sectorBytes}, err
}

// Evict syncs the disk, and removes its files from the page cache.
func (d *Disk) Evict() error {
	if err := withDescriptor(d.Dir, unix.Syncfs); err != nil {
		return err
	}
	return filepath.WalkDir(d.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = withDescriptor(path, func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
		}
		if os.IsNotExist(err) { // a server has removed the file meanwhile
			return nil
		}
		return err
	})
}

// Fail makes all further I/O on the disk fail.
func (d *Disk) Fail() error {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	return withDescriptor(d.Dir, func(fd int) error { return unix.IoctlSetPointerInt(fd, shutdown, withoutFlush) })
}

// Remount mounts the disk anew, so the kernel forgets its cache and its keys. No process may use the disk.
func (d *Disk) Remount() error {
	if err := unix.Unmount(d.Dir, 0); err != nil {
		return os.NewSyscallError("umount", err)
	}
	if err := d.awaitRelease(); err != nil {
		return err
	}
	return os.NewSyscallError("mount", unix.Mount(d.device, d.Dir, string(d.kind), 0, ""))
}

// awaitRelease waits until no mount namespace has the file system, which a mount would otherwise take over as it is.
// Each ip -n has a copy of all mounts while it runs.
func (d *Disk) awaitRelease() error {
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		f, err := os.OpenFile(d.device, os.O_RDONLY|unix.O_EXCL, 0)
		if err == nil {
			return f.Close()
		}
		if time.Now().After(end) {
			return err
		}
	}
}

func withDescriptor(path string, use func(fd int) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(use(int(f.Fd())), f.Close())
}
