package fs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
)

func TestFsyncCoversAnotherMountsWrite(t *testing.T) {
	for name, caller := range map[string]*Caller{"a kernel": kernelCaller, "a thin client": root} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1<<10)
				writer, syncer := w.mount(Options{}), w.mount(Options{})
				ino := writer.saveAs(root, RootIno, "f", "")
				h, _, err := syncer.Open(ctx, caller, ino, syscall.O_RDONLY)
				syncer.must(err)
				writer.writeAt(ino, "new", 0)
				syncer.must(syncer.Fsync(ctx, h, false))
				writer.clerk.End(errors.Of(errors.KindSessionEnded))
				if got := syncer.read(h, 9, 0); got != "new" {
					t.Errorf("after the writer's crash, the file has %q", got)
				}
			})
		})
	}
}

// commitLikeSQLite takes the steps of a commit with a rollback journal, up to the unlock.
func commitLikeSQLite(s *awayScene) Handle {
	_, db, _, err := s.Create(ctx, kernelCaller, RootIno, "db", 0o644, syscall.O_RDWR)
	s.must(err)
	s.must(s.setLock(db, awayLock))
	s.away.held = append(s.away.held, away.FileLock{Ino: uint64(s.lookup(RootIno, "db").Attr.Ino), Owner: awayLock.Owner})
	s.saveAs(root, RootIno, "db-journal", "old")
	s.write(db, "new", 0)
	s.must(s.Fsync(ctx, db, false))
	s.must(s.Flush(ctx, db, awayLock.Owner+1)) // a child closes its copy of the descriptor
	s.must(s.Unlink(ctx, root, RootIno, "db-journal"))
	return db
}

func TestUnlockFinishesASyncedCommit(t *testing.T) {
	lockAs := func(kind LockType) func(*awayScene, Handle) error {
		return func(s *awayScene, db Handle) error {
			return s.setLock(db, FileLock{Owner: awayLock.Owner, End: awayLock.End, Type: kind})
		}
	}
	for name, finish := range map[string]func(*awayScene, Handle) error{
		"unlock":    lockAs(LockUnlock),
		"downgrade": lockAs(LockRead),
		"close":     func(s *awayScene, db Handle) error { return s.Flush(ctx, db, awayLock.Owner) },
	} {
		t.Run(name+", then a fence", func(t *testing.T) {
			playAway(t, func(t *testing.T, s *awayScene) {
				s.must(finish(s, commitLikeSQLite(s)))
				s.fence()
				if _, isBack := s.rival.names(RootIno)["db-journal"]; isBack {
					t.Error("the journal is back")
				}
			})
		})
		t.Run("a fence, then "+name, func(t *testing.T) {
			playAway(t, func(t *testing.T, s *awayScene) {
				db := commitLikeSQLite(s)
				s.fence()
				s.w.attach(s.mount)
				want(t, name, finish(s, db), syscall.EIO)
			})
		})
	}
}

func TestUnlockWithoutASyncFlushesNothing(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.saveAs(root, RootIno, "unsynced", "")
		s.must(s.setLock(s.locked, FileLock{Owner: awayLock.Owner, End: awayLock.End, Type: LockUnlock}))
		s.fence()
		if _, isDurable := s.rival.names(RootIno)["unsynced"]; isDurable {
			t.Error("the unlock has flushed the directory")
		}
	})
}

// Between two sleeps, the successor has taken the file's lock, but has not read its inode.
func TestFileLockOutlastsAnFsyncBetweenTwoFences(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		_, h, _, err := s.Create(ctx, kernelCaller, RootIno, "lock", 0o644, syscall.O_RDWR)
		s.must(err)
		s.must(s.setLock(h, awayLock))
		s.away.held[0].Ino = uint64(s.lookup(RootIno, "lock").Attr.Ino)
		s.isLaundered.Store(true)
		for range 3 {
			s.must(s.Fsync(ctx, h, false))
			s.fence()
			s.w.attach(s.mount)
			time.Sleep(time.Second) // for claimOpen
		}
		s.write(h, "goes on", 0)
	})
}
