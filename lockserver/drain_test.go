package lockserver

import (
	"context"
	"sync"
	"testing"
	"time"

	"dfs/internal/base/errors"
)

// closingHolder is a mount whose kernel may have closes queued.
type closingHolder struct {
	Holder
	drain func(ctx context.Context, id LockID)
}

func (h closingHolder) DrainCloses(ctx context.Context, id LockID) { h.drain(ctx, id) }

// closeLate makes a learn only when it is asked that the descriptor of its lock is closed.
func closeLate(a *client, l FileLock) {
	a.SetHolder(closingHolder{a.h, func(_ context.Context, id LockID) { a.ReleaseFileLocks(id, l.Owner, l.Flock) }})
}

// timeRefusal returns how long it takes until b is refused writeLock on file 7.
func timeRefusal(t *testing.T, b *client) time.Duration {
	t.Helper()
	began := time.Now()
	if err := b.FileLock(t.Context(), 7, writeLock, false); !errors.Is(err, errors.KindAgain) {
		t.Errorf("a lock that another session holds: %v", err)
	}
	return time.Since(began)
}

func TestClosedDescriptorIsNotInTheWay(t *testing.T) {
	readLock := FileLock{Owner: 1, End: 9, Type: FileRead}
	for name, story := range map[string]func(t *testing.T, a, b, c *client){
		"set": func(t *testing.T, a, b, _ *client) {
			setFileLocks(t, a, 7, writeLock)
			setFileLocks(t, b, 7, writeLock)
		},
		"test": func(t *testing.T, a, b, _ *client) {
			setFileLocks(t, a, 7, writeLock)
			if found, err := b.TestFileLock(t.Context(), 7, writeLock); err != nil || found.Type != FileUnlock {
				t.Errorf("found %+v, %v", found, err)
			}
		},
		"two holders": func(t *testing.T, a, b, c *client) {
			closeLate(c, readLock)
			setFileLocks(t, a, 7, readLock)
			setFileLocks(t, c, 7, readLock)
			setFileLocks(t, b, 7, writeLock)
		},
		"under a delegation": func(t *testing.T, a, b, _ *client) {
			earnDelegation(t, a, 7)
			setFileLocks(t, a, 7, writeLock)
			setFileLocks(t, b, 7, writeLock)
		},
		"two thin clients of one node": func(t *testing.T, a, _, _ *client) {
			setFileLocks(t, a, 7, writeLock, FileLock{Owner: 2, End: 9, Type: FileWrite})
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim(t, 1, func(t *testing.T, c *fakeCluster) {
				a := c.client(ClerkOptions{})
				closeLate(a, writeLock)
				story(t, a, c.client(ClerkOptions{}), c.client(ClerkOptions{}))
			})
		})
	}
}

// TestRefusalsAcross: two sessions that ask for each other's locks are both refused at once.
func TestRefusalsAcross(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		setFileLocks(t, a, 7, FileLock{Owner: 1, End: 4, Type: FileWrite})
		setFileLocks(t, b, 7, FileLock{Owner: 1, Start: 5, End: 9, Type: FileWrite})
		var both sync.WaitGroup
		for _, k := range []*client{a, b} {
			both.Go(func() {
				if took := timeRefusal(t, k); took > 0 {
					t.Errorf("the refusal took %v", took)
				}
			})
		}
		both.Wait()
	})
}

// TestHungHolderDelaysOneRefusal also shows that the holder is asked again when it is back.
func TestHungHolderDelaysOneRefusal(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{SilenceMax: time.Minute}), c.client(ClerkOptions{})
		setFileLocks(t, a, 7, writeLock)
		a.link.set(func(k *link) { k.cut = true })
		if first, second := timeRefusal(t, b), timeRefusal(t, b); first == 0 || first > 2*drainWait || second > 0 {
			t.Errorf("the refusals took %v and %v", first, second)
		}
		a.link.set(func(k *link) { k.cut = false })
		time.Sleep(2 * time.Second) // virtual time, for a keep-alive
		closeLate(a, writeLock)
		setFileLocks(t, b, 7, writeLock)
	})
}

// TestStuckCloseDelaysARefusalBriefly: the holder's lease is renewed, but its kernel's queue does not move.
func TestStuckCloseDelaysARefusalBriefly(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		a.SetHolder(closingHolder{a.h, func(ctx context.Context, _ LockID) { <-ctx.Done() }})
		setFileLocks(t, a, 7, writeLock)
		if took := timeRefusal(t, b); took > drainWait {
			t.Errorf("the refusal took %v", took)
		}
	})
}

// TestUnaskedDrainIsIgnored: no answer but the holder's own ends the wait.
func TestUnaskedDrainIsIgnored(t *testing.T) {
	now := time.Unix(1000, 0)
	table := NewTable(TableOptions{}, 1, 1)
	table.Expect(now, 1, 10*time.Second, false)
	table.Expect(now, 2, 10*time.Second, false)
	attacher := &attacher{t: t, table: table}
	holder, rival := attacher.attach(now, 1, Claims{}), attacher.attach(now, 2, Claims{})
	table.Files(1, holder, []FileRequest{{Ref: 50, Op: FileSet, ID: 7, Lock: writeLock}})
	table.Files(2, rival, []FileRequest{{Ref: 60, Op: FileSet, ID: 7, Lock: writeLock}, {Ref: 1, Op: fileDrained}})
	table.Files(1, holder, []FileRequest{{Ref: 2, Op: fileDrained}})
	if got := fileReplies(table); len(got) != 2 || got[1].Drain != 7 {
		t.Fatalf("before the holder's answer: %v", got)
	}
	table.Files(1, holder, []FileRequest{{Ref: 1, Op: fileDrained}, {Ref: 1, Op: fileDrained}})
	if got := fileReplies(table); len(got) != 1 || got[60].Kind != errors.KindAgain {
		t.Errorf("after it: %v", got)
	}
}
