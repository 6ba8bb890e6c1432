package harness

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/pool/report"
	"dfs/tests/support/machine"
)

// Disk is a directory for the pool.
type Disk struct {
	Dir string
	t   testing.TB
}

// NewDisk mounts a tmpfs of that size until the test ends. With 0, the disk is a plain directory beside the nodes'
// data; a node can have only one such disk.
func (c *Cluster) NewDisk(bytes int64) *Disk {
	c.t.Helper()
	dir, err := os.MkdirTemp(c.Dir, "disk-")
	d := &Disk{Dir: dir, t: c.t}
	d.check(err)
	c.t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	if bytes > 0 {
		machine.Need(c.t, machine.Mounts)
		d.check(unix.Mount("none", dir, "tmpfs", 0, fmt.Sprint("size=", bytes)))
	}
	return d
}

// NewExt4Disk is NewDisk with ext4 on a loop device. Only such a disk can Fail or Hang.
func (c *Cluster) NewExt4Disk(bytes int64) *Disk {
	c.t.Helper()
	return c.NewLoopDisk(Ext4, bytes)
}

func (d *Disk) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("the disk at %s: %v", d.Dir, err)
	}
}

func (d *Disk) run(name string, args ...string) {
	d.t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

// In returns the disk's row in a status, or the zero value.
func (d *Disk) In(p report.Pool) report.Disk {
	for _, n := range p.Nodes {
		for _, listed := range n.Disks {
			if listed.Path == d.Dir {
				return listed
			}
		}
	}
	return report.Disk{}
}

// Lose destroys the disk's contents, also for a node that has files open, and leaves an empty directory.
func (d *Disk) Lose() {
	d.t.Helper()
	for _, path := range d.files(0) {
		_ = os.Truncate(path, 0) // the node may have deleted the file
	}
	if Mounted(d.Dir) {
		d.check(unix.Unmount(d.Dir, unix.MNT_DETACH))
	} else {
		d.check(cmp.Or(os.Rename(d.Dir, d.Dir+".lost"), os.Mkdir(d.Dir, 0o700)))
	}
}

// Unplug unmounts a sized disk, which keeps its contents until plug mounts it again.
func (d *Disk) Unplug() (plug func()) {
	d.t.Helper()
	away := d.Dir + ".away"
	move := func(from, to string) {
		d.check(cmp.Or(unix.Mount(from, to, "", unix.MS_BIND, ""), unix.Unmount(from, unix.MNT_DETACH)))
	}
	d.check(os.MkdirAll(away, 0o700))
	d.t.Cleanup(func() { _ = unix.Unmount(away, unix.MNT_DETACH) })
	move(d.Dir, away)
	return func() { move(away, d.Dir) }
}

// Fail makes all further I/O on an ext4 disk return EIO.
func (d *Disk) Fail() {
	d.t.Helper()
	d.requireMounted()
	d.check(shutDownExt4(d.Dir))
}

// shutDownExt4 ends all I/O of the file system at dir, and loses what is not on its device yet.
func shutDownExt4(dir string) error {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush), f.Close())
}

// Hang blocks all writes to an ext4 disk, until resume is called or the test's process ends.
func (d *Disk) Hang() (resume func()) {
	d.t.Helper()
	d.requireMounted()
	thaw := exec.Command("sh", "-c", `read -r _; fsfreeze --unfreeze "$0"`, d.Dir)
	thaw.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	pipe, err := thaw.StdinPipe()
	d.check(cmp.Or(err, thaw.Start()))
	resume = func() { _, _ = pipe.Close(), thaw.Wait() } // both fail at a second call
	d.t.Cleanup(resume)
	d.run("fsfreeze", "--freeze", d.Dir)
	return resume
}

// requireMounted keeps a fault away from the file system below the disk.
func (d *Disk) requireMounted() {
	d.t.Helper()
	if !Mounted(d.Dir) {
		d.t.Fatalf("%s is no file system of its own", d.Dir)
	}
}

// Rot flips one byte in the first stored slot of each copy, and returns the number of copies that it has changed.
func (d *Disk) Rot() (damaged int) {
	d.t.Helper()
	return d.rot(0)
}

// rot is Rot, but goes on through so many further stored bytes of each copy.
func (d *Disk) rot(furtherBytes int64) (damaged int) {
	d.t.Helper()
	const run = 64 << 10 // of stored bytes, which only file data has
	for _, path := range d.files(4 * run) {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if os.IsNotExist(err) {
			continue
		}
		d.check(err)
		var flips int64
		for start, err := f.Seek(0, unix.SEEK_DATA); err == nil && flips*run <= furtherBytes; {
			end, _ := f.Seek(start, unix.SEEK_HOLE)
			var b [1]byte
			if _, err := f.ReadAt(b[:], start+run); err == nil && end-start > run {
				_, err = f.WriteAt([]byte{^b[0]}, start+run)
				d.check(err)
				flips++
				end = start + run
			}
			start, err = f.Seek(max(end, start+1), unix.SEEK_DATA)
		}
		damaged += int(min(flips, 1))
		d.check(f.Close())
	}
	return damaged
}

// files lists the regular files that have at least that size.
func (d *Disk) files(bytes int64) (paths []string) {
	_ = filepath.Walk(d.Dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() && info.Size() >= bytes {
			paths = append(paths, path)
		}
		return nil // the node may delete files meanwhile
	})
	return paths
}
