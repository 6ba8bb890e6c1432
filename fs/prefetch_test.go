package fs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/prefetch"
	"dfs/fs/layout"
	"dfs/lockserver"
	"dfs/tests/support/fstest"
)

type smallFile struct {
	dir  Ino
	name string
	ino  Ino
}

func (f smallFile) content() string { return strings.Repeat(f.name, blockSize/len(f.name)) }

// smallFiles creates durable files of one block each, in directories of perDir files.
func smallFiles(m *mount, count, perDir int) (files []smallFile) {
	var dir Ino
	for i := range count {
		if i%perDir == 0 {
			e, err := m.Mkdir(ctx, root, RootIno, fmt.Sprint("dir", i), 0o755)
			m.must(err)
			dir = e.Attr.Ino
		}
		f := smallFile{dir: dir, name: fmt.Sprintf("file%04d", i)}
		var h Handle
		f.ino, h = m.create(dir, f.name)
		m.write(h, f.content(), 0)
		m.must(m.Release(ctx, h))
		files = append(files, f)
	}
	m.must(m.SyncAll(ctx))
	return files
}

// coldFiles is smallFiles on a mount that then releases all its locks.
func coldFiles(w *world, count, perDir int) []smallFile {
	m := w.mount(Options{})
	files := smallFiles(m, count, perDir)
	m.clerk.End(nil)
	return files
}

func (m *mount) readFile(f smallFile) string {
	h, _ := m.open(m.lookup(f.dir, f.name).Attr.Ino, syscall.O_RDONLY)
	defer func() { m.must(m.Release(ctx, h)) }()
	return m.read(h, blockSize, 0)
}

// countingClerk counts the calls that wait for locks.
type countingClerk struct {
	*fstest.Clerk
	waits   atomic.Int32
	batches atomic.Int32 // calls for more locks than any operation takes
}

func (c *countingClerk) Acquire(ctx context.Context, reqs ...lockserver.Request) error {
	if slices.ContainsFunc(reqs, func(r lockserver.Request) bool { return c.Held(r.ID) < r.Mode }) {
		c.waits.Add(1)
	}
	if len(reqs) > 4 {
		c.batches.Add(1)
	}
	return c.Clerk.Acquire(ctx, reqs...)
}

func (c *countingClerk) AcquireReading(ctx context.Context, r lockserver.Request,
	_ ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	return nil, c.Acquire(ctx, r)
}

func TestColdFilesComeInBatches(t *testing.T) {
	const count = 600
	orders := map[string]func([]smallFile){
		"created":  func([]smallFile) {},
		"reversed": slices.Reverse[[]smallFile],
		"random": func(files []smallFile) {
			rand.New(rand.NewPCG(1, 2)).Shuffle(count, func(i, j int) { files[i], files[j] = files[j], files[i] })
		},
	}
	for name, order := range orders {
		for _, perDir := range []int{50, count} {
			t.Run(fmt.Sprint(name, "/", perDir), func(t *testing.T) {
				w := newWorld(t, 1<<20)
				files := coldFiles(w, count, perDir)
				order(files)
				m := w.mount(Options{NoAtime: true})
				clerk := &countingClerk{Clerk: m.clerk}
				m.decorate(m.store, clerk)
				each := func(what string, op func(smallFile)) {
					clerk.waits.Store(0)
					reads := w.reads(func() {
						for _, f := range files {
							op(f)
						}
					})
					if reads > count/10 || clerk.waits.Load() > count/10 {
						t.Errorf("%s of %d files took %d reads and %d lock requests", what, count, reads, clerk.waits.Load())
					}
				}
				each("stat", func(f smallFile) { m.lookup(f.dir, f.name) })
				if blocks, _, _ := w.disk.Counts(); blocks > 2*count {
					t.Errorf("stat of %d files read %d blocks", count, blocks)
				}
				each("read", func(f smallFile) {
					if m.readFile(f) != f.content() {
						t.Errorf("%s has the wrong content", f.name)
					}
				})
				each("rename", func(f smallFile) { m.must(m.Rename(ctx, root, f.dir, f.name, f.dir, f.name+"~", 0)) })
			})
		}
	}
}

func TestScatteredLookupsPrefetchLittle(t *testing.T) {
	w := newWorld(t, 1<<20)
	files := coldFiles(w, 6*prefetch.RangeInodes, 100)
	m := w.mount(Options{})
	before, _, _ := w.disk.Counts()
	for range 5 {
		for i := 50; i < len(files); i += 2 * prefetch.RangeInodes {
			m.lookup(files[i].dir, files[i].name)
		}
	}
	if blocks, _, _ := w.disk.Counts(); blocks-before > 20 {
		t.Errorf("lookups of three distant files read %d blocks", blocks-before)
	}
}

func TestFewMissesRevokeNoSiblings(t *testing.T) {
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{})
	files := smallFiles(a, 100, 100)
	for _, f := range files[:4] {
		b.readFile(f)
		b.must(b.Unlink(ctx, root, f.dir, f.name))
	}
	for _, f := range files[4:] {
		if mode := a.clerk.Held(lockserver.LockID(f.ino)); mode != lockserver.Exclusive {
			t.Fatalf("the creator holds %s in mode %d, although no other mount used the file", f.name, mode)
		}
	}
}

