package disk

import (
	"cmp"
	"context"
	stderrors "errors"
	"sync"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/space/diskspace"
	"dfs/pool/slot"
)

const (
	readErrorsMax = 100 // fail the disk; fewer are bad sectors, which a repair overwrites
	closeWait     = 2 * time.Second
)

// errFailed is part of each Status.Failure.
var errFailed = stderrors.New("has failed")

// Disk is an open pool disk. It is safe for concurrent use.
type Disk struct {
	FileSystem  string // see Machine.FileSystem
	SharesStore bool
	MountPoint  bool // see Machine.IsMountPoint
	Hardware    Hardware
	IsSSD       bool // see Dir.IsSSD

	machine     Machine
	path        string
	dir         Dir
	buffers     sync.Pool           // of *buffer
	saving      mutex               // of the scrub's position
	resizing    mutex               // see freeing
	besideStore *diskspace.PoolDisk // nil unless the disk is on the store's file system
	meter       *meter
	*watchdog

	savedFingerprint fingerprint // guarded by saving

	mu         sync.Mutex
	label      Label
	protection Protection
	status     Status
	room       roomState
	readErrors int
	nextProbe  time.Time
	copies     map[slot.Part]storedCopy
	open       map[slot.Part]*copyFile
}

// storedCopy is what stays in memory of each copy.
type storedCopy struct {
	id        slot.Stamp
	usedBytes uint64
}

// Status is the state of a disk.
type Status struct {
	UsedBytes uint64 // by copies
	FreeBytes uint64 // that the pool may still take
	Failure   error  // why the disk takes no writes
	Hanging   bool
	Busy      time.Duration // for how long calls have been under way
	Scrub     ScrubPosition
}

// Open opens and locks a directory, with or without a label. store is the directory of the node's store, or "".
// Open changes nothing. It returns soon after ctx ends, even if the disk hangs. It succeeds for a locked vault; see
// IsLocked.
func Open(ctx context.Context, m Machine, path, store string) (*Disk, error) {
	d := &Disk{path: path, watchdog: newWatchdog(path), saving: make(mutex, 1), resizing: make(mutex, 1),
		meter: newMeter(), copies: map[slot.Part]storedCopy{}, open: map[slot.Part]*copyFile{},
		machine: m, protection: Protection{State: vault.Plain},
		room: roomState{allocated: map[slot.Part]uint64{}, recounts: map[slot.Part]recount{}}}
	opened, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		d.path = subdir.Pool.Follow(path)
		dir, err := m.Open(d.path)
		if err == nil {
			d.dir = meteredDir{dir, d.meter}
			if err = d.scan(m, store); err != nil {
				_ = d.dir.Close() // nothing was written
			}
		}
		select {
		case opened <- err:
		case <-ctx.Done():
			if err == nil {
				d.Close()
			}
		}
	}()
	select {
	case err := <-opened:
		if err != nil {
			return nil, explain(path, err)
		}
		return d, nil
	case <-ctx.Done():
		awaitUnlock(ended)
		return nil, HangError(path)
	}
}

func (d *Disk) scan(m Machine, store string) error {
	names, err := d.dir.List()
	if err != nil {
		return err
	}
	if d.FileSystem, err = m.FileSystem(d.path); err != nil {
		return err
	}
	d.MountPoint = m.IsMountPoint(d.path)
	d.Hardware = d.dir.Hardware()
	d.IsSSD = d.dir.IsSSD()
	if store != "" {
		other, err := m.FileSystem(store)
		d.SharesStore = err == nil && other == d.FileSystem
	}
	if names, err = d.findData(names); err != nil || d.IsLocked() {
		return err
	}
	d.loadScrub()
	d.mu.Lock()
	for name, used := range names {
		if part, id, ok := parseCopyName(name); ok && id.Compare(d.copies[part].id) > 0 {
			d.storeCopy(part, storedCopy{id, used})
		}
	}
	d.mu.Unlock()
	err = d.measure()
	if d.label.ID != 0 {
		_ = d.checkWrite(d.dir.SyncDir()) // a killed node may have left unsynced names; a failed disk still opens
	}
	return err
}

// Join makes a disk on the store's file system take its room from that file system's owner. No other call may be under way.
func (d *Disk) Join(owner *diskspace.Owner) {
	if !d.SharesStore || owner == nil {
		return
	}
	d.besideStore = owner.Join(func() uint64 { return d.Status().UsedBytes })
	free := d.besideStore.Room(d.Status().FreeBytes)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status.FreeBytes = free
}

// Close writes the summaries and unlocks the directory. It does not wait long for a hanging disk.
func (d *Disk) Close() {
	if !d.stop() {
		return
	}
	if d.besideStore != nil {
		d.besideStore.Leave()
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		d.calls.Wait()
		d.closeIdle(0)
		_ = d.dir.Close() // all that counts was synced
	}()
	awaitUnlock(closed)
}

// awaitUnlock lets the caller open the directory again at once, unless the disk hangs.
func awaitUnlock(unlocked <-chan struct{}) {
	select {
	case <-unlocked:
	case <-time.After(closeWait):
	}
}

// Status returns the state of the disk from memory.
func (d *Disk) Status() Status {
	hanging, busy := d.load()
	d.mu.Lock()
	defer d.mu.Unlock()
	status := d.status
	status.Hanging, status.Busy = hanging, busy
	return status
}

// Drives is Device.Drives. It sends the drives no command. The names compare only among the open disks of one machine,
// because the kernel gives the name of a removed drive to the next one.
func (d *Disk) Drives() []string { return d.dir.Drives() }

// checkWrite fails the disk, unless the error says nothing about the disk's health.
func (d *Disk) checkWrite(err error) error {
	if isFull(err) {
		d.setLimit(err)
		return errors.New(errors.KindNoSpace, "the pool disk %s is full: %w", escape.ShellWord(d.path), err)
	}
	if err == nil || isShortage(err) || errors.Is(err, errors.KindNotExist) {
		return err
	}
	return d.fail(err)
}

// fail fails the disk if err is not nil. It returns the disk's first failure.
func (d *Disk) fail(err error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		kind := errors.KindIO // other kinds would pass for a reply about a slot
		if errors.Is(err, errors.KindReadOnly) {
			kind = errors.KindReadOnly
		}
		d.status.Failure = cmp.Or(d.status.Failure, errors.New(kind,
			"the pool disk %s %w: %s; see dmesg, and after a repair run: dfs disk add %[1]s",
			escape.ShellWord(d.path), errFailed, err.Error()))
	}
	return d.status.Failure
}

func (d *Disk) failure() error { return d.fail(nil) }

// Copies returns the id of each copy on the disk.
func (d *Disk) Copies() map[slot.Part]slot.Stamp {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids := make(map[slot.Part]slot.Stamp, len(d.copies))
	for part, c := range d.copies {
		ids[part] = c.id
	}
	return ids
}

// CopyID returns the id of a part's copy, if the disk has one.
func (d *Disk) CopyID(part slot.Part) (slot.Stamp, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, ok := d.copies[part]
	return c.id, ok
}
