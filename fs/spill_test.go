package fs

import (
	"bytes"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/tier"
)

// TestSpillBesideAttributes: the content of a small file stays when it moves out of the inode, also where blocks of large attributes
// let the file look as if it had blocks already, and this server has not made it.
func TestSpillBesideAttributes(t *testing.T) {
	for what, change := range map[string]func(m *mount, ino Ino, h Handle){
		"made longer, then written": func(m *mount, ino Ino, h Handle) {
			size := uint64(10000)
			_, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
			m.must(err)
			m.write(h, "x", 100)
		},
		"written far off, then near": func(m *mount, _ Ino, h Handle) {
			m.write(h, "x", 1<<30)
			m.write(h, "x", 100)
		},
		"allocated": func(m *mount, _ Ino, h Handle) {
			m.must(m.Allocate(ctx, nil, h, 0, 1<<20, unix.FALLOC_FL_KEEP_SIZE))
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			a := w.mount(Options{})
			ino, h := a.create(RootIno, "f")
			a.write(h, "hello", 0)
			a.must(a.SetXattr(ctx, root, ino, "user.big", bytes.Repeat([]byte("v"), 3000), 0))
			a.must(a.SyncAll(ctx))
			b := w.mount(Options{})
			h, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
			b.must(err)
			change(b, ino, h)
			if got := b.read(h, 5, 0); got != "hello" {
				t.Errorf("the file begins with %q", got)
			}
		})
	}
}

// TestSpillAfterPunch: the content of a small file stays when it moves out of the inode, also of a file that was made empty after the last
// of its blocks was punched out far behind its begin.
func TestSpillAfterPunch(t *testing.T) {
	w := newWorld(t, 1<<20)
	a := w.mount(Options{})
	ino, h := a.create(RootIno, "f")
	a.write(h, "x", 1<<30)
	a.must(a.SyncAll(ctx))
	b := w.mount(Options{})
	h, _, err := b.Open(ctx, root, ino, syscall.O_RDWR)
	b.must(err)
	b.must(b.Allocate(ctx, nil, h, 1<<30, blockSize, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE))
	size := uint64(0)
	_, err = b.SetAttr(ctx, root, ino, h, SetAttr{Size: &size})
	b.must(err)
	b.write(h, "hello", 0)
	b.must(b.Allocate(ctx, nil, h, 0, 1<<20, unix.FALLOC_FL_KEEP_SIZE))
	if got := b.read(h, 5, 0); got != "hello" {
		t.Errorf("the file begins with %q", got)
	}
	b.close()
	w.fsck()
}

// TestSpillAfterFreeing: the same with a file that was emptied in steps, of which another server did the last.
func TestSpillAfterFreeing(t *testing.T) {
	tier.Slow(t)
	_, disks := truncatedInSteps(t, 0)
	for i, disk := range disks {
		after := newWorld(t, 1<<20)
		after.disk = disk
		b := after.mount(Options{})
		b.must(b.cur.Load().sweeper.sweep(ctx, nil))
		h := h0(t, b, "f")
		b.write(h, "hello", 0)
		b.must(b.Allocate(ctx, nil, h, 0, 1<<20, unix.FALLOC_FL_KEEP_SIZE))
		if got := b.read(h, 5, 0); got != "hello" {
			t.Errorf("left after record %d, the file begins with %q", i, got)
		}
		b.close()
		after.fsck()
	}
}