// Files that another mount has just created are handed over in batches, except those that it keeps changing.
func TestTakeover(t *testing.T) {
	const count = 300
	w := newWorld(t, 1<<20)
	var clock atomic.Int64
	opts := Options{Now: func() time.Time { return time.Unix(1e9+clock.Load(), 0) }}
	a, b := w.mount(opts), w.mount(opts)
	files := smallFiles(a, count, 100)
	clock.Add(60)
	log, unused := files[150], files[count-1].ino+1
	h, _ := a.open(log.ino, syscall.O_WRONLY)
	a.write(h, "x", 0)
	a.must(a.SyncAll(ctx))
	clerk := &countingClerk{Clerk: b.clerk}
	b.decorate(b.store, clerk)
	for _, f := range slices.Backward(files) {
		if f != log {
			b.lookup(f.dir, f.name)
			b.must(b.Unlink(ctx, root, f.dir, f.name))
		}
	}
	if waits := clerk.waits.Load(); waits > count/3 {
		t.Errorf("the removal of %d files took %d lock requests", count, waits)
	}
	for _, ino := range []Ino{log.ino, unused} {
		if mode := a.clerk.Held(lockserver.LockID(ino)); mode != lockserver.Exclusive {
			t.Errorf("the creator holds inode %d in mode %d", ino, mode)
		}
	}
}

// interleavedStore calls during once, after the first read for which match is true and before that read returns.
type interleavedStore struct {
	blockstore.Store
	match  func([]blockstore.ReadSpan) bool
	during func()
	once   sync.Once
}

func (s *interleavedStore) Read(ctx context.Context, spans []blockstore.ReadSpan, index uint64) ([]blockstore.ReadResult, uint64, error) {
	res, index, err := s.Store.Read(ctx, spans, index)
	if s.match(spans) {
		s.once.Do(s.during)
	}
	return res, index, err
}

// A batch delays no revoke while it reads, and does not cache what was changed meanwhile.
func TestChangeDuringPrefetch(t *testing.T) {
	reads := map[string]func([]blockstore.ReadSpan) bool{
		"inodes":   func(spans []blockstore.ReadSpan) bool { return spans[0].Count > 4 },
		"contents": func(spans []blockstore.ReadSpan) bool { return len(spans) > 4 },
	}
	for name, match := range reads {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1<<20)
			files := coldFiles(w, 20, 20)
			changed := files[19]
			a, b := w.mount(Options{}), w.mount(Options{})
			done := make(chan struct{})
			b.decorate(&interleavedStore{Store: b.store, match: match, during: func() {
				defer close(done)
				h, _ := a.open(changed.ino, syscall.O_WRONLY|syscall.O_TRUNC)
				a.write(h, strings.Repeat("n", blockSize-1), 0)
				// The reader holds the lock again when the old blocks arrive.
				id := lockserver.LockID(changed.ino)
				b.must(b.clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Shared}))
				b.clerk.Unpin(id)
			}}, b.clerk)
			for _, f := range files[:5] {
				b.readFile(f)
			}
			<-done
			if got := b.readFile(changed); got != strings.Repeat("n", blockSize-1) {
				t.Errorf("read %d bytes that begin with %.8q after another mount rewrote the file", len(got), got)
			}
		})
	}
}

// listAll lists a directory with attributes.
func (m *mount) listAll(dir Ino) (inos []Ino) {
	h, err := m.OpenDir(ctx, root, dir)
	m.must(err)
	m.must(m.ReadDir(ctx, h, 0, true, func(e DirEntry) bool { inos = append(inos, e.Ino); return true }))
	m.must(m.ReleaseDir(ctx, h))
	return inos
}

// inodeReadStore counts the inodes that are read, and the spans that they take.
type inodeReadStore struct {
	blockstore.Store
	inodes, spans atomic.Int64
}

func (s *inodeReadStore) Read(ctx context.Context, spans []blockstore.ReadSpan, index uint64) ([]blockstore.ReadResult, uint64, error) {
	for _, span := range spans {
		if layout.KindOfVDisk(span.VDisk) == layout.VDiskTable {
			s.spans.Add(1)
			s.inodes.Add(int64(span.Count))
		}
	}
	return s.Store.Read(ctx, spans, index)
}

func (m *mount) countInodeReads() *inodeReadStore {
	store := &inodeReadStore{Store: m.store}
	m.decorate(store, m.clerk)
	return store
}

// mixedDirectories fills directories in turn with so many files, on a mount that then releases all its locks.
func mixedDirectories(w *world, count int) (dirs []Ino) {
	const dirCount = 50
	a := w.mount(Options{})
	for i := range dirCount {
		e, err := a.Mkdir(ctx, root, RootIno, fmt.Sprint("dir", i), 0o755)
		a.must(err)
		dirs = append(dirs, e.Attr.Ino)
	}
	for i := range count {
		_, h := a.create(dirs[i%dirCount], fmt.Sprint("file", i))
		a.must(a.Release(ctx, h))
	}
	a.must(a.SyncAll(ctx))
	a.clerk.End(nil)
	return dirs
}

