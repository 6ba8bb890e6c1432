package pool

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

func openDisk(t *testing.T, dir string) *disk.Disk {
	d, err := disk.Open(t.Context(), disk.OS{}, dir, "")
	must(t, err)
	t.Cleanup(d.Close)
	if d.Label().ID == 0 {
		must(t, d.Format(t.Context(), "cluster"))
	}
	d.Probe(t.Context())
	return d
}

// idle does what a node does with an idle disk, in virtual time, until the disk fails.
func idle(t *testing.T, d *disk.Disk, length time.Duration) (failure error) {
	for end := time.Now().Add(length); time.Now().Before(end) && d.Poll(t.Context()) == nil; {
		time.Sleep(20 * time.Minute)
		d.Probe(t.Context())
	}
	return d.Status().Failure
}

func TestAnIdleDeviceSeesOneReadADay(t *testing.T) {
	tier.Long(t)
	onEachFileSystem(t, func(t *testing.T, kind string) {
		below := newDrive(t, "ext4", t.TempDir()+"/below").mount(t.TempDir())
		device := newDrive(t, kind, below.dir+"/image").mount(t.TempDir())
		synctest.Test(t, func(t *testing.T) {
			const days = 7
			d := openDisk(t, device.dir)
			// A new file system and udev make a few requests of their own, so a week that has any is repeated.
			var week requests
			for attempt := 0; attempt < 10 && week != (requests{reads: days}); attempt++ {
				smalldisk.Run(t, "sync", "-f", device.dir)
				before := device.requests()
				must(t, idle(t, d, days*24*time.Hour))
				after := device.requests()
				week = requests{reads: after.reads - before.reads, writes: after.writes - before.writes}
				t.Logf("%+v in %d days", week, days)
			}
			if week != (requests{reads: days}) {
				t.Error("want one read a day, and no write")
			}
			below.shutDown() // the device now fails each request, and the kernel does not know that yet
			if idle(t, d, 24*time.Hour) == nil {
				t.Error("the dead disk still works after a day")
			}
		})
	})
}

func TestAnExt4ErrorFailsAnIdleDisk(t *testing.T) {
	tier.Long(t)
	device := newDrive(t, "ext4", t.TempDir()+"/image").mount(t.TempDir())
	d := openDisk(t, device.dir)
	must(t, os.WriteFile("/sys/fs/ext4/"+filepath.Base(device.device)+"/trigger_fs_error", []byte("test"), 0))
	_ = d.Poll(t.Context()) // kernels differ in whether the file system still serves reads
	if d.Status().Failure == nil {
		t.Error("the disk has not failed")
	}
}

// Like ZFS, btrfs refuses to change a part of a block whose checksum is wrong. Here that block is in the summary.
func TestRotOnBtrfsDoesNotFailTheDisk(t *testing.T) {
	tier.Long(t)
	const segment = 1
	device := newDrive(t, "btrfs", t.TempDir()+"/image").mount(t.TempDir())
	put := func(n int) {
		d, s := openDisk(t, device.dir), pooltest.Slot(slot.Ref{Segment: segment, Slot: n}, 1, 1)
		must(t, d.Create(t.Context(), slot.Part{Segment: segment}, slot.Stamp{Index: 1}))
		must(t, d.Write(t.Context(), s.Head, s.Buffer))
		must(t, d.Sync(t.Context(), slot.Part{Segment: segment}, slot.Range(0, n+1)))
		d.Close()
		must(t, d.Status().Failure)
	}
	put(0)
	copies, err := filepath.Glob(device.dir + "/*.copy")
	must(t, err)
	stored, err := os.ReadFile(copies[0])
	must(t, err)
	device.unmount()
	image, err := os.OpenFile(device.image, os.O_RDWR, 0)
	must(t, err)
	block, at := make([]byte, slot.BlockSize), int64(0)
	for !bytes.Equal(block, stored[:slot.BlockSize]) {
		at += slot.BlockSize
		_, err = image.ReadAt(block, at)
		must(t, err)
	}
	_, err = image.WriteAt([]byte("rot"), at)
	must(t, err)
	must(t, image.Close())
	device.mount(device.dir)
	put(1)
}
