package device

import (
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/window"
)

// Volume takes the place of the directory's data and checksum files: for tests that lose power, fail and fill disks.
type Volume interface {
	// Open opens a file, creating it empty (durably) if create is set; os.ErrNotExist otherwise.
	Open(name string, create bool) (File, error)
	// Free is what is left for use, in bytes.
	Free() (uint64, error)
	// CommitMap makes a commit of the chunk map, which stays in a file of the host: atomic, durable when it returns.
	CommitMap(commit func() error) error
}

// File is a sparse file of a Volume. Methods may be called concurrently; ranges do not overlap between a write and anything
// else at the same time.
type File interface {
	// ReadAt fills p from off; bytes never written, and beyond the end, are zeros.
	ReadAt(p []byte, off int64) error
	// WriteAt writes p; durable after Sync only.
	WriteAt(p []byte, off int64) error
	// Punch makes [off, off+n) read as zeros; the size stays. Durable after Sync only.
	Punch(off, n int64) error
	// Size and Grow: the size in bytes, and raising it (durable after Sync only).
	Size() (int64, error)
	Grow(size int64) error
	Sync() error
	// Used is the space taken, in bytes.
	Used() (uint64, error)
	Close() error
}

// givenVolume is Options.Volume as the device uses it.
type givenVolume struct{ Volume }

func (g givenVolume) Open(name string, create bool) (window.File, error) {
	f, err := g.Volume.Open(name, create)
	if err != nil {
		return nil, err
	}
	return givenFile{f}, nil
}

type givenFile struct{ File }

func (g givenFile) ReadMedium(p []byte, off int64) error { return g.ReadAt(p, off) }
func (g givenFile) WriteLong(p []byte, off int64) error  { return g.WriteAt(p, off) }
func (givenFile) BypassesCache([]byte, int64) bool       { return false }
func (givenFile) StartWriteback(int64, int64)            {}
func (givenFile) Prefetch(int64, int)                    {}
func (givenFile) ReadOrPrefetch([]byte, int64) bool      { return false }

func (g givenFile) WriteBuffers(bufs [][]byte, off int64) error {
	for _, b := range bufs {
		if err := g.WriteAt(b, off); err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

// givenMap is the chunk map beside a given volume.
type givenMap struct {
	chunkmap.Table
	v Volume
}

func (m givenMap) Commit(d *chunkmap.Delta, st chunkmap.State) error {
	return m.v.CommitMap(func() error { return m.Table.Commit(d, st) })
}
