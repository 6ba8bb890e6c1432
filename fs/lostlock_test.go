package fs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

// TestLockLostWhileWaiting: a call that waits while the file lock of its descriptor is lost does not go over what the lock's next holder has written.
func TestLockLostWhileWaiting(t *testing.T) {
	for what, call := range map[string]func(m *mount, ino Ino, h Handle) error{
		"write": func(m *mount, _ Ino, h Handle) error {
			_, err := m.Write(ctx, h, []byte("old"), 0, WriteOptions{})
			return err
		},
		"read": func(m *mount, _ Ino, h Handle) error {
			_, err := m.Read(ctx, h, make([]byte, 3), 0, ReadOptions{})
			return err
		},
		"zero": func(m *mount, _ Ino, h Handle) error { return m.Allocate(ctx, nil, h, 0, 3, fallocZeroRange) },
		"truncate": func(m *mount, ino Ino, h Handle) error {
			_, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: new(uint64)})
			return err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1<<16)
			m, other := w.mount(Options{}), w.mount(Options{})
			ino, h := m.create(RootIno, "f")
			flock := FileLock{Owner: 1, End: 1<<63 - 1, Type: LockWrite, Flock: true}
			m.must(m.setLock(h, flock))
			theirs, _, err := other.Open(ctx, root, ino, syscall.O_RDWR)
			other.must(err)
			var pinned pins
			other.must(other.cur.Load().nodes.lock(ctx, &pinned, exclusive(uint64(ino))))
			done := make(chan error, 1)
			go func() { done <- call(m, ino, h) }()
			synctest.Wait()
			m.clerk.End(errors.Of(errors.KindSessionEnded))
			pinned.unlock()
			other.must(other.setLock(theirs, flock))
			other.write(theirs, "new", 0)
			w.attach(m)
			defer time.Sleep(time.Second) // the old session is buried
			want(t, what, <-done, syscall.EIO)
			if got := other.read(theirs, 10, 0); got != "new" {
				t.Errorf("after the %s the lock's holder reads %q", what, got)
			}
		})
	}
}
