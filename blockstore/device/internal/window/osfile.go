package window

import (
	stderrors "errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/directio"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/pagemem"
	"dfs/internal/space/diskspace"
)

// HostVolume is a directory of the host.
type HostVolume struct {
	Dir    string
	Direct bool             // write long runs past the page cache
	Disk   *diskspace.Owner // may be nil
}

// Open implements Volume.
func (v *HostVolume) Open(name string, create bool) (File, error) {
	if create {
		v.Disk.MakeRoom(0)
	}
	path := filepath.Join(v.Dir, name)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if stderrors.Is(err, os.ErrNotExist) && create {
		f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			if err = durable.SyncDir(v.Dir); err != nil {
				_ = f.Close()
			}
		}
	}
	if err != nil {
		return nil, err
	}
	of := &osFile{f: f, scattered: openScattered(path)}
	if v.Direct {
		// A host file system without direct I/O refuses the open; the page cache does then.
		if d, err := os.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0); err == nil {
			of.direct = directio.Wrap(d)
		}
	}
	if v.Disk != nil {
		return retryingFile{of, v.Disk}, nil
	}
	return of, nil
}

// retryingFile repeats the changes that find the disk full.
type retryingFile struct {
	*osFile
	disk *diskspace.Owner
}

func (f retryingFile) WriteBuffers(bufs [][]byte, off int64) error {
	return f.disk.Retry(func() error { return f.osFile.WriteBuffers(bufs, off) })
}

func (f retryingFile) WriteLong(p []byte, off int64) error {
	return f.disk.Retry(func() error { return f.osFile.WriteLong(p, off) })
}

func (f retryingFile) Punch(off, n int64) error {
	return f.disk.Retry(func() error { return f.osFile.Punch(off, n) })
}

func (f retryingFile) Grow(size int64) error {
	return f.disk.Retry(func() error { return f.osFile.Grow(size) })
}

// Free implements Volume.
func (v *HostVolume) Free() (uint64, error) {
	free, err := diskspace.Free(v.Dir)
	return uint64(free), err
}

// osFile is a host file, open twice where direct I/O is possible. The kernel
// keeps both views coherent: a direct write drops the cached pages of its range.
type osFile struct {
	f      *os.File
	direct *directio.File // nil: not available

	scattered *os.File // for small reads of sparse layers (prefetch.go); nil: not available
}

func (o *osFile) ReadAt(p []byte, off int64) error { return readFull(o.f, p, off) }

func readFull(f io.ReaderAt, p []byte, off int64) error {
	n, err := f.ReadAt(p, off)
	if err == io.EOF {
		clear(p[n:])
		return nil
	}
	return err
}

func (o *osFile) ReadMedium(p []byte, off int64) error {
	if o.direct == nil || !pagemem.Aligned(p) || off%blockSize != 0 || len(p)%blockSize != 0 {
		return o.ReadAt(p, off)
	}
	err := readFull(o.direct, p, off)
	if stderrors.Is(err, unix.EINVAL) {
		return o.ReadAt(p, off)
	}
	return err
}

func (o *osFile) WriteBuffers(bufs [][]byte, off int64) error {
	if len(bufs) == 1 {
		_, err := o.f.WriteAt(bufs[0], off)
		return err
	}
	return o.writeVector(bufs, off)
}

// writeVector writes bufs with as few system calls as the host allows.
func (o *osFile) writeVector(bufs [][]byte, off int64) error {
	const vectorMax = 1024 // IOV_MAX
	for len(bufs) > 0 {
		n, err := unix.Pwritev(int(o.f.Fd()), bufs[:min(len(bufs), vectorMax)], off)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return &os.PathError{Op: "pwritev", Path: o.f.Name(), Err: err}
		}
		if n <= 0 {
			return &os.PathError{Op: "pwritev", Path: o.f.Name(), Err: io.ErrShortWrite}
		}
		off += int64(n)
		for n > 0 && n >= len(bufs[0]) {
			n -= len(bufs[0])
			bufs = bufs[1:]
		}
		if n > 0 { // a short write: finish that buffer, then go on
			if _, err := o.f.WriteAt(bufs[0][n:], off); err != nil {
				return err
			}
			off += int64(len(bufs[0]) - n)
			bufs = bufs[1:]
		}
	}
	return nil
}

func (o *osFile) WriteLong(p []byte, off int64) error {
	if o.direct != nil && off%blockSize == 0 && len(p)%blockSize == 0 {
		if _, err := o.direct.WriteAt(p, off); !stderrors.Is(err, unix.EINVAL) {
			return err
		} // a disk with other ideas of alignment
	}
	_, err := o.f.WriteAt(p, off)
	return err
}

func (o *osFile) Punch(off, n int64) error {
	for {
		err := unix.Fallocate(int(o.f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return &os.PathError{Op: "fallocate(PUNCH_HOLE)", Path: o.f.Name(), Err: err}
		}
		return nil
	}
}

func (o *osFile) Size() (int64, error) {
	st, err := o.f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (o *osFile) Grow(size int64) error { return o.f.Truncate(size) }

func (o *osFile) StartWriteback(off, n int64) {
	_ = unix.SyncFileRange(int(o.f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE) // without a wait, it consumes no error
}

func (o *osFile) Sync() error {
	if err := unix.Fdatasync(int(o.f.Fd())); err != nil {
		return &os.PathError{Op: "fdatasync", Path: o.f.Name(), Err: err}
	}
	return nil
}

func (o *osFile) Used() (uint64, error) {
	var st unix.Stat_t
	if err := unix.Fstat(int(o.f.Fd()), &st); err != nil {
		return 0, &os.PathError{Op: "fstat", Path: o.f.Name(), Err: err}
	}
	return uint64(st.Blocks) * 512, nil
}

func (o *osFile) Close() error {
	err := o.f.Close()
	if o.direct != nil {
		err = stderrors.Join(err, o.direct.Close())
	}
	if o.scattered != nil {
		err = stderrors.Join(err, o.scattered.Close())
	}
	return err
}

// CheckHoles refuses a file system that cannot punch holes. It punches beyond the end of f, which changes nothing
// and needs no space.
func CheckHoles(f *os.File) error {
	err := (&osFile{f: f}).Punch(blockSize, blockSize)
	if !stderrors.Is(err, stderrors.ErrUnsupported) {
		return nil // any other failure is the disk's, and the first real write reports it
	}
	return errors.New(errors.KindInvalid, "the file system of %s cannot punch holes, which a node needs to free space: "+
		"put the data directory on ext4, XFS, btrfs or ZFS", filepath.Dir(f.Name()))
}
