package device

import (
	"bytes"
	"cmp"
	"crypto/rand"
	stderrors "errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/status"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/space/diskspace"
	"dfs/wal"
)

const blockSize = wal.BlockSize

// The files of a device directory beside the data files.
const (
	lockName   = "lock"
	headerName = "device.meta"
	mapNewName = "map.db.new" // the map of a device whose creation is not finished
)

// CacheChunksDefault is the default of Options.CacheChunks: 12,288 chunks take about 16 MiB.
const CacheChunksDefault = 12288

// Options says how to open a device.
type Options struct {
	// NodeID and ClusterID bind the directory. They are recorded when the device is
	// created and compared at each open (KindForeign). Not empty, at most 1024 bytes.
	NodeID    string
	ClusterID string
	// Create makes a new, empty device where the directory holds none.
	Create bool
	// Logger gets damage, repairs and the device's end. Required.
	Logger *slog.Logger
	// CacheChunks bounds the chunks whose place and checksums are kept in memory (1.3 KiB
	// each). 0: CacheChunksDefault.
	CacheChunks int
	// NoDirect keeps every write in the host's page cache.
	NoDirect bool
	// Volume replaces the data and checksum files of the directory (tests). The map is then not synced.
	Volume Volume
	// Disk, if not nil, makes room when a write finds the disk full.
	Disk *diskspace.Owner

	volume    window.Volume // tests: in place of the directory's data and checksum files
	noSync    bool          // tests: the map's file is not synced
	behindMin int           // tests: window.Options.BehindMin
	lateMax   int           // tests: window.Options.LateMax
}

// Validate fills in defaults and refuses what cannot be.
func (o *Options) Validate() error {
	for _, id := range []struct{ what, s string }{{"node", o.NodeID}, {"cluster", o.ClusterID}} {
		if id.s == "" || len(id.s) > headerIDMax {
			return errors.New(errors.KindInvalid, "device: the %s id must have 1 to %d bytes, not %d", id.what, headerIDMax, len(id.s))
		}
	}
	if o.Logger == nil {
		return errors.New(errors.KindInvalid, "device: no logger given")
	}
	if o.CacheChunks < 0 {
		return errors.New(errors.KindInvalid, "device: a cache of %d chunks cannot be", o.CacheChunks)
	}
	o.CacheChunks = cmp.Or(o.CacheChunks, CacheChunksDefault)
	return nil
}

// Device is a node's local block store. See the package comment.
type Device struct {
	status  status.Status
	windows *window.Store
	chunks  *chunkmap.Map

	lockFile     *os.File
	header       header
	first        bool                            // it was of the first version when it was opened
	commitOnHost func(change func() error) error // runs a durable change of the header, which a given volume counts

	life     sync.RWMutex // held shared by every call; Close takes it alone
	closed   bool
	commitMu sync.Mutex // held while a commit is made
}

var _ blockstore.Device = (*Device)(nil)

