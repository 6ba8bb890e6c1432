package directio

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/pagemem"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

var must = expect.NoError

// onBothKernels runs a test on an encrypted file, as this kernel serves it and as one that ignores O_DIRECT does.
func onBothKernels(t *testing.T, test func(*testing.T, *smalldisk.Encrypted, *File)) {
	run := func(name string, flags int, wrap func(*os.File) *File) {
		t.Run(name, func(t *testing.T) {
			disk := smalldisk.NewEncrypted(t, "16M")
			opened, err := os.OpenFile(filepath.Join(disk.Dir, "file"), os.O_RDWR|os.O_CREATE|flags, 0o600)
			must(t, err)
			defer func() { _ = opened.Close() }()
			test(t, disk, wrap(opened))
		})
	}
	run("this kernel", unix.O_DIRECT, Wrap)
	run("emulated", 0, func(opened *os.File) *File { return &File{File: opened, emulated: true} })
}

func TestOnlyAnEncryptedFileWithoutDirectIOIsEmulated(t *testing.T) {
	for stat, want := range map[unix.Statx_t]bool{
		{}:                                      false,
		{Dio_offset_align: 512}:                 false,
		{Attributes: unix.STATX_ATTR_ENCRYPTED}: true,
		{Attributes: unix.STATX_ATTR_ENCRYPTED, Dio_offset_align: 4096}: false,
	} {
		if needsEmulation(&stat) != want {
			t.Errorf("attributes %#x, alignment %d: want %v", stat.Attributes, stat.Dio_offset_align, want)
		}
	}
}

func TestAReadSeesRotBelowEncryption(t *testing.T) {
	onBothKernels(t, func(t *testing.T, disk *smalldisk.Encrypted, f *File) {
		written := bytes.Repeat([]byte{1}, 16*pagemem.Page)
		must(t, os.WriteFile(f.Name(), written, 0o600))
		disk.Rot(f.Name(), pagemem.Page)
		page := pagemem.Make(pagemem.Page)
		_, err := f.ReadAt(page, pagemem.Page)
		must(t, err)
		if bytes.Equal(page, written[:len(page)]) {
			t.Error("the read has the cached bytes")
		}
	})
}

// Eviction alone would leave the page in the cache.
func TestAReadOfADirtyPageReachesTheDiskBelowEncryption(t *testing.T) {
	onBothKernels(t, func(t *testing.T, disk *smalldisk.Encrypted, f *File) {
		page := pagemem.Make(pagemem.Page)
		must(t, os.WriteFile(f.Name(), page, 0o600))
		cached, err := os.OpenFile(f.Name(), os.O_WRONLY, 0)
		must(t, err)
		disk.Kill()
		_, err = cached.Write(page)
		must(t, cmp.Or(err, cached.Close()))
		if _, err := f.ReadAt(page, 0); err == nil {
			t.Error("a dead device is readable")
		}
	})
}

func TestAWriteWaitsForTheDiskBelowEncryption(t *testing.T) {
	onBothKernels(t, func(t *testing.T, disk *smalldisk.Encrypted, f *File) {
		page := pagemem.Make(pagemem.Page)
		_, err := f.WriteAt(page, 0)
		must(t, err)
		disk.Kill()
		if _, err := f.WriteAt(page, 0); err == nil {
			t.Error("a dead device has taken a write")
		}
	})
}
