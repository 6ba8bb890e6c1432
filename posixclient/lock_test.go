package posixclient

import (
	"context"
	stderrors "errors"
	"math"
	"os"
	"syscall"
	"testing"
	"time"

	"dfs/fs/filerpc"
)

func TestFileLocks(t *testing.T) {
	w := newWorld(t, 2, filerpc.Options{})
	c := w.client()
	mine, sibling := open(t, c, "/f", os.O_RDWR|os.O_CREATE), open(t, c, "/f", os.O_RDWR)
	other := w.client()
	theirs := open(t, other, "/f", os.O_RDWR)

	must(t, mine.LockRange(syscall.LOCK_EX, 10, 10))
	want(t, "another File of the client", sibling.LockRange(syscall.LOCK_SH|syscall.LOCK_NB, 19, 0), syscall.EAGAIN)
	must(t, theirs.LockRange(syscall.LOCK_EX|syscall.LOCK_NB, 20, 0))
	for start, wantLocked := range map[int64]bool{9: false, 10: true, 19: true, 20: false} {
		if locked, err := theirs.RangeLocked(syscall.LOCK_SH, start, 1); err != nil || locked != wantLocked {
			t.Errorf("byte %d: locked is %v, %v", start, locked, err)
		}
	}
	want(t, "a negative start", mine.LockRange(syscall.LOCK_EX, -1, 1), syscall.EINVAL)
	want(t, "an end beyond every offset", mine.LockRange(syscall.LOCK_EX, 2, math.MaxInt64), syscall.EINVAL)
	want(t, "two operations", mine.Flock(syscall.LOCK_SH|syscall.LOCK_EX), syscall.EINVAL)

	must(t, mine.Flock(syscall.LOCK_EX))
	brief, cancel := context.WithCancel(t.Context())
	impatient := open(t, other.WithContext(brief), "/f", os.O_RDONLY)
	defer time.AfterFunc(20*time.Millisecond, cancel).Stop()
	if err := impatient.Flock(syscall.LOCK_SH); !stderrors.Is(err, context.Canceled) {
		t.Errorf("a canceled wait: %v", err)
	}
	granted := make(chan error)
	go func() { granted <- theirs.Flock(syscall.LOCK_EX) }()
	must(t, mine.Close())
	must(t, <-granted)
	must(t, theirs.LockRange(syscall.LOCK_EX, 0, 0))

	used, _ := w.inUse(other)
	used.kill()
	_, err := theirs.Write([]byte("x"))
	want(t, "a write after the lock was lost", err, syscall.EIO)
}
