package window

import (
	"cmp"
	stderrors "errors"
	"sync"
	"sync/atomic"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/status"
	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/wal"
)

const blockSize = wal.BlockSize

// Options says how a Store writes.
type Options struct {
	Volume    Volume
	Inline    bool // write long runs at once, so that a simulated volume sees the I/O in the order of the calls
	BehindMin int  // bytes; 0: behindMin
	LateMax   int  // blocks; 0: the constant LateMax
}

// Cache owns the one Window of each chunk that takes writes, and keeps it in memory while it is pinned.
type Cache interface {
	Pin(id blockstore.ChunkID) *Window
	Unpin(id blockstore.ChunkID)
}

// Store is the windows of one device.
type Store struct {
	Suspects Suspects

	status *status.Status
	cache  Cache
	files  fileSet
	batch  batch // of the goroutine that applies
	behind behind
	late   late
	double double

	lastFree atomic.Int64 // on the host's disk, at the last commit or the start

	allocMu sync.Mutex
	used    [classes]bitmap // windows that are allocated and not released
	spare   [classes]spares // of the others
}

// NewStore returns a store whose files are not open yet.
func NewStore(st *status.Status, cache Cache, opt Options) *Store {
	return &Store{
		status: st, cache: cache, files: fileSet{vol: opt.Volume}, late: late{max: cmp.Or(opt.LateMax, LateMax)},
		behind: behind{inline: opt.Inline, min: cmp.Or(opt.BehindMin, behindMin), free: make(chan []byte, behindMax)},
	}
}

// Open opens the files that exist.
func (s *Store) Open() error { return s.files.openAll() }

// Claim marks a window that the map gives to a layer of chunk id. KindCorrupt if that cannot be.
func (s *Store) Claim(id blockstore.ChunkID, w ID) error {
	switch {
	case w == None:
	case w.Number() >= NumberMax:
		return errors.New(errors.KindCorrupt, "device %s: the chunk map gives chunk %d of vdisk %d window %d, "+
			"which cannot be: rebuild this node", s.status.Dir, id.Chunk, id.VDisk, w.Number())
	case !s.used[w.Class()].mark(w.Number()):
		return errors.New(errors.KindCorrupt, "device %s: the chunk map gives chunk %d of vdisk %d a window that "+
			"another chunk has: rebuild this node", s.status.Dir, id.Chunk, id.VDisk)
	case !s.files.covers(w):
		return errors.New(errors.KindCorrupt, "device %s: chunk %d of vdisk %d lies beyond the end of the %s files, "+
			"or they are missing: put them back or rebuild this node", s.status.Dir, id.Chunk, id.VDisk, w.Class())
	}
	return nil
}

// Locator returns the window that the last checkpoint has for an image's block, or None if the redo makes it anew.
type Locator func(x *Image) (ID, error)

// Recover empties the unclaimed windows, and restores the blocks that were torn since the checkpoint at index.
func (s *Store) Recover(index uint64, locate Locator) error {
	for c := range classes {
		for _, step := range []func(c Class, lo, hi uint64) error{s.files.prefetchSumEdges, s.files.scrape} {
			err := s.used[c].freeRuns(s.files.windows(c), func(lo, hi uint64) error { return step(c, lo, hi) })
			if err != nil {
				return err
			}
		}
	}
	return s.openDouble(index, locate)
}

// Restored returns the number of blocks that Recover has restored.
func (s *Store) Restored() int { return s.double.restored }

// Sync makes all finished writes durable. After an error the content of the files is unknown.
func (s *Store) Sync() error { return s.files.sync() }

// Free returns the free bytes of the host's disk.
func (s *Store) Free() (uint64, error) { return s.files.vol.Free() }

// ScratchLimit returns how many bytes of temporary copies are a reason for a checkpoint.
func (s *Store) ScratchLimit() int64 {
	return min(s.double.keep, max(s.lastFree.Load()/32, doubleFrameMax*blockSize))
}

// FreedLimit returns how many bytes of freed windows the host's disk can spare until the next commit.
func (s *Store) FreedLimit() int64 { return max(s.lastFree.Load()/16, 4<<20) }

// CheckpointWanted reports whether the double-write area has reached that limit.
func (s *Store) CheckpointWanted() bool { return s.double.bytes.Load() >= s.ScratchLimit() }

// Usage returns what the files take on the host's disk.
func (s *Store) Usage() (u blockstore.DeviceUsage, err error) {
	for _, f := range s.files.all() {
		n, err := f.Used()
		if err != nil {
			return u, err
		}
		u.Used += n
	}
	if u.Scratch, err = s.double.used(); err != nil {
		return u, err
	}
	u.Used += u.Scratch
	u.Free, err = s.Free()
	return u, err
}

// Close waits for the runs behind and closes the files. Late blocks are left to the redo.
func (s *Store) Close() error {
	_ = s.awaitAll()
	pagemem.Unmap(s.behind.memory)
	return stderrors.Join(s.files.close(), s.double.close())
}
