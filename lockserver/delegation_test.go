package lockserver

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

var (
	writeLock = FileLock{Owner: 1, End: 9, Type: FileWrite}
	noLock    = FileLock{Owner: 1, End: 9, Type: FileUnlock}
)

func setFileLocks(t *testing.T, a *client, id LockID, locks ...FileLock) {
	t.Helper()
	for _, l := range locks {
		if err := a.FileLock(t.Context(), id, l, false); err != nil {
			t.Fatal(err)
		}
	}
}

// earnDelegation leaves a with the delegation of id, and without a lock.
func earnDelegation(t *testing.T, a *client, id LockID) {
	t.Helper()
	for range delegateAfter {
		setFileLocks(t, a, id, writeLock, noLock)
	}
	synctest.Wait()
}

// TestDelegationSavesMessages also shows that another session sees the locks that were decided under the delegation.
func TestDelegationSavesMessages(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		earnDelegation(t, a, 7)
		var messages atomic.Int32
		a.link.set(func(k *link) { k.onUp = func(*ClientMsg) bool { messages.Add(1); return true } })
		setFileLocks(t, a, 7, writeLock, noLock, writeLock)
		if n := messages.Load(); n != 0 {
			t.Errorf("%d messages for locks of a delegated file", n)
		}
		if err := b.FileLock(t.Context(), 7, writeLock, false); !errors.Is(err, errors.KindAgain) {
			t.Errorf("a lock that the other session holds: %v", err)
		}
		setFileLocks(t, a, 7, noLock)
		setFileLocks(t, b, 7, writeLock)
		if err := a.FileLock(t.Context(), 7, writeLock, false); !errors.Is(err, errors.KindAgain) {
			t.Errorf("after the recall, a lock that the other session holds: %v", err)
		}
	})
}

// TestDelegationAfterBrokenStream: the requests that the stream lost are made up for by the claims.
func TestDelegationAfterBrokenStream(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		earnDelegation(t, a, 7)
		setFileLocks(t, a, 7, writeLock)
		c.breakStream(a)
		if err := b.FileLock(t.Context(), 7, writeLock, false); !errors.Is(err, errors.KindAgain) {
			t.Errorf("a lock that the other session holds: %v", err)
		}
	})
}

// TestDelegationEndsWithLease: a clerk that is cut off grants nothing once another session can have the lock.
func TestDelegationEndsWithLease(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{SilenceMax: time.Hour}), c.client(ClerkOptions{})
		earnDelegation(t, a, 7)
		a.link.set(func(k *link) { k.onUp = func(*ClientMsg) bool { return false } })
		setFileLocks(t, b, 7, writeLock)
		a.link.set(func(k *link) { k.onUp = nil })
		if err := a.FileLock(t.Context(), 7, writeLock, false); err == nil {
			t.Error("two sessions hold the lock")
		}
	})
}

// TestDelegationExcludes has two owners in each of two sessions take turns in bursts, on more files than can be delegated.
func TestDelegationExcludes(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		clients := []*client{c.client(ClerkOptions{}), c.client(ClerkOptions{})}
		var holders [delegationsMax + 8]atomic.Int32
		var tasks sync.WaitGroup
		for task := range uint64(4) {
			tasks.Go(func() {
				a, random := clients[task%2], rand.New(rand.NewPCG(task, 1))
				l := FileLock{Owner: task, End: 9, Type: FileWrite}
				for burst := range 2 * len(holders) {
					file := burst % 2 * (burst / 2) // every other burst is on file 0
					for range delegateAfter {
						if err := a.FileLock(t.Context(), LockID(7+file), l, true); err != nil {
							t.Error(err)
							return
						}
						if holders[file].Add(1) > 1 {
							t.Errorf("two owners hold the lock of file %d", file)
						}
						time.Sleep(time.Duration(random.IntN(2)) * time.Millisecond)
						holders[file].Add(-1)
						a.ReleaseFileLocks(LockID(7+file), task, false)
					}
					time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
				}
			})
		}
		tasks.Wait()
	})
}
