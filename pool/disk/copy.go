package disk

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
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
	disk *Disk
	part slot.Part

	users    int // guarded by Disk.mu, like the next two fields
	lastUse  time.Time
	runsRead slot.Set // the first slot of each

	syncing mutex
	restEnd time.Time            // before which Sync starts no sync; guarded by syncing
	lock    mutex                // orders all changes of the file, and guards contents
	handle  atomic.Pointer[File] // set under lock; readers need no lock
	contents
}

// contents is what a loaded copy holds.
type contents struct {
	loaded                 bool
	held, damaged, punched slot.Set
	compared               slot.Set // of the held slots; see CompareParity
	unsynced               map[int]*slot.Info
	unwritten              map[int]entry // newer than the summary in the file
	dirtyBytes             int           // written since write-back was last started
}

// withCopy runs f as a call of the disk.
func (d *Disk) withCopy(ctx context.Context, part slot.Part, f func(*copyFile) error) error {
	return d.run(ctx, func() error {
		c := d.acquire(part)
		defer d.release(c, false)
		return f(c)
	})
}

// withContents is withCopy with the copy locked and loaded.
func (d *Disk) withContents(ctx context.Context, part slot.Part, f func(*copyFile) error) error {
	return d.withCopy(ctx, part, func(c *copyFile) error {
		c.lock.Lock()
		defer c.lock.Unlock()
		if err := c.load(); err != nil {
			return err
		}
		return f(c)
	})
}

func (d *Disk) acquire(part slot.Part) *copyFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.open[part]
	if c == nil {
		c = &copyFile{disk: d, part: part, syncing: make(mutex, 1), lock: make(mutex, 1)}
		d.open[part] = c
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
		delete(d.open, c.part)
	}
	d.mu.Unlock()
	if evict {
		c.closeFile()
	}
}

// closeIdle closes the copies that have not been used for the given time.
func (d *Disk) closeIdle(idle time.Duration) {
	d.mu.Lock()
	parts := slices.DeleteFunc(slices.SortedFunc(maps.Keys(d.open), slot.Part.Compare), func(s slot.Part) bool {
		return d.open[s].users > 0 || time.Since(d.open[s].lastUse) < idle
	})
	d.mu.Unlock()
	for _, part := range parts {
		c := d.acquire(part)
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

// offset returns where a slot begins in the file.
func (c *copyFile) offset(n int) int64 { return slotOffset(c.part.Shard, n) }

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
	id, ok := c.disk.CopyID(c.part)
	if !ok {
		return errors.New(errors.KindNotExist, "the disk has no copy of segment %v", c.part)
	}
	f, err := c.disk.dir.Open(copyName(c.part, id), false)
	if err == nil {
		c.handle.Store(&f)
	} else if errors.Is(err, errors.KindNotExist) {
		c.disk.setCopy(c.part, storedCopy{})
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
func (d *Disk) Create(ctx context.Context, part slot.Part, id slot.Stamp) error {
	return d.withCopy(ctx, part, func(c *copyFile) error {
		c.lock.Lock()
		defer c.lock.Unlock()
		if err := c.openFile(); err != nil && !errors.Is(err, errors.KindNotExist) {
			return err
		}
		old, exists := d.CopyID(part)
		if err := d.failure(); err != nil || exists && old.Compare(id) >= 0 {
			return err
		}
		f, err := c.file(), error(nil)
		if exists {
			err = d.dir.Rename(copyName(part, old), copyName(part, id))
		} else {
			f, err = d.dir.Open(copyName(part, id), true)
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
	used, _ := c.file().Used() // a recount follows
	c.disk.setCopy(c.part, storedCopy{id, used})
}

// recordUse is record for a copy that keeps its id.
func (c *copyFile) recordUse() {
	id, _ := c.disk.CopyID(c.part)
	c.record(id)
}

// Discard deletes a copy durably, unless the copy's id is newer than id.
func (d *Disk) Discard(ctx context.Context, part slot.Part, id slot.Stamp) error {
	return d.withCopy(ctx, part, func(c *copyFile) error {
		c.syncing.Lock()
		defer c.syncing.Unlock()
		c.lock.Lock()
		defer c.lock.Unlock()
		stored, exists := d.CopyID(part)
		if err := d.failure(); err != nil || !exists || stored.Compare(id) > 0 {
			return err
		}
		return d.freeing(func() error { return c.remove(stored) })
	})
}

// remove needs syncing and lock.
func (c *copyFile) remove(id slot.Stamp) error {
	d, name := c.disk, copyName(c.part, id)
	last, openErr := d.dir.Open(name, false)
	if openErr == nil {
		defer func() { _ = last.Close() }() // nothing was written
	}
	if err := d.dir.Remove(name); err != nil && !errors.Is(err, errors.KindNotExist) {
		return d.checkWrite(err)
	}
	c.closeFile()
	d.setCopy(c.part, storedCopy{})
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
