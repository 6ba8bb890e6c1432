package fs

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
)

// fakeAway is the away.Clerk of all sessions of one mount. It reclaims a lock on the whole file.
type fakeAway struct {
	away.Clerk
	clerk     *fstest.Clerk
	contact   chan struct{} // closed while in contact
	flush     func(context.Context) error
	held      []away.FileLock // at the end of the session
	isLost    bool            // nothing is reclaimed
	endsFirst bool            // the clerk ends before the replies; the file server is told later
	dropout   time.Duration   // delays the reply to Reclaim
	onReclaim func()          // runs after the locks are set
}

func (a *fakeAway) InContact() bool {
	select {
	case <-a.contact:
		return true
	default:
		return false
	}
}

func (a *fakeAway) AwaitContact(ctx context.Context) error {
	select {
	case <-a.contact:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (a *fakeAway) OnLapse(flush func(context.Context) error) { a.flush = flush }

func (a *fakeAway) AsPredecessor() away.Predecessor { return away.Predecessor{FileLocks: a.held} }

func (a *fakeAway) Reclaim(ctx context.Context, owners []away.FileOwner) (reclaimed []away.FileOwner, hasEnded bool) {
	time.Sleep(a.dropout)
	if ctx.Err() != nil || a.endsFirst {
		return nil, a.endsFirst
	}
	for _, o := range owners {
		l := lockserver.FileLock{Owner: o.Owner, End: 1<<63 - 1, Type: lockserver.FileWrite, Flock: o.Flock}
		if !a.isLost && a.clerk.FileLock(ctx, lockserver.LockID(o.Ino), l, false) == nil {
			reclaimed = append(reclaimed, o)
		}
	}
	a.onReclaim()
	return reclaimed, false
}

// awayScene is a mount that may be absent, with a locked and mapped file whose contents are durable, and a rival.
type awayScene struct {
	*mount
	w      *world
	away   *fakeAway
	rival  *mount
	ino    Ino
	locked Handle
	theirs Handle // the rival's, of the same file

	isLaundered atomic.Bool // from then on, new invalidations do not wait
}

var awayLock = FileLock{Owner: 1, End: 1<<63 - 1, Type: LockWrite}

func playAway(t *testing.T, script func(t *testing.T, s *awayScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &awayScene{w: newWorld(t, 1<<16), away: &fakeAway{contact: make(chan struct{}), onReclaim: func() {}}}
		close(s.away.contact)
		s.rival = s.w.mount(Options{})
		s.w.onClerk = func(c *fstest.Clerk) { c.Absence, s.away.clerk = s.away, c }
		s.ino, s.theirs = s.rival.create(RootIno, "db-shm")
		launder := make(chan struct{}) // the kernel's old pages stay until the test ends
		s.mount = s.w.mount(Options{Invalidator: &hook{f: func() {
			if !s.isLaundered.Load() {
				<-launder
			}
		}}})
		s.locked = h0(t, s.mount, "db-shm")
		s.write(s.locked, "old", 0)
		s.must(s.setLock(s.locked, awayLock))
		s.away.held = []away.FileLock{{Ino: uint64(s.ino), Owner: awayLock.Owner}}
		s.must(s.SyncAll(ctx))
		defer time.Sleep(time.Second) // the old sessions are buried
		defer close(launder)
		script(t, s)
	})
}

func (s *awayScene) fence() { s.clerk.End(errors.Of(errors.KindSessionEnded)) }

// endInReclaim opens a session that ends before the leader has answered its Reclaim.
func (s *awayScene) endInReclaim() {
	s.away.endsFirst = true
	s.w.attach(s.mount)
	s.away.endsFirst = false
	if s.Live() {
		s.t.Error("a session without its file locks takes calls")
	}
	s.fence()
}

func (s *awayScene) writeBack() error {
	_, err := s.Write(ctx, s.locked, []byte("map"), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
	return err
}

func (s *awayScene) rivalLocks() error {
	return s.rival.setLock(s.theirs, awayLock)
}

func TestLockedDescriptorAfterAFence(t *testing.T) {
	dirtyFile := func(s *awayScene, dir Ino) Handle {
		_, h := s.create(dir, "db-wal")
		s.write(h, "frame", 0)
		return h
	}
	for name, test := range map[string]struct {
		gap  func(s *awayScene)
		want syscall.Errno
	}{
		"nothing contested": {func(s *awayScene) { s.fence() }, 0},
		"two fences":        {func(s *awayScene) { s.fence(); s.w.attach(s.mount); s.fence() }, 0},
		"rival reads":       {func(s *awayScene) { s.fence(); s.rival.read(s.theirs, 3, 0) }, 0},
		"second dropout":    {func(s *awayScene) { s.fence(); s.away.dropout = 10 * time.Minute }, 0},
		"closed file lost":  {func(s *awayScene) { s.must(s.Release(ctx, dirtyFile(s, RootIno))); s.fence() }, 0},
		"distant file lost": {func(s *awayScene) {
			dir, err := s.Mkdir(ctx, root, RootIno, "photos", 0o755)
			s.must(err)
			dirtyFile(s, dir.Attr.Ino)
			s.fence()
		}, 0},
		"second fence before the decision": {func(s *awayScene) {
			s.fence()
			s.away.onReclaim = s.fence
			s.w.attach(s.mount)
			s.away.onReclaim = func() {}
		}, 0},
		"second fence before the replies": {func(s *awayScene) { s.fence(); s.endInReclaim() }, 0},
		"lock lost after a second fence": {func(s *awayScene) {
			s.fence()
			s.endInReclaim()
			s.away.isLost = true
		}, syscall.EIO},
		"lock lost": {func(s *awayScene) { s.fence(); s.away.isLost = true }, syscall.EIO},
		"lock lost before a second fence": {func(s *awayScene) {
			s.fence()
			s.away.isLost, s.away.onReclaim = true, s.fence
			s.w.attach(s.mount)
			s.away.isLost, s.away.onReclaim = false, func() {}
		}, syscall.EIO},
		"change lost":         {func(s *awayScene) { s.write(s.locked, "new", 0); s.fence() }, syscall.EIO},
		"open neighbour lost": {func(s *awayScene) { dirtyFile(s, RootIno); s.fence() }, syscall.EIO},
		"rival writes": {func(s *awayScene) {
			s.fence()
			s.rival.write(s.theirs, "new", 0)
		}, syscall.EIO},
		"write-back failed": {func(s *awayScene) { s.fence(); want(s.t, "without a session", s.writeBack(), syscall.EIO) }, syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			playAway(t, func(t *testing.T, s *awayScene) {
				test.gap(s)
				s.w.attach(s.mount)
				_, err := s.Read(ctx, s.locked, make([]byte, 3), 0, ReadOptions{})
				want(t, "read", err, test.want)
				if test.want == 0 {
					want(t, "write-back", s.writeBack(), 0)
					want(t, "the rival's lock", s.rivalLocks(), syscall.EAGAIN)
				}
			})
		})
	}
}

func TestOldPagesStayOutOfAChangedFile(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.must(s.Flush(ctx, s.locked, awayLock.Owner)) // the descriptor has no lock, so only the write-back can fail
		s.fence()
		s.rival.write(s.theirs, "new", 0)
		for range 2 { // the second session has seen the rival's ctime
			s.w.attach(s.mount)
			want(t, "write-back", s.writeBack(), syscall.EIO)
			s.read(s.locked, 3, 0)
			s.fence()
		}
		if got := s.rival.read(s.theirs, 3, 0); got != "new" {
			t.Errorf("the rival reads %q", got)
		}
	})
}

