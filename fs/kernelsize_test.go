package fs

import (
	"slices"
	"syscall"
	"testing"
)

// sizeKernel records what the file server sends about sizes and attributes.
type sizeKernel struct {
	usualKernel
	raised        []uint64
	invalidations int
}

func (k *sizeKernel) RaiseSize(_ Ino, size uint64) { k.raised = append(k.raised, size) }
func (k *sizeKernel) DropData(Ino, uint64, uint64) { k.invalidations++ }
func (k *sizeKernel) DropNames(Ino)                {}

func (k *sizeKernel) DropAttr(ino Ino) {
	if ino != RootIno {
		k.invalidations++
	}
}

// sharedFile is a file that the reader has open while another mount changes it.
type sharedFile struct {
	kernel         sizeKernel
	reader, writer *mount
	ino            Ino
	handle         Handle // the writer's
}

func newSharedFile(t *testing.T) *sharedFile {
	w, f := newWorld(t, 1<<20), &sharedFile{}
	f.reader, f.writer = w.mount(Options{Invalidator: &f.kernel}), w.mount(Options{})
	f.ino, f.handle = f.writer.create(RootIno, "f")
	f.reader.open(f.ino, syscall.O_RDONLY)
	return f
}

func (f *sharedFile) resize(size uint64) {
	_, err := f.writer.SetAttr(ctx, root, f.ino, f.handle, SetAttr{Size: &size})
	f.writer.must(err)
}

// seekEnd sends the GETATTR of a read or a seek.
func (f *sharedFile) seekEnd() Entry {
	e, err := f.reader.GetAttr(ctx, &Caller{Kernel: true, UsesSize: true}, f.ino)
	f.reader.must(err)
	return e
}

// TestSizeIsRaisedAfterRevoke: the first read after each revoke raises the kernel's size. A stat that is not the kernel's
// does not.
func TestSizeIsRaisedAfterRevoke(t *testing.T) {
	f := newSharedFile(t)
	f.seekEnd()
	for _, size := range []uint64{100, 9000} {
		f.resize(size)
		before := len(f.kernel.raised)
		if f.reader.attr(f.ino); len(f.kernel.raised) != before {
			t.Error("a stat raised the size")
		}
		f.seekEnd()
		f.seekEnd()
	}
	if want := []uint64{100, 9000}; !slices.Equal(f.kernel.raised, want) {
		t.Errorf("raised the size to %v, want %v", f.kernel.raised, want)
	}
}

// TestStatRaisesSizeOfOpenFile: a stat raises the size too, unless that would make the kernel discard a new mode.
func TestStatRaisesSizeOfOpenFile(t *testing.T) {
	f, kernel := newSharedFile(t), &Caller{Kernel: true}
	_, _, err := f.reader.Open(ctx, kernel, f.ino, syscall.O_RDONLY)
	f.reader.must(err)
	raises := func(size uint64) bool {
		f.resize(size)
		_, err := f.reader.GetAttr(ctx, kernel, f.ino)
		f.reader.must(err)
		return slices.Contains(f.kernel.raised, size)
	}
	if !raises(100) {
		t.Error("a stat left the old size")
	}
	_, err = f.writer.SetAttr(ctx, root, f.ino, 0, SetAttr{Mode: new(uint32(0o400))})
	f.writer.must(err)
	if raises(200) || raises(300) {
		t.Error("a raise discards the new mode")
	}
	for size := uint64(400); !raises(size); size++ {
		if size == 420 {
			t.Fatal("no stat raises the size after a change of mode")
		}
	}
}

// TestShrinkIsNotInvalidated: only a reply can lower the kernel's size, so no invalidation may overtake that reply.
func TestShrinkIsNotInvalidated(t *testing.T) {
	f := newSharedFile(t)
	f.resize(9000)
	f.seekEnd()
	f.kernel.invalidations = 0
	for size := uint64(8000); size > 0; size -= 1000 {
		f.resize(size)
		if f.seekEnd().AttrCacheable || !f.reader.Shrunk(f.ino) || f.seekEnd().AttrCacheable {
			t.Fatalf("size %d: the kernel counts as up to date before it has accepted a reply", size)
		}
	}
	if f.kernel.invalidations != 0 {
		t.Errorf("%d invalidations could discard a reply", f.kernel.invalidations)
	}
	if !f.seekEnd().AttrCacheable || f.reader.Shrunk(f.ino) {
		t.Error("the attributes stay uncached after the kernel has accepted a reply")
	}
	if f.resize(0); f.kernel.invalidations != 1 {
		t.Errorf("%d invalidations of cached attributes, want 1", f.kernel.invalidations)
	}
}
