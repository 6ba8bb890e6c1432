package device

import (
	"bytes"
	"cmp"
	stderrors "errors"
	"math"
	"os"
	"path/filepath"

	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/status"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/hostfile/overlay"
)

// For dfs's own packages: OpenOverlay opens a stopped node's device without writing to it. Recovery and Apply change only
// the overlay, and the caller must make no checkpoint. It uses Logger and CacheChunks. KindBusy: the node runs.
//
// Unlike Open, it accepts block files that are cut off or missing, whose blocks are then bad. It also accepts damaged
// entries in the chunk map, and returns their number. Listings omit such a chunk, and a read of it fails.
func (o Options) OpenOverlay(dir *overlay.Dir) (_ *Device, damagedEntries int, _ error) {
	lock, err := lockfile.Share(filepath.Join(dir.Path, lockName))
	if os.IsNotExist(err) { // a copy may lack that file
		lock, err = os.Open(dir.Path)
	}
	if err != nil {
		return nil, 0, err
	}
	d := &Device{status: status.Status{Dir: dir.Path, Log: o.Logger}, lockFile: lock}
	d.commitOnHost = func(func() error) error { return nil }
	files := window.Options{Volume: givenVolume{overlayVolume{dir}}, Inline: true}
	d.chunks, d.windows = chunkmap.New(&d.status, cmp.Or(o.CacheChunks, CacheChunksDefault), files)
	err = d.readHeader()
	if err == nil {
		damagedEntries, err = d.chunks.OpenReadOnly(d.path(chunkmap.FileName))
	}
	if err == nil {
		err = d.recoverOverlay()
	}
	if err != nil {
		return nil, 0, stderrors.Join(err, d.release())
	}
	return d, damagedEntries, nil
}

// readHeader accepts the header of any node.
func (d *Device) readHeader() error {
	b, err := hostfile.ReadSmall(d.path(headerName))
	if err != nil {
		return err
	}
	h, err := decodeHeader(b)
	if err != nil {
		return errors.New(errors.KindOf(err), "%s: %w", d.path(headerName), err)
	}
	d.status.DeviceID, d.header = h.deviceID, *h
	d.status.Layered.Store(h.layered)
	d.first = !bytes.Equal(h.encode(), b)
	return nil
}

// recoverOverlay has the steps of open that follow the opening of the map.
func (d *Device) recoverOverlay() error {
	st, err := d.chunks.Table.State()
	if err != nil {
		return err
	}
	if st.DeviceID != d.status.DeviceID {
		return errors.New(errors.KindForeign, "%s belongs to another device", d.path(chunkmap.FileName))
	}
	if err := d.loadCheckpoint(st); err != nil {
		return err
	}
	return d.windows.Recover(st.Index, d.chunks.Locate)
}

// overlayVolume is an overlay as a Volume.
type overlayVolume struct{ dir *overlay.Dir }

// Open shows the first block files at their full size, so that one that is cut off costs only the blocks behind the cut.
func (v overlayVolume) Open(name string, create bool) (File, error) {
	size, isFirst := window.FullSizes()[name]
	f, err := v.dir.Open(name, create || isFirst)
	if err != nil {
		return nil, err
	}
	return overlayFile{f}, f.Grow(size)
}

func (overlayVolume) Free() (uint64, error) { return math.MaxInt64, nil }

func (overlayVolume) CommitMap(func() error) error { return errors.Of(errors.KindReadOnly) }

type overlayFile struct{ *overlay.File }

func (overlayFile) Sync() error           { return nil }
func (overlayFile) Used() (uint64, error) { return 0, nil }
