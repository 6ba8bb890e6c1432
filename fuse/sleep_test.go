package fuse

import (
	"context"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/internal/base/retry"
)

const (
	sleepDelay = 4 * time.Second
	lostLink   = time.Minute // the time that a request takes
)

// sleepingMount is a connection in virtual time, and its file system.
type sleepingMount struct {
	namingFS
	t         *testing.T
	conn      *conn
	flushTime time.Duration
	flushes   atomic.Int32
	suspended atomic.Int64 // nanoseconds
}

func (m *sleepingMount) SyncAll(ctx context.Context) error {
	err := retry.Sleep(ctx, m.flushTime)
	if err == nil {
		m.flushes.Add(1)
	}
	return err
}

func onSleepingMount(t *testing.T, name string, test func(*testing.T, *sleepingMount)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := &sleepingMount{t: t, flushTime: time.Millisecond}
			log, start := slog.New(slog.DiscardHandler), time.Now()
			clock := func() time.Duration { return time.Since(start) + time.Duration(m.suspended.Load()) }
			m.conn = newConn(m, newNotifier(-1, log), Options{Logger: log, clock: clock})
			t.Cleanup(func() { time.Sleep(2 * sleepTick) }) // for the end of chargeUntilOver
			test(t, m)
		})
	})
}

// start begins a request that waits for so long.
func (m *sleepingMount) start(op string, takes time.Duration) <-chan syscall.Errno {
	result := make(chan syscall.Errno, 1)
	r := m.conn.begin(nil, &gofuse.InHeader{NodeId: 7}, op)
	go func() {
		defer m.conn.end(r)
		result <- syscall.Errno(m.conn.status(r, retry.Sleep(r, takes)))
	}()
	return result
}

func (m *sleepingMount) want(what string, result <-chan syscall.Errno, want syscall.Errno) {
	m.t.Helper()
	if got := <-result; got != want {
		m.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// prepare expects that no request waits afterwards.
func (m *sleepingMount) prepare(ctx context.Context, delay time.Duration) {
	m.t.Helper()
	began := time.Now()
	m.conn.prepareForSleep(ctx, delay)
	synctest.Wait()
	if took, waiting := time.Since(began), m.conn.waiting(); took > delay || len(waiting) > 0 {
		m.t.Errorf("ready after %v, while the classes %v wait", took, waiting)
	}
}

func TestASleepEndsWaits(t *testing.T) {
	for name, delay := range map[string]time.Duration{"a lost link": sleepDelay, "no inhibitor lock": 0} {
		onSleepingMount(t, name, func(t *testing.T, m *sleepingMount) {
			read := m.start("read", lostLink)
			m.prepare(t.Context(), delay)
			m.want("the read", read, syscall.EIO)
			m.want("the next request", m.start("write", time.Microsecond), syscall.EIO)
		})
	}
	onSleepingMount(t, "the link goes later", func(t *testing.T, m *sleepingMount) {
		m.prepare(t.Context(), sleepDelay)
		m.want("a read", m.start("read", 2*sleepBudget), syscall.EIO)
	})
	onSleepingMount(t, "the flush fails", func(t *testing.T, m *sleepingMount) {
		m.flushTime = lostLink
		m.prepare(t.Context(), sleepDelay)
		m.want("a read", m.start("read", time.Microsecond), syscall.EIO)
	})
	onSleepingMount(t, "a loop of fsyncs", func(t *testing.T, m *sleepingMount) {
		loop := make(chan syscall.Errno, 1)
		go func() {
			var errno syscall.Errno
			for n := 0; n < 2000 && errno == 0; n++ {
				errno = <-m.start("fsync", 3*time.Millisecond+1)
			}
			loop <- errno
		}()
		m.prepare(t.Context(), sleepDelay)
		m.want("the loop", loop, syscall.EIO)
	})
}

func TestASleepSparesOtherRequests(t *testing.T) {
	onSleepingMount(t, "beside a blocked lock", func(t *testing.T, m *sleepingMount) {
		lock, save := m.start(opLockWait, time.Hour), m.start("fsync", time.Second)
		m.prepare(t.Context(), sleepDelay)
		if m.flushes.Load() == 0 {
			t.Error("the mount has not flushed")
		}
		m.want("the lock", lock, syscall.ENOLCK)
		m.want("an fsync in progress", save, 0)
		m.want("a later fsync", m.start("fsync", sleepBudget/2), 0)
	})
	for _, op := range []string{"release", "releasedir", writeOp(&gofuse.WriteIn{WriteFlags: gofuse.WRITE_CACHE})} {
		onSleepingMount(t, op, func(t *testing.T, m *sleepingMount) {
			earlier := m.start(op, lostLink)
			m.prepare(t.Context(), 0)
			m.want("a later request", m.start(op, lostLink), 0)
			m.want("an earlier request", earlier, 0)
		})
	}
}

func TestRequestsWaitAgainAfterASleep(t *testing.T) {
	onSleepingMount(t, "before logind announces the wake-up", func(t *testing.T, m *sleepingMount) {
		m.prepare(t.Context(), 0)
		m.suspended.Store(int64(time.Hour))
		m.want("a read", m.start("read", lostLink), 0)
	})
	onSleepingMount(t, "canceled late", func(t *testing.T, m *sleepingMount) {
		ctx, cancel := context.WithCancel(t.Context())
		m.prepare(ctx, 0)
		cancel()
		m.want("a read", m.start("read", lostLink), 0)
	})
	onSleepingMount(t, "canceled early", func(t *testing.T, m *sleepingMount) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		read := m.start("read", lostLink)
		m.conn.prepareForSleep(ctx, sleepDelay)
		m.want("the read", read, 0)
	})
}

func TestASleepFakesNoDurability(t *testing.T) {
	onSleepingMount(t, "dirsync", func(t *testing.T, m *sleepingMount) {
		m.flushTime = lostLink
		m.conn.opt.MountFlags = unix.MS_DIRSYNC
		go m.conn.prepareForSleep(t.Context(), sleepDelay)
		changes := 0
		for range 2 {
			r := m.conn.begin(nil, &gofuse.InHeader{NodeId: 1}, "mkdir")
			err := m.conn.lasting(r, func() error { changes++; return nil })
			if status := m.conn.status(r, err); status != gofuse.EIO || changes != 1 {
				t.Errorf("%v after %d changes, want EIO after only the first", status, changes)
			}
			m.conn.end(r)
		}
	})
}
