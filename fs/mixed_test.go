package fs

import (
	"bytes"
	"fmt"
	"math/rand"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
	"dfs/tests/soak"
)

// mixed does random operations on a few files from several mounts, beside a simple model: everything that changes where the bytes of a
// file stand (in the inode, in blocks, in none) together with everything that moves its lock, its blocks or its names.
type mixed struct {
	t      *testing.T
	r      *rand.Rand
	w      *world
	mounts []*mount
	files  []*mixedFile
	next   int
	log    []string
}

func (x *mixed) fail(f *mixedFile, format string, args ...any) {
	x.t.Helper()
	var tail []string
	for _, l := range x.log {
		if f == nil || strings.Contains(l, fmt.Sprintf("f%d ", f.ino)) || strings.HasPrefix(l, "-") {
			tail = append(tail, l)
		}
	}
	x.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(tail[max(0, len(tail)-60):], "\n"))
}

func (x *mixed) did(f *mixedFile, m *mount, format string, args ...any) {
	which := 0
	for i := range x.mounts {
		if x.mounts[i] == m {
			which = i
		}
	}
	x.log = append(x.log, fmt.Sprintf("f%d m%d: ", f.ino, which)+fmt.Sprintf(format, args...))
}

func (x *mixed) ok(f *mixedFile, err error) {
	x.t.Helper()
	if err != nil {
		x.fail(f, "%v", err)
	}
}

func (x *mixed) mount() *mount { return x.mounts[x.r.Intn(len(x.mounts))] }

// handle is one of a file, opened if need be.
func (x *mixed) handle(f *mixedFile) mixedHandle {
	if len(f.open) > 0 && (len(f.names) == 0 || x.r.Intn(3) > 0) {
		return f.open[x.r.Intn(len(f.open))]
	}
	return x.open(f, x.mount())
}

func (x *mixed) open(f *mixedFile, m *mount) mixedHandle {
	h, _, err := m.Open(ctx, root, f.ino, syscall.O_RDWR)
	x.did(f, m, "open")
	x.ok(f, err)
	f.open = append(f.open, mixedHandle{m, h})
	return mixedHandle{m, h}
}

var mixedPlaces = []uint64{0, 0, 0, 3000, 3500, 4096, 8192, 1 << 20, 127<<20 + 1<<19, 128 << 20, 256 << 20, 512 << 20, 1 << 40, 1<<60 - 3<<20}

func (x *mixed) offset() uint64 {
	p := mixedPlaces[x.r.Intn([...]int{4, 7, 8, len(mixedPlaces)}[x.r.Intn(4)])]
	switch x.r.Intn(4) {
	case 0:
		return p
	case 1:
		return p + uint64(x.r.Intn(700))
	case 2:
		return p + uint64(x.r.Intn([...]int{5000, 2 << 20}[x.r.Intn(2)]))
	}
	return p + blockSize*uint64(x.r.Intn(16))
}

func (x *mixed) length() uint64 {
	switch x.r.Intn(6) {
	case 0:
		return 1 + uint64(x.r.Intn(50))
	case 1, 2:
		return 1 + uint64(x.r.Intn(4500))
	case 3:
		return blockSize * uint64(1+x.r.Intn(20))
	case 4:
		return 1 + uint64(x.r.Intn(2<<20))
	}
	return 1 + uint64(x.r.Intn(40000))
}

func (x *mixed) step() {
	x.moveSome()
	f := x.files[x.r.Intn(len(x.files))]
	switch k := x.r.Intn(100); {
	case k < 16:
		x.write(f)
	case k < 26:
		x.truncate(f)
	case k < 40:
		x.allocate(f)
	case k < 45:
		x.copy(f)
	case k < 57:
		x.setXattr(f)
	case k < 72:
		x.read(f)
	case k < 78:
		x.seek(f)
	case k < 88:
		x.names(f)
	case k < 92:
		x.close(f)
	case k < 94:
		x.settle(f)
	case k < 95:
		x.remount()
	case k < 97:
		x.scan(f)
	default:
		x.check(f)
	}
}