// Before Linux 6.16, a revoke's invalidation does not wait for a write-back that waits for the next session.
func TestOldPagesStayOutAfterARevoke(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.fence()
		s.w.attach(s.mount)
		synctest.Wait()
		s.isLaundered.Store(true)
		s.rival.write(s.theirs, "new", 0)
		want(t, "write-back", s.writeBack(), syscall.EIO)
		if got := s.rival.read(s.theirs, 3, 0); got != "new" {
			t.Errorf("the rival reads %q", got)
		}
		_, err := s.Read(ctx, s.locked, make([]byte, 3), 0, ReadOptions{})
		want(t, "the locked descriptor", err, syscall.EIO)
	})
}

func TestRevokeWaitsForAWriteBackInAGap(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.isLaundered.Store(true)
		s.away.contact = make(chan struct{})
		done := make(chan error)
		go func() { done <- s.writeBack() }()
		synctest.Wait()
		time.AfterFunc(time.Second, func() { close(s.away.contact) })
		s.rival.write(s.theirs, "new", 0)
		want(t, "write-back", <-done, 0)
		if got := s.rival.read(s.theirs, 3, 0); got != "new" {
			t.Errorf("the rival reads %q", got)
		}
	})
}

func TestUnlockInTheGapBreaksNothing(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.away.held, s.away.isLost = nil, true
		s.fence()
		s.w.attach(s.mount)
		s.must(s.setLock(s.locked, awayLock))
	})
}

