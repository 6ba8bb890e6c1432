package fs

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/pagecoherence"
	"dfs/lockserver"
)

// storeBehindLink tells which blocks are present only while the mount is in contact.
type storeBehindLink struct {
	blockstore.Store
	link  *fakeAway
	asked *atomic.Bool
}

func (s storeBehindLink) Presence(ctx context.Context, span blockstore.ReadSpan, index uint64) ([]byte, uint64, error) {
	s.asked.Store(true)
	if err := s.link.AwaitContact(ctx); err != nil {
		return nil, 0, err
	}
	return s.Store.Presence(ctx, span, index)
}

func (s *awayScene) writeBackPages(letter string, pages int) error {
	data := []byte(strings.Repeat(letter, pages*blockSize))
	return errorOf(s.Write(ctx, s.locked, data, 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset}))
}

// storeInAGap cuts the link, and writes a page of "a" back into a file of "o". That write needs the cluster.
func (s *awayScene) storeInAGap() {
	s.isLaundered.Store(true)
	s.must(s.Flush(ctx, s.locked, awayLock.Owner))
	s.rival.write(s.theirs, strings.Repeat("o", 4*blockSize), 0)
	s.must(s.rival.clerk.GiveBack(ctx, lockserver.LockID(s.ino)))
	s.read(s.locked, blockSize, 0)
	synctest.Wait()
	s.away.contact = make(chan struct{})
	var asked atomic.Bool
	s.cur.Load().be.Store = storeBehindLink{s.store, s.away, &asked}
	want(s.t, "write-back", s.writeBackPages("a", 1), 0)
	if !asked.Load() {
		s.t.Error("the write-back has not needed the cluster")
	}
}

func TestWriteBackOutlastsAGap(t *testing.T) {
	for name, test := range map[string]struct {
		gap  func(s *awayScene)
		sync syscall.Errno
		want string
	}{
		"no rival": {gap: func(*awayScene) {}, want: "bbb"},
		"fence":    {gap: func(s *awayScene) { s.fence(); s.w.attach(s.mount) }, want: "bbb"},
		"rival writes": {sync: syscall.EIO, want: "new", gap: func(s *awayScene) {
			s.fence()
			s.rival.write(s.theirs, "new", 0)
			s.w.attach(s.mount)
		}},
		"rival writes before two sessions": {sync: syscall.EIO, want: "new", gap: func(s *awayScene) {
			s.fence()
			s.rival.write(s.theirs, "new", 0)
			s.w.attach(s.mount)
			synctest.Wait()
			s.nodeOf(s.ino).kernel.NotePages()
			s.fence()
			s.w.attach(s.mount)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			playAway(t, func(t *testing.T, s *awayScene) {
				s.storeInAGap()
				want(t, "a later write-back", s.writeBackPages("b", 1), 0)
				want(t, "a read of the older bytes", errorOf(s.Read(ctx, s.locked, make([]byte, 3), 0, ReadOptions{})), syscall.EIO)
				s.must(s.Release(ctx, s.locked))
				want(t, "sync in the gap", s.SyncMount(ctx), syscall.EIO)
				time.Sleep(time.Hour)
				test.gap(s)
				close(s.away.contact)
				want(t, "sync", s.SyncMount(ctx), test.sync)
				if got := s.rival.read(s.theirs, 3, 0); got != test.want {
					t.Errorf("the rival reads %q, want %q", got, test.want)
				}
				synctest.Wait()
				if s.handles.isOpen(uint64(s.ino)) {
					t.Error("the file stays open")
				}
			})
		})
	}
}

func TestRevokeWaitsForDeferredWriteBacks(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.storeInAGap()
		want(t, "a later write-back", s.writeBackPages("b", 1), 0)
		read := make(chan string, 1)
		go func() { read <- s.rival.read(s.theirs, 3, 0) }()
		synctest.Wait()
		close(s.away.contact)
		if got := <-read; got != "bbb" {
			t.Errorf("the rival reads %q", got)
		}
		want(t, "sync", s.SyncMount(ctx), 0)
	})
}

func TestDeferredWriteBacksAreBounded(t *testing.T) {
	playAway(t, func(t *testing.T, s *awayScene) {
		s.storeInAGap()
		want(t, "beyond the limit", s.writeBackPages("b", deferredBytesMax/blockSize), syscall.EIO)
		time.AfterFunc(time.Second, func() { close(s.away.contact) })
		if got := s.rival.read(s.theirs, 3, 0); got != "aaa" {
			t.Errorf("a revoke has overtaken the write-back: the rival reads %q", got)
		}
		want(t, "sync", s.SyncMount(ctx), syscall.EIO)
	})
}

func TestFailedWriteBackRemovesItsPages(t *testing.T) {
	withOpenFile(t, func(t *testing.T, f *openFile) {
		const beyondAnyFile = 1 << 63
		f.expectDropped(func() {
			_, err := f.Write(ctx, f.here, []byte("new"), beyondAnyFile, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
			want(t, "write-back", err, syscall.EFBIG)
			synctest.Wait()
		}, pagecoherence.Span{From: beyondAnyFile, To: beyondAnyFile + 3})
		want(t, "sync", f.SyncMount(ctx), syscall.EIO)
	})
}