func (x *mixed) names(f *mixedFile) {
	m := x.mount()
	var name string
	for name = range f.names {
		break
	}
	x.next++
	fresh := "n" + strconv.Itoa(x.next)
	switch {
	case name == "" || x.r.Intn(6) == 0:
		for n := range f.names {
			x.did(f, m, "unlink %s", n)
			x.ok(f, m.Unlink(ctx, root, RootIno, n))
			delete(f.names, n)
		}
		if len(f.open) == 0 || x.r.Intn(3) == 0 {
			for len(f.open) > 0 {
				x.close(f)
			}
			x.replace(f)
		}
	case x.r.Intn(2) == 0:
		x.did(f, m, "link %s", fresh)
		_, err := m.Link(ctx, root, f.ino, RootIno, fresh)
		x.ok(f, err)
		f.names[fresh] = true
	default:
		x.did(f, m, "rename %s %s", name, fresh)
		x.ok(f, m.Rename(ctx, root, RootIno, name, RootIno, fresh, 0))
		delete(f.names, name)
		f.names[fresh] = true
	}
}

// replace makes a new file in the place of one that is gone.
func (x *mixed) replace(f *mixedFile) {
	x.next++
	name, m := "n"+strconv.Itoa(x.next), x.mount()
	ino, h := m.create(RootIno, name)
	*f = mixedFile{ino: ino, names: map[string]bool{name: true}, blocks: map[uint64][]byte{}, xattr: map[string][]byte{}, open: []mixedHandle{{m, h}}}
	x.did(f, m, "create %s", name)
}

func (x *mixed) close(f *mixedFile) {
	if len(f.open) == 0 || len(f.open) == 1 && len(f.names) == 0 {
		if len(f.open) == 1 {
			x.did(f, f.open[0].m, "close last")
			x.ok(f, f.open[0].m.Release(ctx, f.open[0].h))
			f.open = nil
			x.replace(f)
		}
		return
	}
	i := x.r.Intn(len(f.open))
	x.did(f, f.open[i].m, "close")
	x.ok(f, f.open[i].m.Release(ctx, f.open[i].h))
	f.open = append(f.open[:i], f.open[i+1:]...)
}

// settle has one mount write everything out, give a lock up, look after orphans or go on under another session.
func (x *mixed) settle(f *mixedFile) {
	m := x.mount()
	switch x.r.Intn(4) {
	case 0:
		x.did(f, m, "give back")
		x.ok(f, m.clerk.GiveBack(ctx, lockserver.LockID(f.ino)))
	case 1:
		x.did(f, m, "another session")
		m.cur.Load().bg.Wait()
		x.ok(f, m.SyncAll(ctx))
		m.clerk.End(errors.Of(errors.KindSessionEnded))
		x.w.attach(m)
		m.cur.Load().bg.Wait()
	case 2:
		x.did(f, m, "sweep")
		x.ok(f, m.cur.Load().sweeper.sweep(ctx, nil))
	default:
		x.ok(f, m.SyncAll(ctx))
	}
}

func (x *mixed) remount() {
	i := x.r.Intn(len(x.mounts))
	old := x.mounts[i]
	for _, f := range x.files {
		kept := f.open[:0]
		for _, h := range f.open {
			if h.m == old {
				x.ok(f, old.Release(ctx, h.h))
			} else {
				kept = append(kept, h)
			}
		}
		if f.open = kept; len(kept) == 0 && len(f.names) == 0 {
			x.replace(f)
			for _, h := range f.open {
				if h.m == old {
					x.ok(f, old.Release(ctx, h.h))
					f.open = nil
				}
			}
		}
	}
	x.log = append(x.log, fmt.Sprintf("- remount m%d", i))
	old.close()
	old.clerk.End(errors.Of(errors.KindSessionEnded))
	x.mounts[i] = x.w.mount(mixedOptions[i])
}