func TestCloseBetweenSessionsFreesTheLock(t *testing.T) {
	for _, isDuringReclaim := range []bool{false, true} {
		playAway(t, func(t *testing.T, s *awayScene) {
			s.fence()
			closeFile := func() { s.must(s.Flush(ctx, s.locked, awayLock.Owner)) }
			if isDuringReclaim {
				s.away.onReclaim = closeFile
			} else {
				closeFile()
			}
			s.w.attach(s.mount)
			want(t, "the rival's lock", s.rivalLocks(), 0)
		})
	}
}

func TestChangesWaitForContact(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.away.contact = make(chan struct{})
		_, err := s.Mkdir(ctx, root, RootIno, "d", 0o755)
		want(t, "mkdir", err, syscall.EIO)
		if got := s.read(s.locked, 3, 0); got != "old" {
			t.Errorf("a read under the lease gives %q", got)
		}
		want(t, "write-back, which the kernel never repeats", s.writeBack(), 0)
		done := make(chan error, 1)
		go func() { _, err := s.Write(ctx, s.locked, []byte("new"), 0, WriteOptions{}); done <- err }()
		if time.Sleep(30 * time.Second); len(done) > 0 {
			t.Error("a write was accepted in the gap")
		}
		close(s.away.contact)
		want(t, "write", <-done, 0)
	})
}

func TestLapseLosesNothing(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.write(s.locked, "new", 0)
		s.must(s.away.flush(ctx))
		done := make(chan error)
		go func() { _, err := s.Write(ctx, s.locked, []byte("er"), 3, WriteOptions{}); done <- err }()
		synctest.Wait()
		s.fence()
		s.w.attach(s.mount)
		want(t, "a write after the flush", <-done, 0)
		s.must(s.Fsync(ctx, s.locked, false))
		if got := s.read(s.locked, 9, 0); got != "newer" {
			t.Errorf("the file has %q", got)
		}
	})
}

func TestRenameThatWaitedPublishesNoCutFile(t *testing.T) {
	for isSynced, wanted := range map[bool]syscall.Errno{false: syscall.EIO, true: 0} {
		playAway(t, func(t *testing.T, s *awayScene) {
			_, h := s.create(RootIno, "new")
			s.must(s.SyncAll(ctx))
			s.write(h, "contents", 0)
			s.must(s.Release(ctx, h))
			if isSynced {
				s.must(s.SyncAll(ctx))
			}
			s.fence()
			done := make(chan error)
			go func() { done <- s.Rename(ctx, kernelCaller, RootIno, "new", RootIno, "document", 0) }()
			synctest.Wait()
			s.w.attach(s.mount)
			want(t, "rename", <-done, wanted)
		})
	}
}

func TestStatWaitsForTheRemovalOfOldPages(t *testing.T) {
	for removal, wait := range map[time.Duration]time.Duration{time.Millisecond: time.Millisecond, time.Hour: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1<<10)
			m := w.mount(Options{Invalidator: &hook{f: func() { time.Sleep(removal) }}})
			ino, _ := m.create(RootIno, "f")
			m.must(m.SyncAll(ctx))
			began := time.Now()
			m.clerk.End(errors.Of(errors.KindSessionEnded))
			w.attach(m)
			m.attr(ino)
			if took := time.Since(began); took != wait {
				t.Errorf("the pages go after %v, and the stat returns after %v; want %v", removal, took, wait)
			}
			time.Sleep(2 * time.Hour)
		})
	}
}
