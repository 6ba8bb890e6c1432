package pooltest

import (
	"sync"
	"time"

	"dfs/pool/disk"
)

// Speed describes a Drive. The zero Speed takes no time.
type Speed struct {
	BytesPerSecond int
	Seek           time.Duration // before each request; a sync makes three
	CachedReads    bool          // reads take no time
}

// Drive makes files as slow as those on a device that serves one request at a time, behind a page cache. It is meant
// for virtual time.
type Drive struct {
	mu    sync.Mutex
	speed Speed
	idle  time.Time // when the requests so far will be done
}

// Set changes the speed of later requests.
func (d *Drive) Set(speed Speed) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.speed = speed
}

// Stall delays later requests, as a drive does that spins up.
func (d *Drive) Stall(length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.idle = time.Now().Add(length)
}

// Under returns a machine whose files are all on the drive.
func (d *Drive) Under(m disk.Machine) disk.Machine {
	return &Wrapped{Machine: m, Wrap: func(_ string, f disk.File) disk.File { return &driveFile{File: f, drive: d} }}
}

// submit needs mu. It returns when the request will be done.
func (d *Drive) submit(bytes, seeks int) time.Time {
	if now := time.Now(); d.idle.Before(now) {
		d.idle = now
	}
	d.idle = d.idle.Add(time.Duration(seeks) * d.speed.Seek)
	if d.speed.BytesPerSecond > 0 {
		d.idle = d.idle.Add(time.Duration(bytes) * time.Second / time.Duration(d.speed.BytesPerSecond))
	}
	return d.idle
}

type driveFile struct {
	disk.File
	drive *Drive
	// Drive.mu guards the rest.
	dirtyBytes int
	written    time.Time // when the write-back that has started will be done
}

// await runs step under Drive.mu, and sleeps until the time that it returns.
func (f *driveFile) await(step func() time.Time) {
	f.drive.mu.Lock()
	done := step()
	f.drive.mu.Unlock()
	time.Sleep(time.Until(done))
}

// writeBack needs Drive.mu.
func (f *driveFile) writeBack(seeks int) time.Time {
	f.written = f.drive.submit(f.dirtyBytes, seeks)
	f.dirtyBytes = 0
	return f.written
}

func (f *driveFile) WriteAt(p []byte, off int64) error {
	f.drive.mu.Lock()
	f.dirtyBytes += len(p)
	f.drive.mu.Unlock()
	return f.File.WriteAt(p, off)
}

func (f *driveFile) WriteBehind() error {
	f.await(func() time.Time {
		previous := f.written
		f.writeBack(1)
		return previous
	})
	return f.File.WriteBehind()
}

func (f *driveFile) Sync() error {
	f.await(func() time.Time { return f.writeBack(3) })
	return f.File.Sync()
}

func (f *driveFile) ReadAt(p []byte, off int64) error {
	f.await(func() time.Time {
		if f.drive.speed.CachedReads {
			return time.Time{}
		}
		return f.drive.submit(len(p), 1)
	})
	return f.File.ReadAt(p, off)
}
