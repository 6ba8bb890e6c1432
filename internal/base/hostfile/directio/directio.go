// Package directio makes O_DIRECT reach the disk for an encrypted file too.
//
// Without the mount option inlinecrypt, the ext4 of Linux 6.1 accepts O_DIRECT for an encrypted file, and then silently
// uses the page cache; see ext4_should_use_dio. A scrub would verify the cache, and bulk writes would pile up as dirty
// pages in front of the next sync. So on such a kernel, this package emulates direct I/O: it writes back and evicts the
// pages of each transfer. O_DSYNC needs no help.
package directio

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

// FolioBytesMax is the size of the largest folio. The page cache evicts only whole folios.
const FolioBytesMax = 2 << 20

// File is a file that was opened with O_DIRECT. Only ReadAt and WriteAt differ from those of os.File.
//
// Either may return the error of an earlier write-back, which Linux reports once for each open file description.
// A caller that carries on after an error must therefore sync through another description.
type File struct {
	*os.File
	emulated bool
}

// Wrap takes over a file that was opened with O_DIRECT.
func Wrap(opened *os.File) *File {
	f := &File{File: opened}
	var stat unix.Statx_t
	err := f.control("statx", func(fd int) error {
		return unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &stat)
	})
	f.emulated = err == nil && needsEmulation(&stat)
	if f.emulated {
		f.advise(0, 0, unix.FADV_RANDOM) // the next ReadAt would evict what was read ahead
	}
	return f
}

// needsEmulation trusts O_DIRECT on an encrypted file only if the kernel names an alignment for it.
func needsEmulation(stat *unix.Statx_t) bool {
	isEncrypted := stat.Attributes&unix.STATX_ATTR_ENCRYPTED != 0
	return isEncrypted && stat.Dio_offset_align == 0
}

// IsEmulated reports whether transfers pass through the page cache. They then save no copy.
func (f *File) IsEmulated() bool { return f.emulated }

// ReadAt reads from the disk. Emulation also evicts the neighbouring pages, and misses a page that another thread is
// using at that moment.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	if f.emulated {
		start := off &^ (FolioBytesMax - 1)
		end := (off + int64(len(p)) + FolioBytesMax - 1) &^ (FolioBytesMax - 1)
		if err := f.evict(start, end-start); err != nil {
			return 0, err
		}
	}
	return f.File.ReadAt(p, off)
}

// WriteAt returns when the disk has taken the bytes. They are durable only after a sync.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	if f.emulated && err == nil {
		err = f.evict(off, int64(n))
	}
	return n, err
}

// evict writes a range back first, because Linux evicts only clean pages.
func (f *File) evict(off, n int64) error {
	if n == 0 { // which Linux takes for the rest of the file
		return nil
	}
	err := f.control("sync_file_range", func(fd int) error {
		return unix.SyncFileRange(fd, off, n, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	})
	f.advise(off, n, unix.FADV_DONTNEED)
	return err
}

func (f *File) advise(off, n int64, advice int) {
	_ = f.control("fadvise", func(fd int) error { return unix.Fadvise(fd, off, n, advice) }) // fails only after Close
}

// control makes a system call. A concurrent Close cannot give the descriptor to another file meanwhile.
func (f *File) control(name string, call func(fd int) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = call(int(fd)) })
	if err = cmp.Or(closed, err); err != nil {
		return &os.PathError{Op: name, Path: f.Name(), Err: err}
	}
	return nil
}
