package fs

import (
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestReadAheadBesideHoles: a prefetch must not bring back freed bytes that the store still has.
func TestReadAheadBesideHoles(t *testing.T) {
	const size, hole, step = 4 << 20, 2176 << 10, 128 << 10
	for what, free := range map[string]func(m *mount, ino Ino, h Handle){
		"punched": func(m *mount, _ Ino, h Handle) {
			m.must(m.Allocate(ctx, nil, h, hole, size-hole, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE))
		},
		"cut off": func(m *mount, ino Ino, h Handle) {
			for _, s := range []uint64{hole, size} {
				_, err := m.SetAttr(ctx, root, ino, h, SetAttr{Size: &s})
				m.must(err)
			}
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			a := w.mount(Options{})
			_, h := a.create(RootIno, "f")
			a.write(h, strings.Repeat("x", size), 0)
			a.close()
			b := w.mount(Options{})
			ino := b.lookup(RootIno, "f").Attr.Ino
			h = h0(t, b, "f")
			b.store.Hold(true)
			defer b.store.Hold(false)
			free(b, ino, h)
			for off := uint64(0); off < size; off += step {
				want := "x"
				if off >= hole {
					want = "\x00"
				}
				if got := b.read(h, step, off); got != strings.Repeat(want, step) {
					t.Fatalf("at %d there is %q, want %q", off, got[:1], want)
				}
				for b.cur.Load().prefetch.Budget.ReadsAhead.Load() > 0 { // what comes next is read ahead before it is read
					runtime.Gosched()
				}
			}
		})
	}
}
