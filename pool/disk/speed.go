package disk

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// The time that a disk is allowed for its work. A hard disk that seeks between all requests needs about half of it.
const (
	allowedBytesPerSecond = 8 << 20
	allowedPerSync        = 100 * time.Millisecond
	allowedPerSeek        = 25 * time.Millisecond // for a read or a punch
)

const (
	// lagMax is the time beyond the allowed time at which a disk lags. It is short enough for a writer to move to other
	// disks before it gives up on the pool.
	lagMax = 700 * time.Millisecond

	speedTestBytes = 4 << 20
	// A test ends early after speedTestTime, so that a slow disk does not seem to hang.
	speedTestTime = time.Second
	// speedTestRoom keeps a test from taking the last space of a disk.
	speedTestRoom = 4 * speedTestBytes
)

// Effort is what a disk has done in some period.
type Effort struct {
	Waited       time.Duration // with at least one write or sync under way
	Allowed      time.Duration // for all work that ended in the period, so that a busy disk does not seem slow
	WrittenBytes uint64
}

// WriteBytesPerSecond returns the speed of the writes.
func (e Effort) WriteBytesPerSecond() uint64 {
	return uint64(float64(e.WrittenBytes) / max(e.Waited, time.Millisecond).Seconds())
}

func (e Effort) since(before Effort) Effort {
	return Effort{Waited: e.Waited - before.Waited, Allowed: e.Allowed - before.Allowed,
		WrittenBytes: e.WrittenBytes - before.WrittenBytes}
}

// Lagging receives a value when writes have waited much longer than the disk's work explains. That may be a hiccup, or
// a disk that spins up. TestSpeed can tell.
func (d *Disk) Lagging() <-chan struct{} { return d.meter.lagging }

// TestSpeed writes, syncs and removes a file, and returns all that the disk has done meanwhile. The disk must be the
// caller's. KindNoSpace means that it is too full for a test.
func (d *Disk) TestSpeed(ctx context.Context) (Effort, error) {
	if err := d.failure(); err != nil {
		return Effort{}, err
	}
	if d.Room().FreeBytes < speedTestRoom {
		return Effort{}, errors.Of(errors.KindNoSpace)
	}
	var effort Effort
	test := func() (err error) {
		effort, err = d.writeTestFile()
		return err
	}
	if err := d.run(ctx, func() error { return d.freeing(test) }); err != nil {
		return Effort{}, err
	}
	return effort, nil
}

// writeTestFile writes as a Put does. The file keeps its name until the sync, which ZFS would otherwise skip.
func (d *Disk) writeTestFile() (Effort, error) {
	d.saving.Lock()
	defer d.saving.Unlock()
	f, err := d.createTemporary()
	if err != nil {
		return Effort{}, d.checkWrite(err)
	}
	noise := make([]byte, writeBehindBytes)
	_, _ = rand.Read(noise) // never fails
	before, began := d.meter.read(), time.Now()
	for off := int64(0); off < speedTestBytes && err == nil && time.Since(began) < speedTestTime; off += writeBehindBytes {
		err = cmp.Or(f.WriteAt(noise, off), f.WriteBehind())
	}
	err = cmp.Or(err, f.Sync())
	effort := d.meter.read().since(before)
	err = cmp.Or(err, d.dir.Remove(temporaryName))
	f.EmptyIfRemoved()
	return effort, d.checkWrite(cmp.Or(err, f.Close()))
}

// meter compares the time that writes wait with the time that the disk is allowed for all its work.
type meter struct {
	lagging chan struct{}

	mu      sync.Mutex
	total   Effort
	writes  int           // that are under way, with the syncs
	lag     time.Duration // from 0 to lagMax; it also falls while no write waits
	counted time.Time     // up to which total and lag are current
	alarm   *time.Timer   // fires when lag reaches lagMax
}

func newMeter() *meter {
	m := &meter{lagging: make(chan struct{}, 1)}
	m.alarm = time.AfterFunc(lagMax, func() { chans.Wake(m.lagging) })
	m.alarm.Stop()
	return m
}

// advance needs mu.
func (m *meter) advance() {
	now := time.Now()
	if elapsed := now.Sub(m.counted); m.writes > 0 {
		m.total.Waited += elapsed
		m.lag = min(m.lag+elapsed, lagMax)
	} else {
		m.lag = max(m.lag-elapsed, 0)
	}
	m.counted = now
}

func (m *meter) read() Effort {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance()
	return m.total
}

// note counts work that has ended, and a change in the number of writes that are under way.
func (m *meter) note(ended Effort, writes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance()
	m.writes += writes
	m.total.Allowed += ended.Allowed
	m.total.WrittenBytes += ended.WrittenBytes
	m.lag = max(m.lag-ended.Allowed, 0)
	if m.writes > 0 {
		m.alarm.Reset(lagMax - m.lag)
	} else {
		m.alarm.Stop()
	}
}

func (m *meter) write(work Effort, call func() error) error {
	m.note(Effort{}, +1)
	defer m.note(work, -1)
	return call()
}

// other counts work that competes with writes. It is allowed no more than it took, because a read from the page cache
// explains no wait.
func (m *meter) other(bytes int, call func() error) error {
	began := time.Now()
	err := call()
	m.note(Effort{Allowed: min(time.Since(began), allowedPerSeek+allowedForTransfer(bytes))}, 0)
	return err
}

func allowedForTransfer(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / allowedBytesPerSecond
}

// meteredDir reports the work on its files to a meter.
type meteredDir struct {
	Dir
	meter *meter
}

func (d meteredDir) Open(name string, create bool) (File, error) {
	f, err := d.Dir.Open(name, create)
	if err != nil {
		return nil, err
	}
	return meteredFile{f, d.meter}, nil
}

func (d meteredDir) SyncDir() error {
	return d.meter.write(Effort{Allowed: allowedPerSync}, d.Dir.SyncDir)
}

type meteredFile struct {
	File
	meter *meter
}

func (f meteredFile) WriteAt(p []byte, off int64) error {
	work := Effort{Allowed: allowedForTransfer(len(p)), WrittenBytes: uint64(len(p))}
	return f.meter.write(work, func() error { return f.File.WriteAt(p, off) })
}

func (f meteredFile) WriteBehind() error { return f.meter.write(Effort{}, f.File.WriteBehind) }

func (f meteredFile) Sync() error { return f.meter.write(Effort{Allowed: allowedPerSync}, f.File.Sync) }

func (f meteredFile) ReadAt(p []byte, off int64) error {
	return f.meter.other(len(p), func() error { return f.File.ReadAt(p, off) })
}

func (f meteredFile) Punch(off, n int64) error {
	return f.meter.other(0, func() error { return f.File.Punch(off, n) })
}
