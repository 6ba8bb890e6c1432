package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/loopdev"
	"dfs/tests/support/machine"
)

// FileSystem is a kind of local file system.
type FileSystem string

// The file systems of loop disks.
const (
	Ext4  FileSystem = "ext4"  // made without blocks reserved for root, and with the feature encrypt
	XFS   FileSystem = "xfs"   // needs 300 MiB, of which its log takes 64
	Btrfs FileSystem = "btrfs" // needs 109 MiB, of which its metadata take about 80
)

func (kind FileSystem) feature() machine.Feature {
	switch kind {
	case XFS:
		return machine.XFS
	case Btrfs:
		return machine.Btrfs
	}
	return machine.LoopDevices
}

// NewLoopDisk is NewDisk with a new file system on a loop device. It may be called in Options.Prepare.
func (c *Cluster) NewLoopDisk(kind FileSystem, bytes int64) *Disk {
	c.t.Helper()
	d := c.NewDisk(0)
	d.format(kind, bytes)
	return d
}

// Replace mounts a new, empty loop disk in the place of this one.
func (d *Disk) Replace(kind FileSystem, bytes int64) {
	d.t.Helper()
	d.check(unix.Unmount(d.Dir, unix.MNT_DETACH))
	d.check(os.Remove(d.image()))
	d.format(kind, bytes)
}

func (d *Disk) format(kind FileSystem, bytes int64) {
	d.t.Helper()
	machine.Need(d.t, kind.feature())
	d.check(os.WriteFile(d.image(), nil, 0o600))
	d.check(os.Truncate(d.image(), bytes))
	if kind == Ext4 {
		d.run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-O", "encrypt", d.image())
	} else {
		d.run("mkfs."+string(kind), "-q", d.image())
	}
	d.run("mount", "-o", "loop", d.image(), d.Dir)
}

func (d *Disk) image() string { return d.Dir + ".img" }

// StoreOn puts the node's data directory, with its log and store, on the disk. Call it in Options.Prepare.
func (n *Node) StoreOn(d *Disk) { n.Data = filepath.Join(d.Dir, "data") }

// Sub makes a directory on the disk, for a pool disk that shares its file system with a store.
func (d *Disk) Sub(name string) *Disk {
	d.t.Helper()
	sub := &Disk{Dir: filepath.Join(d.Dir, name), t: d.t}
	d.check(os.Mkdir(sub.Dir, 0o700))
	return sub
}

// Resize changes the size of a loop disk's device, but not of its file system. With 0, the drive is dead: the contents
// are gone, and all I/O fails.
func (d *Disk) Resize(bytes int64) (device string) {
	d.t.Helper()
	out, err := exec.Command("losetup", "--noheadings", "--output", "NAME", "--associated", d.image()).Output()
	d.check(err)
	device = strings.TrimSpace(string(out))
	loopdev.Resize(d.t, device, d.image(), bytes)
	return device
}

// Fill takes every free block of the disk, as another program would, and returns the file that has them. A node may
// write to the disk meanwhile.
func (d *Disk) Fill() (path string) {
	d.t.Helper()
	f, err := os.CreateTemp(d.Dir, "other")
	d.check(err)
	AllocateAll(f, 0)
	d.check(f.Close())
	return f.Name()
}

// AllocateAll gives f all free space of its file system. mode has the flags of fallocate.
func AllocateAll(f *os.File, mode uint32) {
	for at, size := int64(0), int64(64<<20); size >= 4096; size /= 2 {
		for unix.Fallocate(int(f.Fd()), mode, at, size) == nil {
			at += size
		}
	}
}

// Usage has the three columns of df, in bytes.
type Usage struct{ Size, Used, Avail int64 }

// DF returns what df shows for the file system of path.
func DF(t testing.TB, path string) Usage {
	t.Helper()
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		t.Fatalf("statfs %s: %v", path, err)
	}
	return Usage{
		Size:  int64(st.Blocks) * st.Frsize,
		Used:  int64(st.Blocks-st.Bfree) * st.Frsize,
		Avail: int64(st.Bavail) * st.Frsize,
	}
}