func TestMixedDirectoriesAreReadByRange(t *testing.T) {
	const count = 4000
	w := newWorld(t, 1<<20)
	dirs := mixedDirectories(w, count)
	b := w.mount(Options{NoAtime: true})
	store := b.countInodeReads()
	for _, dir := range dirs {
		b.listAll(dir)
	}
	if spans := store.spans.Load(); spans > count*2/5 {
		t.Errorf("%d inodes were read in %d spans", count, spans)
	}
}

func TestWalkReadsMixedDirectoriesByRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 4000
		w := newWorld(t, 1<<20)
		mixedDirectories(w, count)
		m := w.mount(Options{NoAtime: true})
		store := &inodeReadStore{Store: delayedStore{m.store}} // a hard disk
		m.decorate(store, m.clerk)
		m.walkTree(RootIno, func(smallFile) {})
		if spans := store.spans.Load(); spans > count*2/5 {
			t.Errorf("%d inodes were read in %d spans", count, spans)
		}
	})
}

func TestTakeoverReadsInodesOnce(t *testing.T) {
	const count = 800
	w := newWorld(t, 1<<20)
	a, b := w.mount(Options{}), w.mount(Options{NoAtime: true})
	files := smallFiles(a, count, count)
	store := b.countInodeReads()
	for _, f := range files {
		b.lookup(f.dir, f.name)
	}
	if inodes := store.inodes.Load(); inodes > count*3/2 {
		t.Errorf("%d inodes were read for %d files", inodes, count)
	}
}

// A takeover reads inodes before it has their locks. The holder may have changes that are not in the store yet.
func TestTakeoverSeesUnflushedChanges(t *testing.T) {
	w := newWorld(t, 1<<20)
	opts := Options{Now: func() time.Time { return time.Unix(1e9, 0) }} // no file counts as busy
	a, b := w.mount(opts), w.mount(opts)
	files := smallFiles(a, 100, 100)
	changed := files[99]
	h, _ := a.open(changed.ino, syscall.O_WRONLY)
	done := make(chan struct{})
	b.decorate(&interleavedStore{Store: b.store,
		match: func(spans []blockstore.ReadSpan) bool {
			last := spans[len(spans)-1]
			return last.Count > 4 && last.Block+last.Count > uint64(changed.ino)
		},
		during: func() {
			defer close(done)
			a.write(h, "x", blockSize)
		}}, b.clerk)
	for _, f := range files[:20] {
		b.lookup(f.dir, f.name)
	}
	<-done
	e, err := b.GetAttr(ctx, root, changed.ino)
	b.must(err)
	if e.Attr.Size != blockSize+1 {
		t.Errorf("the size is %d after another mount has appended a byte to %d", e.Attr.Size, blockSize)
	}
}

func TestListingAfterRemovalsLocksExclusively(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perDir = 100
		w := newWorld(t, 1<<20)
		dirs := slices.Collect(slices.Chunk(coldFiles(w, 30*perDir, perDir), perDir))
		m := w.mount(Options{NoAtime: true, CacheInodes: 4096}) // which bounds the walk's lead to five directories
		order := m.listAll(RootIno)
		slices.SortFunc(dirs, func(a, b []smallFile) int { return slices.Index(order, a[0].dir) - slices.Index(order, b[0].dir) })
		exclusive := func(files []smallFile) int {
			m.listAll(files[0].dir)
			synctest.Wait() // a listing of cached inodes does not wait for its batch
			return m.countHeld(files, lockserver.Exclusive)
		}
		m.listAll(dirs[0][0].dir)
		for _, f := range dirs[0] {
			m.must(m.Unlink(ctx, root, f.dir, f.name))
		}
		if count := exclusive(dirs[1]); count < perDir/2 {
			t.Errorf("the next listing has taken %d exclusive locks for %d files", count, perDir)
		}
		last := 0
		for _, dir := range dirs[2:] {
			last = exclusive(dir)
		}
		if last > 0 {
			t.Errorf("the last listing has taken %d exclusive locks, long after the last removal", last)
		}
	})
}

func TestLocksOfFreedInodesAreDiscarded(t *testing.T) {
	w := newWorld(t, 1<<20)
	files := coldFiles(w, 20, 20)
	m := w.mount(Options{CacheInodes: 4})
	var mu sync.Mutex
	discarded := map[Ino]uint64{}
	m.clerk.OnDiscard = func(ino, index uint64) {
		mu.Lock()
		defer mu.Unlock()
		discarded[Ino(ino)] = index
	}
	removed := files[0]
	m.must(m.Unlink(ctx, root, removed.dir, removed.name))
	m.must(m.SyncAll(ctx))
	index := m.store.LastIndex()
	for _, f := range files[1:] {
		m.lookup(f.dir, f.name)
	}
	mu.Lock()
	defer mu.Unlock()
	if len(discarded) != 1 || discarded[removed.ino] < index {
		t.Errorf("discarded %v after the removal of inode %d at index %d", discarded, removed.ino, index)
	}
}
