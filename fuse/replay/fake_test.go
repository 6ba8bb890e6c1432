package replay

import (
	"context"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// world is the file system, the kernel and /proc.
type world struct {
	*Replayer
	names    map[feed.Place]uint64
	attrs    map[uint64]fs.Attr
	known    map[uint64]bool
	occupied map[string]bool

	watched  atomic.Pointer[map[uint64]bool] // nil: /proc hides the watches
	scanTime time.Duration
	scans    atomic.Int32

	setAttrs       int // calls of Stat for a SETATTR
	threadsAreBusy atomic.Bool
}

const (
	file, dir = 10, 11
	reader    = 77 // a thread
)

var (
	atFile    = feed.Place{Dir: root, Name: "f"}
	atDir     = feed.Place{Dir: root, Name: "d"}
	atNothing = feed.Place{Dir: root, Name: "n"}
)

func newWorld() *world {
	w := &world{names: map[feed.Place]uint64{atFile: file, atDir: dir}, known: map[uint64]bool{}, occupied: map[string]bool{},
		attrs: map[uint64]fs.Attr{
			file: {Ino: file, Mode: syscall.S_IFREG, Nlink: 1, Size: 5},
			dir:  {Ino: dir, Mode: syscall.S_IFDIR, Nlink: 2},
		}}
	w.Replayer = New(Options{Notices: feed.NewQueue("full"), Files: w, Logger: slog.New(slog.DiscardHandler)}, w)
	return w
}

// lookUp is the LOOKUP of another task.
func (w *world) lookUp(at feed.Place) {
	id := w.names[at]
	w.Referenced(id)
	w.Nodes.Named(at, id, w.attrs[id].Mode, reader)
}

func (w *world) forget(id uint64) {
	delete(w.known, id)
	w.Nodes.Forgotten(id)
}

func (w *world) Find(_ context.Context, at feed.Place) (uint64, error)  { return w.names[at], nil }
func (*world) Locate(context.Context, uint64) (feed.Place, error)       { return feed.Place{}, nil }
func (*world) GetXattr(context.Context, uint64, string) ([]byte, error) { return nil, nil }

func (w *world) Stat(_ context.Context, id uint64, isSetAttr bool) (fs.Attr, error) {
	a, exists := w.attrs[id]
	if !exists {
		return a, errors.Of(errors.KindStale)
	}
	if isSetAttr {
		w.setAttrs++
	}
	return a, nil
}

func (w *world) MayKnow(id uint64) bool         { return w.known[id] }
func (w *world) Referenced(id uint64)           { w.known[id] = true }
func (*world) Uncache(_, _ feed.Place) func()   { return func() {} }
func (w *world) IsIdle(uint32) bool             { return !w.threadsAreBusy.Load() }
func (w *world) OccupiedNames() map[string]bool { return w.occupied }

// WatchedNodes misses a watch that is added during the scan.
func (w *world) WatchedNodes() (map[uint64]bool, error) {
	w.scans.Add(1)
	nodes := w.watched.Load()
	time.Sleep(w.scanTime)
	if nodes == nil {
		return nil, syscall.EACCES
	}
	return *nodes, nil
}

func (*world) HasWatch([]uint32) (found bool, cpu time.Duration) { return false, 0 }
