package lockserver

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

// releaseUngranted has a ask for l, and let it go before it is told that it has it; then it is told. done gets what becomes of either.
func releaseUngranted(t *testing.T, a *client, l FileLock) (done chan error) {
	paused := make(chan struct{})
	done = make(chan error, 2)
	a.link.set(func(k *link) { k.paused = paused })
	go func() { done <- a.FileLock(t.Context(), 7, l, true) }()
	synctest.Wait()
	go func() {
		a.ReleaseFileLocks(7, 1, false)
		done <- nil
	}()
	synctest.Wait()
	a.link.set(func(k *link) { k.paused = nil })
	close(paused)
	return done
}

// TestFileLockReleasedWhileGranted: a lock that is let go with its owner while its grant is on the way is not claimed on the next stream, when it
// may be another's.
func TestFileLockReleasedWhileGranted(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		l := FileLock{Owner: 1, End: 9, Type: FileWrite}
		done := releaseUngranted(t, a, l)
		for range 2 {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		if err := b.FileLock(t.Context(), 7, l, false); err != nil {
			t.Fatalf("a lock that was let go: %v", err)
		}
		c.breakStream(a)
		time.Sleep(20 * time.Second)
		if a.h.endings() != 0 {
			t.Error("the session is ended: it claims what it let go")
		}
	})
}

// TestFileLockReleasedWhileClaiming: a lock that is let go while the claims that name it are under way is free soon after, however long they take.
func TestFileLockReleasedWhileClaiming(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		l := FileLock{Owner: 1, End: 9, Type: FileWrite}
		if err := a.FileLock(t.Context(), 7, l, false); err != nil {
			t.Fatal(err)
		}
		claimed, resume := make(chan struct{}), make(chan struct{})
		a.link.set(func(k *link) {
			k.onUp = func(m *ClientMsg) bool {
				if m.Claims != nil && m.Claims.Done && k.paused == nil {
					k.paused = resume // the answer takes long
					close(claimed)
				}
				return true
			}
		})
		c.breakStream(a)
		<-claimed
		a.ReleaseFileLocks(7, 1, false)
		a.link.set(func(k *link) { k.paused, k.onUp = nil, nil })
		close(resume)
		time.Sleep(time.Second)
		if err := b.FileLock(t.Context(), 7, l, false); err != nil {
			t.Errorf("a lock that was let go: %v", err)
		}
	})
}

// TestFileLockLoweredUnheard: a write lock that is made a read lock, whose owner is not told before its stream breaks, is not claimed as a write lock,
// since others may read by then.
func TestFileLockLoweredUnheard(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		l := FileLock{Owner: 1, End: 9, Type: FileWrite}
		if err := a.FileLock(t.Context(), 7, l, false); err != nil {
			t.Fatal(err)
		}
		a.link.set(func(k *link) { k.onDown = func(m *ServerMsg) bool { return len(m.Files) == 0 } })
		l.Type = FileRead
		done := make(chan error, 1)
		go func() { done <- a.FileLock(t.Context(), 7, l, false) }()
		time.Sleep(100 * time.Millisecond)
		if err := b.FileLock(t.Context(), 7, l, false); err != nil {
			t.Fatalf("a read lock beside another: %v", err)
		}
		c.breakStream(a)
		a.link.set(func(k *link) { k.onDown = nil })
		if err := <-done; err != nil {
			t.Errorf("the lock is not lowered: %v", err)
		}
		time.Sleep(20 * time.Second)
		if a.h.endings()+b.h.endings() != 0 {
			t.Error("a session is ended: it claims what it let go")
		}
	})
}