// Open opens the device in dir, creating it if opt.Create is set and dir holds
// none. The content is that of the last finished checkpoint, or ahead of it: redo the log
// from Meta's index before reading. KindBusy: another process has it; KindForeign: of another node or
// cluster, or none of ours; KindTooNew; KindCorrupt: rebuild this node; KindNotExist: no device and Create not set.
func Open(dir string, opt Options) (*Device, error) {
	if err := opt.Validate(); err != nil {
		return nil, err
	}
	if opt.Create {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	lock, err := lockDir(dir)
	if err != nil {
		if stderrors.Is(err, os.ErrNotExist) {
			return nil, errors.New(errors.KindNotExist, "there is no device at %s: check the directory, or create the node first", dir)
		}
		return nil, err
	}
	d := &Device{status: status.Status{Dir: dir, Log: opt.Logger}, lockFile: lock}
	d.commitOnHost = func(change func() error) error { return change() }
	if opt.Volume != nil {
		opt.volume, opt.noSync, d.commitOnHost = givenVolume{opt.Volume}, true, opt.Volume.CommitMap
	}
	files := window.Options{Volume: opt.volume, Inline: opt.volume != nil,
		BehindMin: opt.behindMin, LateMax: opt.lateMax}
	if files.Volume == nil {
		if err := window.CheckHoles(lock); err != nil {
			return nil, stderrors.Join(err, lock.Close())
		}
		if err := diskspace.DisableCopyOnWrite(dir); err != nil {
			opt.Logger.Warn("cannot turn off copy-on-write, so overwrites may fill the disk; run dfs doctor", "err", err)
		}
		files.Volume = &window.HostVolume{Dir: dir, Direct: !opt.NoDirect, Disk: opt.Disk}
	}
	d.chunks, d.windows = chunkmap.New(&d.status, opt.CacheChunks, files)
	if err := d.open(&opt); err != nil {
		return nil, stderrors.Join(err, d.release())
	}
	if n := d.windows.Restored(); n > 0 {
		opt.Logger.Info("blocks torn by a loss of power are restored from the double-write area", "dir", dir, "blocks", n)
	}
	return d, nil
}

// open is recovery, in steps: header, map, which windows are in use, data files, and the emptying of every
// window that is not in use (a crash may have left anything in them).
func (d *Device) open(opt *Options) error {
	if err := d.openHeader(opt); err != nil {
		return err
	}
	store, err := chunkmap.OpenTable(d.path(chunkmap.FileName), nil, opt.noSync)
	if err != nil {
		return err
	}
	d.chunks.Table = store
	if opt.Volume != nil {
		d.chunks.Table = givenMap{store, opt.Volume}
	} else if disk := opt.Disk; disk != nil {
		d.chunks.Table = retryingMap{store, disk}
		d.commitOnHost = disk.Retry
	}
	st, err := store.State()
	if err != nil {
		return err
	}
	if st.DeviceID != d.status.DeviceID {
		return errors.New(errors.KindForeign, "device %s: chunk map %s belongs to another device: put the right file back",
			d.status.Dir, chunkmap.FileName)
	}
	if err := d.loadCheckpoint(st); err != nil {
		return err
	}
	if d.first {
		if err := d.rewriteHeader(); err != nil {
			return err
		}
	}
	return d.windows.Recover(st.Index, d.chunks.Locate)
}

// loadCheckpoint opens the block files, and loads the chunk map as of its last checkpoint.
func (d *Device) loadCheckpoint(st chunkmap.State) error {
	d.status.Applied.Store(st.Index)
	d.status.Incomplete.Store(st.Incomplete)
	if err := d.windows.Open(); err != nil {
		return err
	}
	return d.chunks.Load(st, d.first)
}

// retryingMap repeats a commit that has found the disk full. bbolt has rolled that one back.
type retryingMap struct {
	chunkmap.Table
	disk *diskspace.Owner
}

func (m retryingMap) Commit(d *chunkmap.Delta, st chunkmap.State) error {
	return m.disk.Retry(func() error { return m.Table.Commit(d, st) })
}

func (d *Device) path(name string) string { return filepath.Join(d.status.Dir, name) }

// openHeader reads the header, or creates the device.
func (d *Device) openHeader(opt *Options) error {
	path := d.path(headerName)
	b, err := hostfile.ReadSmall(path)
	if stderrors.Is(err, os.ErrNotExist) {
		if err := d.create(opt); err != nil {
			return err
		}
		b, err = hostfile.ReadSmall(path)
	}
	if err != nil {
		return err
	}
	h, err := decodeHeader(b)
	if err != nil {
		return errors.New(errors.KindOf(err), "%s: %w", path, err)
	}
	if h.nodeID != opt.NodeID || h.clusterID != opt.ClusterID {
		return errors.New(errors.KindForeign, "device %s belongs to node %q of cluster %q, not to node %q of cluster %q: give this node a directory of its own",
			d.status.Dir, h.nodeID, h.clusterID, opt.NodeID, opt.ClusterID)
	}
	d.status.DeviceID, d.header = h.deviceID, *h
	d.status.Layered.Store(h.layered)
	d.first = !bytes.Equal(h.encode(), b)
	// A crash between the last two steps of create.
	if _, err := os.Stat(d.path(chunkmap.FileName)); stderrors.Is(err, os.ErrNotExist) {
		if err := os.Rename(d.path(mapNewName), d.path(chunkmap.FileName)); err != nil {
			return errors.New(errors.KindCorrupt, "device %s: its chunk map %s is missing: put it back or rebuild this node",
				d.status.Dir, chunkmap.FileName)
		}
		return durable.SyncDir(d.status.Dir)
	}
	return nil
}

// create makes an empty device: (1) the map under a name of its own, (2) the header, (3) the
// map's name. Before 2 there is no device and a new attempt starts afresh; after 2 open does 3.
func (d *Device) create(opt *Options) error {
	if _, err := os.Stat(d.path(chunkmap.FileName)); err == nil {
		return errors.New(errors.KindCorrupt, "device %s: its header %s is missing: put it back or rebuild this node", d.status.Dir, headerName)
	}
	if !opt.Create {
		return errors.New(errors.KindNotExist, "there is no device at %s: check the directory, or create the node first", d.status.Dir)
	}
	if err := os.Remove(d.path(mapNewName)); err != nil && !stderrors.Is(err, os.ErrNotExist) {
		return err
	}
	h := header{nodeID: opt.NodeID, clusterID: opt.ClusterID}
	_, _ = rand.Read(h.deviceID[:]) // it never returns an error
	m, err := chunkmap.OpenTable(d.path(mapNewName), &chunkmap.State{DeviceID: h.deviceID}, opt.noSync)
	if err != nil {
		return err
	}
	if err := m.Close(); err != nil {
		return err
	}
	if err := durable.WriteFile(d.status.Dir, headerName, h.encode()); err != nil {
		return err
	}
	if err := os.Rename(d.path(mapNewName), d.path(chunkmap.FileName)); err != nil {
		return err
	}
	return durable.SyncDir(d.status.Dir)
}

// enter is the head of every call; leave ends it. It fails on a device that is dead or closed.
func (d *Device) enter() error {
	d.life.RLock()
	if d.closed {
		d.life.RUnlock()
		return errors.New(errors.KindUnavailable, "device %s is closed", d.status.Dir)
	}
	if err := d.status.Alive(); err != nil {
		d.life.RUnlock()
		return err
	}
	return nil
}

func (d *Device) leave() { d.life.RUnlock() }

// enterComplete is enter for calls that need whole content.
func (d *Device) enterComplete() error {
	if err := d.enter(); err != nil {
		return err
	}
	if d.status.Incomplete.Load() {
		d.leave()
		return errors.New(errors.KindUnavailable, "device %s is in the midst of a catch-up: let it finish first",
			d.status.Dir)
	}
	return nil
}

// Applied returns the index of the last Apply, Advance or ResetTo.
func (d *Device) Applied() uint64 { return d.status.Applied.Load() }

// Advance sets the applied index without a change of blocks.
func (d *Device) Advance(index uint64) { d.status.Applied.Store(index) }

// EndRedo says that everything applied before the device was opened has been redone. From then on a block that does not fit
// its checksum has rotted: no crash has torn it.
func (d *Device) EndRedo() { d.status.Redone.Store(true) }

// Incomplete tells whether a catch-up began and was not ended by ResetTo, be it in
// an earlier process: the device then serves no reads and applies nothing.
func (d *Device) Incomplete() bool { return d.status.Incomplete.Load() }

// Usage tells what the device takes on the host's disk; its scratch is the double-write area.
func (d *Device) Usage() (u blockstore.DeviceUsage, err error) {
	if err := d.enter(); err != nil {
		return u, err
	}
	defer d.leave()
	if u, err = d.windows.Usage(); err != nil {
		return u, err
	}
	n, err := d.chunks.Table.UsedBytes()
	u.Used += n
	return u, err
}

// Restored tells how many blocks that did not fit their checksums the opening of the device has taken from the double-write area.
func (d *Device) Restored() int { return d.windows.Restored() }

// Close waits for calls in flight and gives the directory back. It makes no checkpoint.
func (d *Device) Close() error {
	d.life.Lock()
	defer d.life.Unlock()
	if d.closed {
		return nil
	}
	d.closed = true
	return d.release()
}

func (d *Device) release() error {
	err := d.windows.Close()
	if d.chunks.Table != nil {
		err = stderrors.Join(err, d.chunks.Table.Close())
	}
	return stderrors.Join(err, d.lockFile.Close())
}
