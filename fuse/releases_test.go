package fuse

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// slowReleaseFS has a lock that a RELEASE frees only after the lock has refused a request.
type slowReleaseFS struct {
	syncingFS
	refused  context.Context
	refuse   context.CancelFunc
	released atomic.Bool
}

func (f *slowReleaseFS) Release(context.Context, fs.Handle) error {
	<-f.refused.Done()
	f.released.Store(true)
	return nil
}

func (f *slowReleaseFS) SetLock(context.Context, fs.Handle, fs.FileLock, bool) error {
	if f.released.Load() {
		return nil
	}
	f.refuse()
	return errors.Of(errors.KindAgain)
}

func (f *slowReleaseFS) TestLock(ctx context.Context, h fs.Handle, lock fs.FileLock) (fs.FileLock, error) {
	if f.SetLock(ctx, h, lock, false) == nil {
		lock.Type = fs.LockUnlock
	}
	return lock, nil
}

func openFake(t *testing.T, m *Mount) int {
	t.Helper()
	fd, err := unix.Open(filepath.Join(m.Dir(), "7"), unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	return fd
}

func TestLockWaitsForEarlierRelease(t *testing.T) {
	for name, isFree := range map[string]func(fd int) bool{
		"flock": func(fd int) bool { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) == nil },
		"F_OFD_GETLK": func(fd int) bool {
			lock := unix.Flock_t{Type: unix.F_WRLCK}
			return unix.FcntlFlock(uintptr(fd), unix.F_OFD_GETLK, &lock) == nil && lock.Type == unix.F_UNLCK
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := &slowReleaseFS{}
			f.refused, f.refuse = context.WithCancel(t.Context())
			m := mountFakeWith(t, f, Options{})
			fd := openFake(t, m)
			defer unix.Close(fd)
			unix.Close(openFake(t, m))
			if !isFree(fd) {
				t.Error("the lock of a closed descriptor is still in the way")
			}
		})
	}
}

// TestWakeReaders checks what dfs assumes of fuse_notify_retrieve: it ends the reads of an idle connection.
func TestWakeReaders(t *testing.T) {
	m := mountFakeWith(t, &syncingFS{}, Options{})
	defer unix.Close(openFake(t, m))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 20 {
		m.conn.releases.awaitReaders(func() error {
			if err := m.conn.wakeReaders(1007); err != nil || ctx.Err() != nil {
				t.Fatalf("the readers do not wake: %v", err)
			}
			return nil
		})
	}
}

// countingReleaseFS counts the RELEASEs that it has served.
type countingReleaseFS struct {
	syncingFS
	released atomic.Int64
}

func (f *countingReleaseFS) Release(context.Context, fs.Handle) error {
	f.released.Add(1)
	return nil
}

// TestDrainReleases keeps the workers from reading, so that the RELEASE is still in the kernel's queue.
func TestDrainReleases(t *testing.T) {
	f := &countingReleaseFS{}
	m := mountFakeWith(t, f, Options{})
	for round := range int64(20) {
		fd := openFake(t, m)
		mapping, err := unix.Mmap(fd, 0, 1, unix.PROT_READ, unix.MAP_PRIVATE)
		must(t, err)
		must(t, unix.Close(fd))
		resume := pauseReaders(m.conn)
		must(t, unix.Munmap(mapping)) // queues the RELEASE, and sends no FLUSH
		resume()
		m.conn.DrainReleases(t.Context(), 1007)
		if got := f.released.Load(); got != round+1 {
			t.Fatalf("%d of %d RELEASEs are served", got, round+1)
		}
	}
	m.conn.DrainReleases(t.Context(), 99) // an inode that the kernel does not have
}

func pauseReaders(c *conn) (resume func()) {
	var isPaused atomic.Bool
	go func() {
		c.releases.reading.Lock()
		isPaused.Store(true)
	}()
	for !isPaused.Load() {
		_ = c.wakeReaders(1007)
		time.Sleep(time.Millisecond)
	}
	return c.releases.reading.Unlock
}