// TestFileLockLoweredAndExtended: so it is where the read lock covers more. If that is refused, all stays as it was.
func TestFileLockLoweredAndExtended(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		set := func(k *client, start, end uint64, typ FileLockType) bool {
			return k.FileLock(t.Context(), 7, FileLock{Owner: 1, Start: start, End: end, Type: typ}, false) == nil
		}
		if !set(a, 10, 19, FileWrite) || !set(b, 90, 99, FileWrite) || set(a, 0, 99, FileRead) || set(b, 10, 19, FileRead) || !set(b, 0, 9, FileWrite) {
			t.Fatal("a read lock that is refused has changed something")
		}
		b.ReleaseFileLocks(7, 1, false)
		a.link.set(func(k *link) { k.onDown = func(m *ServerMsg) bool { return len(m.Files) == 0 } })
		done := make(chan bool, 1)
		go func() { done <- set(a, 0, 99, FileRead) }()
		time.Sleep(100 * time.Millisecond)
		set(b, 10, 19, FileRead) // if it is lowered already
		c.breakStream(a)
		a.link.set(func(k *link) { k.onDown = nil })
		if !<-done || !set(b, 0, 99, FileRead) {
			t.Error("the lock is not lowered")
		}
		if time.Sleep(20 * time.Second); a.h.endings()+b.h.endings() != 0 {
			t.Error("a session is ended: it claims what it let go")
		}
	})
}

// TestFileLockReleaseUnheard: a lock that is let go before its grant is here is not claimed if the stream breaks between the two answers.
func TestFileLockReleaseUnheard(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		l := FileLock{Owner: 1, End: 9, Type: FileWrite}
		heard := 0
		a.link.set(func(k *link) {
			k.onDown = func(m *ServerMsg) bool {
				if len(m.Files) > 0 {
					heard++
				}
				return len(m.Files) == 0 || heard == 1
			}
		})
		done := releaseUngranted(t, a, l)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if err := b.FileLock(t.Context(), 7, l, false); err != nil {
			t.Fatalf("a lock that was let go: %v", err)
		}
		c.breakStream(a)
		a.link.set(func(k *link) { k.onDown = nil })
		<-done
		time.Sleep(20 * time.Second)
		if a.h.endings() != 0 {
			t.Error("the session is ended: it claims what it let go")
		}
	})
}

// giveUpGranted has a wait for l, which b's owner 1 lets go, and give that up before it is told that it has it; resume has it told.
func giveUpGranted(t *testing.T, a, b *client, l FileLock) (resume func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done, paused := make(chan error, 1), make(chan struct{})
	go func() { done <- a.FileLock(ctx, 7, l, true) }()
	synctest.Wait()
	a.link.set(func(k *link) { k.paused = paused })
	b.ReleaseFileLocks(7, 1, false)
	cancel()
	if err := <-done; !errors.Is(err, errors.KindInterrupted) {
		t.Fatalf("a wait that was given up: %v", err)
	}
	return func() {
		a.link.set(func(k *link) { k.paused = nil })
		close(paused)
	}
}

// TestFileLockUpgradeGivenUp: who gives the wait for a greater lock up keeps the lesser one that it had, even if the greater was granted meanwhile.
func TestFileLockUpgradeGivenUp(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		read, write := FileLock{Owner: 1, Start: 10, End: 19, Type: FileRead}, FileLock{Owner: 1, End: 99, Type: FileWrite}
		for _, k := range []*client{a, b} {
			if err := k.FileLock(t.Context(), 7, read, false); err != nil {
				t.Fatal(err)
			}
		}
		resume := giveUpGranted(t, a, b, write)
		resume()
		time.Sleep(time.Second)
		for range 2 {
			for at, want := range map[uint64]FileLockType{5: FileUnlock, 10: FileRead, 19: FileRead, 20: FileUnlock} {
				l, err := b.TestFileLock(t.Context(), 7, FileLock{Owner: 1, Start: at, End: at, Type: FileWrite})
				if err != nil || l.Type != want {
					t.Errorf("byte %d: %+v (%v), want type %d", at, l, err, want)
				}
			}
			c.breakStream(a) // what it claims is the same
			time.Sleep(time.Second)
		}
	})
}

