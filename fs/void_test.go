package fs

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/lockserver"
)

// dropped is an Invalidator that remembers what was dropped. Its DropData waits, as a kernel's does for a READ in flight.
type dropped struct {
	usualKernel
	mu                 sync.Mutex
	attrs, data, names map[Ino]bool
	reads              chan struct{}
}

func (d *dropped) DropData(ino Ino, _, _ uint64) {
	<-d.reads
	d.mu.Lock()
	defer d.mu.Unlock()
	d.data[ino] = true
}

func (d *dropped) DropAttr(ino Ino) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.attrs[ino] = true
}

func (d *dropped) DropNames(dir Ino) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.names[dir] = true
}

// until waits for f, which is called under mu.
func (d *dropped) until(t *testing.T, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		d.mu.Lock()
		ok := f()
		d.mu.Unlock()
		if ok {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("not dropped: %s", what)
		}
	}
}

// TestVoidKernel: after a suspension everything is dropped that the kernel was told of; the attributes without waiting for the pages of any
// file, on which a READ may be in flight that waits for the cluster.
func TestVoidKernel(t *testing.T) {
	w := newWorld(t, 1<<20)
	d := &dropped{attrs: map[Ino]bool{}, data: map[Ino]bool{}, names: map[Ino]bool{}, reads: make(chan struct{})}
	m := w.mount(Options{Invalidator: d})
	var inos []Ino
	for i := range 50 {
		ino, h := m.create(RootIno, fmt.Sprint("f", i))
		m.write(h, "x", 0)
		if _, _, err := m.Open(ctx, root, ino, syscall.O_RDWR); err != nil {
			t.Fatal(err)
		}
		inos = append(inos, m.lookup(RootIno, fmt.Sprint("f", i)).Attr.Ino)
	}
	m.VoidKernel()
	all := func(dropped map[Ino]bool) func() bool {
		return func() bool {
			for _, ino := range inos {
				if !dropped[ino] {
					return false
				}
			}
			return true
		}
	}
	d.until(t, "attributes, while the drop of pages waits", all(d.attrs))
	close(d.reads)
	d.until(t, "pages", all(d.data))
	d.until(t, "names", func() bool { return d.names[RootIno] })
}

// TestOldPagesStayOut: what a mapping changed before the session ended is not written over what another server has made durable since. Once the
// kernel's pages are dropped it may change them again.
func TestOldPagesStayOut(t *testing.T) {
	w := newWorld(t, 1<<20)
	drop := make(chan struct{})
	a, b := w.mount(Options{Invalidator: &hook{f: func() { <-drop }}}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.write(h, "old", 0)
	a.must(a.SyncAll(ctx))
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	hb := h0(t, b, "f")
	b.write(hb, "new", 0)
	b.must(b.SyncAll(ctx))
	w.attach(a)
	writeBack := func() error {
		_, err := a.Write(ctx, h, []byte("old"), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
		return err
	}
	for range 2 {
		want(t, "writing old pages back", writeBack(), syscall.EIO)
	}
	if got := b.read(hb, 3, 0); got != "new" {
		t.Errorf("the other server's durable bytes are %q", got)
	}
	close(drop)
	for a.kernel.RefusesWriteBack(uint64(ino)) {
		time.Sleep(time.Millisecond)
	}
	want(t, "writing new pages back", writeBack(), 0)
}

// slowDrop is an Invalidator that runs a function when all pages of a file are dropped. It ignores the drop of a range,
// which runs in the background after each failed write-back.
type slowDrop struct {
	usualKernel
	run func(Ino)
}

func (f slowDrop) DropData(ino Ino, _, length uint64) {
	if length == 0 {
		f.run(ino)
	}
}
func (slowDrop) DropAttr(Ino)  {}
func (slowDrop) DropNames(Ino) {}

// TestNewPagesGoIn: pages of a file are written back again as soon as its old ones are dropped, however long that takes for other files. If any were refused
// meanwhile the kernel's are dropped once more: it takes those for written.
func TestNewPagesGoIn(t *testing.T) {
	w := newWorld(t, 1<<20)
	var a *mount
	var ino Ino
	var h Handle
	writeBack := func() error {
		_, err := a.Write(ctx, h, []byte("new"), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
		return err
	}
	drops, stuck := make(chan error, 100), make(chan struct{})
	defer close(stuck)
	a = w.mount(Options{Invalidator: slowDrop{run: func(of Ino) {
		if of != ino {
			<-stuck
			return
		}
		drops <- writeBack()
	}}})
	for i := range 20 {
		a.create(RootIno, fmt.Sprint("other", i))
	}
	ino, h = a.create(RootIno, "f")
	a.must(a.SyncAll(ctx))
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	w.attach(a)
	for _, no := range []syscall.Errno{syscall.EIO, 0} {
		select {
		case err := <-drops:
			want(t, "writing back while pages are dropped", err, no)
		case <-time.After(time.Minute):
			t.Fatal("the pages are not dropped")
		}
	}
}

// TestWriteBackEndsWithSession: pages that are being written back as the session ends are not written under the next one, although they are not in
// the kernel's cache any more.
func TestWriteBackEndsWithSession(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{Invalidator: &hook{f: func() {}}}), w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.must(a.SyncAll(ctx))
	id := lockserver.LockID(ino)
	b.must(b.clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Exclusive}))
	done := make(chan error)
	go func() {
		_, err := a.Write(ctx, h, []byte("old"), 0, WriteOptions{Kind: IOWriteBack, Position: AtOffset})
		done <- err
	}()
	for a.nodeOf(ino).kernel.Waiting() == 0 {
		time.Sleep(50 * time.Microsecond)
	}
	a.clerk.End(errors.Of(errors.KindSessionEnded))
	for a.kernel.RefusesWriteBack(uint64(ino)) {
		time.Sleep(time.Millisecond)
	}
	b.clerk.Unpin(id)
	w.attach(a)
	want(t, "the write-back", <-done, syscall.EIO)
}

