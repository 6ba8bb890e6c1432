package fs

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/lineage"
	"dfs/lockserver"
)

// gapKernel runs a function in its next invalidation. Invalidations beside that one wait for it, as for a locked page.
type gapKernel struct {
	usualKernel
	launder chan func()
}

func (k *gapKernel) DropData(Ino, uint64, uint64) {
	launder := <-k.launder
	launder()
	k.launder <- func() {}
}
func (*gapKernel) DropAttr(Ino)          {}
func (*gapKernel) DropNames(Ino)         {}
func (*gapKernel) RaiseSize(Ino, uint64) {}

// gapScene is a file that the kernel knows as "old,", and to which a rival has added "added,".
type gapScene struct {
	*mount
	kernel       *gapKernel
	rival        *mount
	ino          Ino
	here, theirs Handle
}

const (
	storer, gapWriter uint32 = 1, 2
	// zeroedPage has a store at each end of the gap.
	zeroedPage = "Old,\x00\x00\x00\x00\x00;"
)

func as(task uint32) context.Context {
	return context.WithValue(ctx, lineage.RequestKey{}, &lineage.Request{Mount: &app{process: lineage.Hidden(0)}, Thread: task})
}

func newGapScene(t *testing.T) *gapScene {
	w := newWorld(t, 1<<16)
	s := &gapScene{kernel: &gapKernel{launder: make(chan func(), 1)}, rival: w.mount(Options{})}
	s.kernel.launder <- func() {}
	s.mount = w.mount(Options{Invalidator: s.kernel})
	s.ino, s.theirs = s.rival.create(RootIno, "f")
	s.rival.write(s.theirs, "old,", 0)
	var err error
	s.here, _, err = s.Open(ctx, kernelCaller, s.ino, syscall.O_RDWR)
	s.must(err)
	s.rival.write(s.theirs, "added,", 4)
	return s
}

func (s *gapScene) fault() {
	s.must(errorOf(s.Read(as(storer), s.here, make([]byte, blockSize), 0, ReadOptions{})))
}

func (s *gapScene) stat() {
	s.must(errorOf(s.GetAttr(ctx, &Caller{Kernel: true, UsesSize: true}, s.ino)))
}

func (s *gapScene) writeBack() {
	s.must(errorOf(s.Write(ctx, s.here, []byte(zeroedPage), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})))
}

// dirty makes the next invalidation write the page back.
func (s *gapScene) dirty() {
	<-s.kernel.launder
	s.kernel.launder <- s.writeBack
}

func (s *gapScene) writeBeyond(task uint32) {
	s.must(errorOf(s.Write(as(task), s.here, []byte("new"), 10, WriteOptions{})))
}

func TestZerosBeforeAWriteBeyondTheEnd(t *testing.T) {
	const restored, stored = "Old,added;new", zeroedPage + "new"
	for name, test := range map[string]struct {
		play func(s *gapScene)
		want string
	}{
		"write-back after the write":  {func(s *gapScene) { s.fault(); s.dirty(); s.writeBeyond(gapWriter) }, restored},
		"write-back before the write": {func(s *gapScene) { s.fault(); s.writeBack(); s.writeBeyond(gapWriter) }, restored},
		"starved writer": {func(s *gapScene) {
			s.fault()
			s.dirty()
			time.Sleep(900 * time.Millisecond)
			s.writeBeyond(gapWriter)
		}, restored},
		"a stat raises the size beside the fault": {func(s *gapScene) {
			lock := lockserver.Request{ID: lockserver.LockID(s.ino), Mode: lockserver.Shared}
			s.rival.must(s.rival.clerk.GiveBack(ctx, lock.ID))
			s.must(errorOf(s.GetAttr(ctx, root, s.ino)))
			s.rival.must(s.rival.clerk.Acquire(ctx, lock))
			go s.fault()
			time.Sleep(time.Millisecond)
			s.stat()
			s.rival.clerk.Unpin(lock.ID)
			time.Sleep(100 * time.Millisecond)
			s.dirty()
			s.writeBeyond(gapWriter)
		}, restored},
		"zeros of the writer itself": {func(s *gapScene) { s.fault(); s.writeBack(); s.writeBeyond(storer) }, stored},
		"zeros after a stat": {func(s *gapScene) {
			s.stat()
			time.Sleep(time.Microsecond)
			s.fault()
			s.writeBack()
			s.writeBeyond(gapWriter)
		}, stored},
		"zeros after the write": {func(s *gapScene) { s.fault(); s.writeBeyond(gapWriter); synctest.Wait(); s.writeBack() }, stored},
		"zeros long before the write": {func(s *gapScene) {
			s.fault()
			s.writeBack()
			time.Sleep(2 * time.Second)
			s.writeBeyond(gapWriter)
		}, stored},
		"zeros without a write": {func(s *gapScene) { s.fault(); s.dirty() }, zeroedPage},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newGapScene(t)
				test.play(s)
				if got := s.rival.read(s.theirs, blockSize, 0); got != test.want {
					t.Errorf("the file has %q, want %q", got, test.want)
				}
			})
		})
	}
}

// The revoke's own invalidation writes the zeros back, while their task waits for the page.
func TestRevokeWaitsForTheWriteBehindZeros(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGapScene(t)
		s.fault()
		s.dirty()
		read := make(chan string)
		go func() { read <- s.rival.read(s.theirs, blockSize, 0) }()
		time.Sleep(500 * time.Millisecond)
		s.writeBeyond(gapWriter)
		if got := <-read; got != "Old,added;new" {
			t.Errorf("the rival reads %q", got)
		}
	})
}

// The first page of a gap is read again while its last page still has the zeros.
func TestGapOverTwoPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGapScene(t)
		s.rival.write(s.theirs, strings.Repeat("a", blockSize), 10)
		s.fault()
		<-s.kernel.launder
		s.must(errorOf(s.Write(as(gapWriter), s.here, []byte("new"), blockSize+10, WriteOptions{})))
		s.fault()
		page := append(make([]byte, 10), "New"...)
		s.must(errorOf(s.Write(ctx, s.here, page, blockSize, WriteOptions{Kind: IOWriteBack, Position: AtOffset})))
		s.kernel.launder <- func() {}
		if got := s.rival.read(s.theirs, blockSize, blockSize); got != "aaaaaaaaaaNew" {
			t.Errorf("the second page has %q", got)
		}
	})
}
