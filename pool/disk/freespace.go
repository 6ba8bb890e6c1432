package disk

import (
	"cmp"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/pool/slot"
)

const (
	// A limit is lifted when the file system gives trialBytes beyond that limit, or trialBytesMax at once.
	trialBytes, trialBytesMax = 4 << 20, 2 << 30
	// The pause between two trials doubles from trialPauseMin to trialPauseMax.
	trialPauseMin, trialPauseMax = time.Second, 30 * time.Second
)

// Room is what a disk reports of its space. Writing and freeing do not change the sum of its first two figures.
type Room struct {
	UsedBytes, FreeBytes uint64
	WithheldBytes        uint64 // free too, but kept for a standby
	StandbyBytes         uint64 // that a standby had reported before WithheldBytes was measured
	Shortage             string // why FreeBytes is less than statfs shows, or ""
}

// roomState is guarded by Disk.mu.
type roomState struct {
	frozen        *Room                // during Disk.freeing
	allocated     map[slot.Part]uint64 // to writes under way: no longer in Status.FreeBytes, and not yet in UsedBytes
	recounts      map[slot.Part]recount
	settledBytes  uint64
	sizeBytes     uint64 // of the file system
	otherBytes    uint64
	standby       StandbyRoom
	withheldBytes uint64
	standbyBytes  uint64
	noInodes      bool
	limit         *limit
}

func (r *roomState) allocatedBytes() (sum uint64) {
	for _, bytes := range r.allocated {
		sum += bytes
	}
	return sum
}

// limit is the use at which the file system has refused a write for space. statfs shows neither a user's quota nor
// every lack of metadata space.
type limit struct {
	usedBytes uint64
	cause     error
	nextTrial time.Time
	backoff   retry.Backoff
}

func (l *limit) freeBytes(usedBytes uint64) uint64 { return minus(l.usedBytes, usedBytes) }

// Room returns the disk's space from memory.
func (d *Disk) Room() Room {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.room.frozen != nil {
		return *d.room.frozen
	}
	r := Room{UsedBytes: d.status.UsedBytes, FreeBytes: d.status.FreeBytes + d.room.allocatedBytes(),
		WithheldBytes: d.room.withheldBytes, StandbyBytes: d.room.standbyBytes}
	switch l := d.room.limit; {
	case d.room.noInodes && r.FreeBytes > 0:
		r.FreeBytes, r.Shortage = 0, "its file system has no free inode; remove other programs' files there"
	case l != nil && l.freeBytes(r.UsedBytes) < r.FreeBytes:
		r.FreeBytes = l.freeBytes(r.UsedBytes)
		r.Shortage = "its file system refuses writes (" + l.cause.Error() + "); check its quotas and its metadata space"
	}
	return r
}

// OtherBytes returns about what the file system holds beside this disk's copies.
func (d *Disk) OtherBytes() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.room.otherBytes
}