// TestVoidMapped: pages of a file that is open are dropped, too, where the session has forgotten it, as one that is only used through a mapping.
func TestVoidMapped(t *testing.T) {
	w := newWorld(t, 1<<20)
	d := &dropped{attrs: map[Ino]bool{}, data: map[Ino]bool{}, names: map[Ino]bool{}, reads: make(chan struct{})}
	close(d.reads)
	m := w.mount(Options{Invalidator: d})
	ino, _ := m.create(RootIno, "f")
	for range 2 { // the second session meets the file in no way
		d.mu.Lock()
		clear(d.data)
		d.mu.Unlock()
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		d.until(t, "pages of an open file", func() bool { return d.data[ino] })
		w.attach(m)
	}
}

// onDropNames is an Invalidator that tells of directories alone.
type onDropNames struct {
	usualKernel
	run func(dir Ino)
}

func (onDropNames) DropData(Ino, uint64, uint64) {}
func (onDropNames) DropAttr(Ino)                 {}
func (f onDropNames) DropNames(dir Ino)          { f.run(dir) }

// TestRenamedUnderARevoke: a name that is renamed while those of its directory are dropped is dropped after them, before the lock goes.
func TestRenamedUnderARevoke(t *testing.T) {
	w := newWorld(t, 1<<20)
	b := w.mount(Options{})
	var a *mount
	var drops atomic.Int32
	a = w.mount(Options{Invalidator: onDropNames{run: func(Ino) {
		if drops.Add(1) == 1 {
			want(t, "the rename", a.Rename(ctx, kernelCaller, RootIno, "old", RootIno, "new", 0), 0)
		}
	}}})
	a.create(RootIno, "old")
	b.must(b.clerk.Acquire(ctx, lockserver.Request{ID: lockserver.LockID(RootIno), Mode: lockserver.Exclusive}))
	b.clerk.Unpin(lockserver.LockID(RootIno))
	if drops.Load() != 2 {
		t.Errorf("the names were dropped %d times", drops.Load())
	}
}

// TestVoidForgotten: nobody drops the kernel's pages of a file that was forgotten here before the session ended. Its next open does not keep them.
func TestVoidForgotten(t *testing.T) {
	w := newWorld(t, 1<<20)
	d := &dropped{attrs: map[Ino]bool{}, data: map[Ino]bool{}, names: map[Ino]bool{}, reads: make(chan struct{})}
	close(d.reads)
	m := w.mount(Options{Invalidator: d})
	ino, h := m.create(RootIno, "f")
	m.must(m.Release(ctx, h))
	m.must(m.SyncAll(ctx))
	m.clerk.End(errors.Of(errors.KindSessionEnded))
	w.attach(m)
	_, err := m.Lookup(ctx, kernelCaller, RootIno, "f")
	m.must(err)
	if _, info, err := m.Open(ctx, kernelCaller, ino, syscall.O_RDONLY); err != nil || info.KeepCache {
		t.Errorf("%+v, %v", info, err)
	}
}
