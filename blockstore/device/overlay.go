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

// OpenOverlay opens a stopped node's device without writing to it. Recovery and Apply change only
// the overlay, and the caller must make no checkpoint. It uses Logger and CacheChunks. KindBusy: the node runs.
//
// Unlike Open, it accepts a lost header, and block files that are cut off or missing, whose blocks are then bad. It also
// accepts damaged entries in the chunk map, and returns their number. Listings omit such a chunk, and a read of it fails.
func (o Options) OpenOverlay(dir *overlay.Dir) (_ *Device, damagedEntries int, _ error) {
	d, damagedEntries, err := o.openReadOnly(dir.Path, overlayVolume{dir})
	if err != nil {
		return nil, 0, err
	}
	if err := d.windows.Recover(d.Applied(), d.chunks.Locate); err != nil {
		return nil, 0, stderrors.Join(err, d.release())
	}
	return d, damagedEntries, nil
}

// openReadOnly loads the last checkpoint. It does without a header that is lost.
func (o Options) openReadOnly(dir string, volume Volume) (_ *Device, damagedEntries int, _ error) {
	lock, err := lockfile.Share(filepath.Join(dir, lockName))
	if os.IsNotExist(err) { // a copy may lack that file
		lock, err = os.Open(dir)
	}
	if err != nil {
		return nil, 0, err
	}
	d := &Device{status: status.Status{Dir: dir, Log: o.Logger}, lockFile: lock}
	d.commitOnHost = func(func() error) error { return nil }
	files := window.Options{Volume: givenVolume{volume}, Inline: true}
	d.chunks, d.windows = chunkmap.New(&d.status, cmp.Or(o.CacheChunks, CacheChunksDefault), files)
	err = d.readHeader()
	if err == nil {
		damagedEntries, err = d.chunks.OpenReadOnly(d.path(chunkmap.FileName))
	}
	if err == nil {
		err = d.loadReadOnly()
	}
	if err != nil {
		return nil, 0, stderrors.Join(err, d.release())
	}
	return d, damagedEntries, nil
}

// readHeader accepts the header of any node. In place of a lost one it takes the newest version, which reads all maps.
func (d *Device) readHeader() error {
	b, err := hostfile.ReadSmall(d.path(headerName))
	h := new(header)
	if err == nil {
		h, err = decodeHeader(b)
	}
	switch {
	case errors.Is(err, errors.KindTooNew), errors.Is(err, errors.KindAccess):
		return errors.New(errors.KindOf(err), "%s: %w", d.path(headerName), err)
	case err != nil:
		d.header = header{layered: true}
	default:
		d.header, d.first = *h, !bytes.Equal(h.encode(), b)
	}
	d.status.Layered.Store(d.header.layered)
	return nil
}

// loadReadOnly has the steps of open from the opening of the map to the recovery of the block files.
func (d *Device) loadReadOnly() error {
	st, err := d.chunks.Table.State()
	if err != nil {
		return err
	}
	if !d.header.isLost() && st.DeviceID != d.header.deviceID {
		return errors.New(errors.KindForeign, "%s belongs to another device", d.path(chunkmap.FileName))
	}
	d.status.DeviceID, d.header.deviceID = st.DeviceID, st.DeviceID
	return d.loadCheckpoint(st)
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