// check compares all of a file.
func (x *mixed) check(f *mixedFile) {
	x.t.Helper()
	h := x.handle(f)
	if a := h.m.attr(f.ino); a.Size != f.size || int(a.Nlink) != len(f.names) {
		x.fail(f, "size %d, links %d; want %d, %d", a.Size, a.Nlink, f.size, len(f.names))
	}
	names, err := h.m.ListXattr(ctx, root, f.ino)
	x.ok(f, err)
	if len(names) != len(f.xattr) {
		x.fail(f, "attributes %v, want %v", names, sortedKeys(f.xattr))
	}
	for k, v := range f.xattr {
		got, err := h.m.GetXattr(ctx, root, f.ino, k)
		x.ok(f, err)
		if !bytes.Equal(got, v) {
			x.fail(f, "attribute %s of %d bytes differs from that of %d", k, len(got), len(v))
		}
	}
	var blocks []uint64
	for b := range f.blocks {
		blocks = append(blocks, b)
	}
	sort.Slice(blocks, func(i, j int) bool { return blocks[i] < blocks[j] })
	for i := 0; i < len(blocks); {
		n := 1
		for i+n < len(blocks) && blocks[i+n] == blocks[i]+uint64(n) {
			n++
		}
		x.readAt(f, h, blocks[i]*blockSize, uint64(n+1)*blockSize)
		i += n
	}
	for off := uint64(0); ; {
		from, to, ok := x.seekAt(f, h, off)
		if !ok {
			break
		}
		for _, at := range []uint64{from, max(from, to-min(to, 100000))} {
			x.readAt(f, h, at, min(to-at, 100000))
		}
		if off = to; off >= f.size {
			break
		}
	}
}

var mixedOptions = []Options{{CacheBlocks: 1, CacheInodes: 1, ReserveBatch: 64, InodeBatch: 16}, {CacheBlocks: 2048, ReserveBatch: 64, InodeBatch: 16}, {}}

// newMixed makes three mounts and three files.
func newMixed(t *testing.T, w *world, seed int64) *mixed {
	x := &mixed{t: t, r: rand.New(rand.NewSource(seed)), w: w}
	for _, o := range mixedOptions {
		x.mounts = append(x.mounts, w.mount(o))
	}
	for range 3 {
		x.files = append(x.files, &mixedFile{})
		x.replace(x.files[len(x.files)-1])
	}
	return x
}

// eachSeed runs f with so many seeds, or for the time of a soak.
func eachSeed(t *testing.T, n int, f func(t *testing.T, seed int64)) {
	if run := f; strings.HasPrefix(t.Name(), "TestPoolModels/mixed") { // settle waits for the mover's timers
		f = func(t *testing.T, seed int64) { synctest.Test(t, func(t *testing.T) { run(t, seed) }) }
	}
	from, done := testSeed(t), 0
	for i := range soak.Rounds(n, 1) {
		seed := from + int64(i)
		if !t.Run(strconv.FormatInt(seed, 10), func(t *testing.T) { f(t, seed) }) {
			break
		}
		done++
	}
	soak.Figures(t, "%d seeds from %d on", done, from)
}

// TestMixed compares the files with the model.
func TestMixed(t *testing.T) {
	eachSeed(t, 3, func(t *testing.T, seed int64) {
		w := newWorld(t, 1<<30)
		if seed%4 == 0 {
			w.disk.Lag()
		}
		if seed%3 == 0 {
			w.link = progress.FixedLink{Distance: farTrip}
		}
		x := newMixed(t, w, seed)
		for range 120 {
			x.step()
			if err := w.disk.Defect(); err != nil {
				x.fail(nil, "%v", err)
			}
		}
		for _, f := range x.files {
			x.check(f)
		}
		for _, m := range x.mounts {
			m.close()
		}
		w.fsck()
	})
}

// TestMixedCrash has all mounts crash behind some of their records: what is left is sound, and no file without a name stays.
func TestMixedCrash(t *testing.T) {
	eachSeed(t, 1, func(t *testing.T, seed int64) {
		w := newWorld(t, 1<<30)
		w.walTarget = 4096
		x := newMixed(t, w, seed)
		for range 20 {
			x.step()
		}
		w.disk.Keep()
		for range 40 {
			x.step()
		}
		kept := w.disk.Kept()
		for i := 0; i < len(kept); i += 1 + len(kept)/8 {
			after := newWorld(t, 1<<30)
			after.disk = kept[i]
			after.fsck()
			m := after.mount(Options{})
			m.must(m.cur.Load().sweeper.sweep(ctx, nil))
			m.must(m.SyncAll(ctx))
			if rep := after.fsck(); rep.Orphans > 0 {
				t.Errorf("%d files without a name are left", rep.Orphans)
			}
			if t.Failed() {
				x.fail(nil, "behind record %d of %d", i, len(kept))
			}
		}
	})
}