// TestFileLockAskedAgain: who gives a wait up and asks again has the lock, whichever of the two is answered with it.
func TestFileLockAskedAgain(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		l := FileLock{Owner: 1, End: 9, Type: FileWrite}
		if err := b.FileLock(t.Context(), 7, l, false); err != nil {
			t.Fatal(err)
		}
		resume := giveUpGranted(t, a, b, l)
		done := make(chan error, 1)
		go func() { done <- a.FileLock(t.Context(), 7, l, true) }()
		synctest.Wait()
		resume()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if err := b.FileLock(t.Context(), 7, l, false); !errors.Is(err, errors.KindAgain) {
			t.Errorf("another gets the lock beside the one who has it: %v", err)
		}
	})
}

// TestFileLockAskedAgainInPart: of a lock that came when its wait was given up, nothing stays but what its owner has asked for again, and has got.
func TestFileLockAskedAgainInPart(t *testing.T) {
	for name, test := range map[string]struct {
		again FileLock
		kind  errors.Kind
		held  FileLockType // of bytes 20 to 29
	}{
		"got":     {again: FileLock{Owner: 1, Start: 20, End: 29, Type: FileRead}, held: FileRead},
		"refused": {again: FileLock{Owner: 1, Start: 20, End: 200, Type: FileWrite}, kind: errors.KindAgain, held: FileUnlock},
	} {
		t.Run(name, func(t *testing.T) {
			sim(t, 1, func(t *testing.T, c *fakeCluster) {
				a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
				for owner, at := range []uint64{150, 0} {
					if err := b.FileLock(t.Context(), 7, FileLock{Owner: uint64(owner), Start: at, End: at, Type: FileWrite}, false); err != nil {
						t.Fatal(err)
					}
				}
				resume := giveUpGranted(t, a, b, FileLock{Owner: 1, End: 99, Type: FileWrite})
				done := make(chan error, 1)
				go func() { done <- a.FileLock(t.Context(), 7, test.again, false) }()
				synctest.Wait()
				resume()
				if err := <-done; test.kind == 0 && err != nil || test.kind != 0 && !errors.Is(err, test.kind) {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				for at, want := range map[uint64]FileLockType{0: FileUnlock, 19: FileUnlock, 20: test.held, 29: test.held, 30: FileUnlock, 99: FileUnlock} {
					l, err := b.TestFileLock(t.Context(), 7, FileLock{Owner: 2, Start: at, End: at, Type: FileWrite})
					if err != nil || l.Type != want {
						t.Errorf("byte %d: %+v (%v), want type %d", at, l, err, want)
					}
				}
			})
		})
	}
}

// TestFileLockPieces: what is let go or changed in the midst of a lock makes pieces of it, of which there may be no more than of locks.
// A session that has as many as it may is the same after its stream broke.
func TestFileLockPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 8
		c := newCluster(t, 1, Options{Table: TableOptions{FileLocksMax: most}})
		c.elect(c.nodes[0])
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		if err := a.FileLock(t.Context(), 7, FileLock{Owner: 1, End: 1000, Type: FileWrite}, false); err != nil {
			t.Fatal(err)
		}
		refused := 0
		held := map[uint64]FileLockType{}
		for at := uint64(1); at < 4*most; at += 2 {
			typ := FileUnlock - FileLockType(at/2%2)*(FileUnlock-FileRead)
			err := a.FileLock(t.Context(), 7, FileLock{Owner: 1, Start: at, End: at, Type: typ}, false)
			if held[at] = typ; errors.Is(err, errors.KindNoLocks) {
				refused++
				held[at] = FileWrite
			} else if err != nil {
				t.Fatal(err)
			}
		}
		if refused == 0 {
			t.Error("a lock may be cut into any number of pieces")
		}
		for range 2 {
			for at, want := range held {
				l, err := b.TestFileLock(t.Context(), 7, FileLock{Owner: 1, Start: at, End: at, Type: FileWrite})
				if err != nil || l.Type != want {
					t.Errorf("byte %d: %+v (%v), want type %d", at, l, err, want)
				}
			}
			c.breakStream(a)
			time.Sleep(20 * time.Second)
		}
		if a.h.endings() != 0 || a.LeaseLeft() <= 0 {
			t.Errorf("%d endings, lease left %v", a.h.endings(), a.LeaseLeft())
		}
	})
}