// measure asks the file system for its free space. The reply may or may not count the changes that overlap the call, so
// it gives only bounds. Within them, the previous figure stays.
func (d *Disk) measure() error {
	name := labelName
	if d.Label().ID == 0 {
		name = "."
	}
	usedBefore := d.Status().UsedBytes
	v, err := d.dir.Stat(name)
	if err != nil {
		return d.checkWrite(err)
	}
	if v.ReadOnly {
		_ = d.fail(errors.New(errors.KindReadOnly, "its file system is read-only"))
	}
	free := space.PoolDiskOffer(v.SizeBytes, v.FreeBytes)
	if d.besideStore != nil {
		free = d.besideStore.Room(free)
	} else if d.SharesStore {
		free = space.PoolDiskOfferBesideStore(v.SizeBytes, v.FreeBytes)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room.noInodes = v.NoInodes
	d.room.sizeBytes = v.SizeBytes
	d.room.otherBytes = minus(v.SizeBytes, v.FreeBytes+v.ReservedBytes+d.status.UsedBytes+d.room.standby.UsedBytes)
	d.room.withheldBytes = min(free, minus(d.room.standby.Bytes, d.room.standby.UsedBytes))
	d.room.standbyBytes = d.room.standby.UsedBytes
	free -= d.room.withheldBytes
	taken := minus(d.status.UsedBytes, usedBefore) + d.room.allocatedBytes()
	freed := minus(usedBefore, d.status.UsedBytes)
	least, most := minus(free, taken), free+freed
	d.status.FreeBytes = min(max(d.status.FreeBytes, least), most)
	return nil
}

// minus subtracts, and stops at 0.
func minus(a, b uint64) uint64 { return a - min(a, b) }

// allocate takes bytes from the free space, for a write to a copy. It measures again before it refuses. The caller holds
// the copy's lock, and defers endAllocation.
func (d *Disk) allocate(part slot.Part, bytes uint64) error {
	if d.Status().FreeBytes < bytes || d.besideStore != nil && !d.besideStore.Take(bytes) {
		if err := d.measure(); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.status.FreeBytes < bytes {
		return errors.New(errors.KindNoSpace, "the pool disk %s is full", escape.ShellWord(d.path))
	}
	d.status.FreeBytes -= bytes
	d.room.allocated[part] += bytes
	return nil
}

// endAllocation drops an allocation that setCopy has not counted as used. The next measurement corrects the free space.
func (d *Disk) endAllocation(part slot.Part) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.room.allocated, part)
}

// Divided reports whether Room is only this member's part of a file system that has other members' stores too.
func (d *Disk) Divided() bool { return d.besideStore != nil && d.besideStore.Divided() }

// freeing runs a change that frees space. Room keeps its figures until statfs shows that space.
func (d *Disk) freeing(change func() error) error {
	d.resizing.Lock()
	defer d.resizing.Unlock()
	d.freeze(new(d.Room()))
	defer d.freeze(nil)
	err := change()
	d.dir.Settle()
	_ = d.measure() // Poll returns the error
	return err
}

func (d *Disk) freeze(r *Room) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room.frozen = r
}

// settle makes statfs count the writes since the last call.
func (d *Disk) settle() {
	d.mu.Lock()
	changed := d.room.settledBytes != d.status.UsedBytes
	d.room.settledBytes = d.status.UsedBytes
	d.mu.Unlock()
	if changed {
		d.dir.Settle()
	}
}

// setLimit records that the file system has just refused space.
func (d *Disk) setLimit(cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.room.limit != nil && d.room.frozen != nil { // a trial may hold the space
		return
	}
	d.room.limit = &limit{usedBytes: d.status.UsedBytes, cause: cause,
		backoff: retry.Backoff{Min: trialPauseMin, Max: trialPauseMax}}
}

// dueTrial returns the bytes that would show that the limit is gone, if it is time to try.
func (d *Disk) dueTrial() (bytes uint64, due bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.room.limit
	if l == nil || d.status.Failure != nil || time.Now().Before(l.nextTrial) {
		return 0, false
	}
	allowed := l.freeBytes(d.status.UsedBytes)
	if d.room.noInodes || d.status.FreeBytes <= allowed { // statfs explains the refusal
		d.room.limit = nil
		return 0, false
	}
	l.nextTrial = time.Now().Add(l.backoff.Next())
	return min(allowed+trialBytes, trialBytesMax, d.status.FreeBytes), true
}

// tryLimit lifts the limit if a new file can have so many bytes.
func (d *Disk) tryLimit(bytes uint64) error {
	d.saving.Lock()
	defer d.saving.Unlock()
	f, err := d.createTemporary()
	if err != nil {
		return err
	}
	err = cmp.Or(d.dir.Remove(temporaryName), f.WriteAt(make([]byte, slot.BlockSize), 0), f.Allocate(int64(bytes)))
	f.EmptyIfRemoved()
	if err := cmp.Or(err, f.Close()); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.room.limit = nil
	return nil
}
