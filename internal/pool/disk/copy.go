package disk

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
)

const (
	copyIdleMax = 5 * time.Second // after which a copy is closed
	openMax     = 64              // beyond this, only copies that are in use or being written stay open
)

// mutex may be held during I/O. Unlike a sync.Mutex, it lets the clock of testing/synctest advance.
type mutex chan struct{}

func (m mutex) Lock()   { m <- struct{}{} }
func (m mutex) Unlock() { <-m }

// copyFile is a copy that is in use, or was lately. Its file need not exist.
type copyFile struct {
	disk    *Disk
	segment slot.SegmentID

	users    int // guarded by Disk.mu, like the next two fields
	lastUse  time.Time
	runsRead slot.Set // the first slot of each

	syncing mutex
	lock    mutex                // orders all changes of the file, and guards contents
	handle  atomic.Pointer[File] // set under lock; readers need no lock
	contents
}

// contents is what a loaded copy holds.
type contents struct {
	loaded                 bool
	held, damaged, punched slot.Set
	unsynced               map[int]*slot.Info
	unwritten              map[int]entry // newer than the summary in the file
	dirtyBytes             int           // written since write-back was last started
}

// withCopy runs f as a call of the disk.
func (d *Disk) withCopy(ctx context.Context, segment slot.SegmentID, f func(*copyFile) error) error {
	return d.run(ctx, func() error {
		c := d.acquire(segment)
		defer d.release(c, false)
		return f(c)
	})
}

// withContents is withCopy with the copy locked and loaded.
func (d *Disk) withContents(ctx context.Context, segment slot.SegmentID, f func(*copyFile) error) error {
	return d.withCopy(ctx, segment, func(c *copyFile) error {
		c.lock.Lock()
		defer c.lock.Unlock()
		if err := c.load(); err != nil {
			return err
		}
		return f(c)
	})
}

func (d *Disk) acquire(segment slot.SegmentID) *copyFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.open[segment]
	if c == nil {
		c = &copyFile{disk: d, segment: segment, syncing: make(mutex, 1), lock: make(mutex, 1)}
		d.open[segment] = c
	}
	c.users++
	c.lastUse = time.Now()
	return c
}

func (d *Disk) release(c *copyFile, idle bool) {
	d.mu.Lock()
	c.users--
	evict := c.users == 0 && (idle || len(d.open) > openMax) &&
		(len(c.unsynced)+len(c.unwritten) == 0 || d.status.Failure != nil)
	if evict {
		delete(d.open, c.segment)
	}
	d.mu.Unlock()
	if evict {
		c.closeFile()
	}
}

// closeIdle closes the copies that have not been used for the given time.
func (d *Disk) closeIdle(idle time.Duration) {
	d.mu.Lock()
	segments := slices.DeleteFunc(slices.Sorted(maps.Keys(d.open)), func(s slot.SegmentID) bool {
		return d.open[s].users > 0 || time.Since(d.open[s].lastUse) < idle
	})
	d.mu.Unlock()
	for _, segment := range segments {
		c := d.acquire(segment)
		c.syncing.Lock()
		c.lock.Lock()
		if len(c.unsynced) > 0 {
			_ = c.syncLocked() // Status shows a failure
		}
		c.writeSummary()
		c.lock.Unlock()
		c.syncing.Unlock()
		d.release(c, true)
	}
}

// file returns the open file, or nil.
func (c *copyFile) file() File {
	if f := c.handle.Load(); f != nil {
		return *f
	}
	return nil
}

// openFile needs lock. It fails with KindNotExist if the disk has no such copy.
func (c *copyFile) openFile() error {
	if c.file() != nil {
		return nil
	}
	id, ok := c.disk.CopyID(c.segment)
	if !ok {
		return errors.New(errors.KindNotExist, "the disk has no copy of segment %v", c.segment)
	}
	f, err := c.disk.dir.Open(copyName(c.segment, id), false)
	if err == nil {
		c.handle.Store(&f)
	} else if errors.Is(err, errors.KindNotExist) {
		c.disk.setCopy(c.segment, storedCopy{})
	}
	return c.disk.checkWrite(err)
}

func (c *copyFile) closeFile() {
	if f := c.handle.Swap(nil); f != nil {
		_ = (*f).Close() // all that counts was synced
	}
	c.contents = contents{}
}

// Create makes sure that the disk has a copy whose id is durable, and at least id. An older copy keeps its slots.
func (d *Disk) Create(ctx context.Context, segment slot.SegmentID, id slot.Stamp) error {
	return d.withCopy(ctx, segment, func(c *copyFile) error {
		c.lock.Lock()
		defer c.lock.Unlock()
		if err := c.openFile(); err != nil && !errors.Is(err, errors.KindNotExist) {
			return err
		}
		old, exists := d.CopyID(segment)
		if err := d.failure(); err != nil || exists && old.Compare(id) >= 0 {
			return err
		}
		f, err := c.file(), error(nil)
		if exists {
			err = d.dir.Rename(copyName(segment, old), copyName(segment, id))
		} else {
			f, err = d.dir.Open(copyName(segment, id), true)
		}
		if err != nil {
			return d.checkWrite(err)
		}
		c.handle.Store(&f)
		err = d.fail(d.dir.SyncDir())
		c.record(id)
		return err
	})
}

// record updates the disk's record of the copy. It needs lock.
func (c *copyFile) record(id slot.Stamp) {
	used, _ := c.file().Used() // only for reports
	c.disk.setCopy(c.segment, storedCopy{id, used})
}

// recordUse is record for a copy that keeps its id.
func (c *copyFile) recordUse() {
	id, _ := c.disk.CopyID(c.segment)
	c.record(id)
}

// Discard deletes a copy durably, unless the copy's id is newer than id.
func (d *Disk) Discard(ctx context.Context, segment slot.SegmentID, id slot.Stamp) error {
	return d.withCopy(ctx, segment, func(c *copyFile) error {
		c.syncing.Lock()
		defer c.syncing.Unlock()
		c.lock.Lock()
		defer c.lock.Unlock()
		stored, exists := d.CopyID(segment)
		if err := d.failure(); err != nil || !exists || stored.Compare(id) > 0 {
			return err
		}
		return d.freeing(func() error { return c.remove(stored) })
	})
}

// remove needs syncing and lock.
func (c *copyFile) remove(id slot.Stamp) error {
	d, name := c.disk, copyName(c.segment, id)
	last, openErr := d.dir.Open(name, false)
	if openErr == nil {
		defer func() { _ = last.Close() }() // nothing was written
	}
	if err := d.dir.Remove(name); err != nil && !errors.Is(err, errors.KindNotExist) {
		return d.checkWrite(err)
	}
	c.closeFile()
	d.setCopy(c.segment, storedCopy{})
	if err := d.fail(d.dir.SyncDir()); err != nil {
		return err
	}
	d.mu.Lock()
	mayBeRead := c.users > 1 // a reader would take the holes for damage
	d.mu.Unlock()
	if openErr == nil && !mayBeRead {
		last.EmptyIfRemoved()
	}
	return nil
}
