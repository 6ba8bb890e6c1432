package disk

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
)

// The probe file has random bytes, which nothing interprets. The label would not do: btrfs keeps a small or
// compressible file in its metadata, which no program can evict from the cache.
const (
	probeName  = "dfs.probe"
	probeBytes = 4096
)

func errDeviceGone() error { return errors.New(errors.KindIO, "its device is offline or unplugged") }

func (d *osDir) Hardware() Hardware { return d.devices.hardware() }

func (d *osDir) IsSSD() bool { return d.devices.areSSDs() }

func (d *osDir) Drives() []string { return d.devices.driveNames() }

// Birth is the inode's number, and its birth time where the file system keeps that.
func (d *osDir) Birth(name string) string {
	var st unix.Statx_t
	if unix.Statx(int(d.lock.Fd()), name, 0, unix.STATX_INO|unix.STATX_BTIME, &st) != nil {
		return ""
	}
	return fmt.Sprintf("%d-%d.%09d", st.Ino, st.Btime.Sec, st.Btime.Nsec)
}

func (d *osDir) Stat(name string) (Volume, error) {
	var ours, seen unix.Stat_t
	var v unix.Statfs_t
	fd := int(d.lock.Fd())
	err := cmp.Or(unix.Stat(filepath.Join(d.Name(), name), &seen), unix.Fstatat(fd, name, &ours, 0), unix.Fstatfs(fd, &v))
	switch {
	case err != nil:
		return Volume{}, err
	case ours.Dev != seen.Dev || ours.Ino != seen.Ino:
		return Volume{}, unix.ENOENT
	case d.devices.gone():
		return Volume{}, errDeviceGone()
	}
	volume := Volume{SizeBytes: v.Blocks * uint64(v.Frsize), FreeBytes: v.Bavail * uint64(v.Frsize),
		ReservedBytes: minus(v.Bfree, v.Bavail) * uint64(v.Frsize),
		ReadOnly:      v.Flags&unix.ST_RDONLY != 0, NoInodes: v.Files > 0 && v.Ffree == 0}
	// After a shutdown, ext4 and btrfs still serve stat and statfs from memory, but refuse an open. Nor does statfs
	// always show that an error has made ext4 read-only. See ext4_file_open.
	err = tryOpen(fd, name, unix.O_RDWR)
	if err == unix.EROFS {
		volume.ReadOnly = true
		err = tryOpen(fd, name, unix.O_RDONLY)
	}
	if err == unix.EIO {
		return Volume{}, errors.New(errors.KindIO, "its file system has shut down")
	}
	return volume, nil
}

func tryOpen(dir int, name string, flags int) error {
	fd, err := unix.Openat(dir, name, flags|unix.O_CLOEXEC|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

// Probe writes the probe file if that is absent or unreadable, so one bad sector does not fail the disk.
func (d *osDir) Probe() error {
	if d.readUncached(probeName) == nil {
		return nil
	}
	err := d.writeProbe()
	if isFull(err) {
		return d.readUncached(labelName)
	} else if err != nil {
		return err
	}
	return d.readUncached(probeName)
}

func (d *osDir) writeProbe() error {
	f, err := d.OpenFile(probeName, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	noise := make([]byte, probeBytes)
	_, _ = rand.Read(noise) // never fails
	_, err = f.Write(noise)
	return cmp.Or(err, f.Sync(), f.Close())
}

// readUncached reads the start of a file from the device, without a write of the access time.
func (d *osDir) readUncached(name string) error {
	f, err := d.OpenFile(name, os.O_RDONLY|unix.O_DIRECT|unix.O_NOATIME, 0)
	if err != nil { // the flags need the file system's support, and the file's owner
		f, err = d.Root.Open(name)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	const alignmentMax = 64 << 10 // of a direct read's length
	aligned, err := unix.Mmap(-1, 0, alignmentMax, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return err
	}
	(&osFile{File: f}).Evict(0, 0)
	_, err = f.Read(aligned)
	return cmp.Or(err, unix.Munmap(aligned))
}
