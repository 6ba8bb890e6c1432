package fs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/vocab/away"
	"dfs/tests/support/tier"
)

// savedFile is the model of a regular file.
type savedFile struct {
	ino  Ino
	data []byte
	// isTouched says that its contents or its names have changed since the last flush.
	isTouched bool
	wasLinked bool
}

// rescueModel makes random changes on a laptop, and knows what their writer sees.
type rescueModel struct {
	*laptop
	rng   *rand.Rand
	dirs  map[string]Ino // by their paths, with a final slash
	paths map[string]*savedFile
}

func (m *rescueModel) pickPath() (path string, dir Ino, name string) {
	dirs := slices.Sorted(maps.Keys(m.dirs))
	parent, name := dirs[m.rng.IntN(len(dirs))], fmt.Sprint("f", m.rng.IntN(3))
	return parent + name, m.dirs[parent], name
}

// pickBytes returns an offset or a length: inline, of a few blocks, or of some pieces.
func (m *rescueModel) pickBytes() int {
	n := m.rng.IntN([]int{100, 5000, 40_000, 600_000}[m.rng.IntN(4)])
	if m.rng.IntN(3) == 0 {
		n -= n % blockSize
	}
	return n
}

func (f *savedFile) grow(size int) {
	f.data = append(f.data, make([]byte, max(0, size-len(f.data)))...)
}

func (m *rescueModel) changeContents(f *savedFile) {
	off, n := m.pickBytes(), m.pickBytes()+1
	allocate := func(mode uint32) {
		m.withOpen(f.ino, func(h Handle) { m.must(m.Allocate(ctx, nil, h, uint64(off), uint64(n), mode)) })
	}
	switch m.rng.IntN(8) {
	case 0:
		_, err := m.SetAttr(ctx, root, f.ino, 0, SetAttr{Size: new(uint64(off))})
		m.must(err)
		f.grow(off)
		f.data = f.data[:off]
	case 1:
		allocate(fallocPunchHole | fallocKeepSize)
		clear(f.data[min(off, len(f.data)):min(off+n, len(f.data))])
	case 2:
		allocate(fallocZeroRange)
		f.grow(off + n)
		clear(f.data[off : off+n])
	case 3:
		allocate(0)
		f.grow(off + n)
	default:
		if m.rng.IntN(2) == 0 {
			off = len(f.data)
		}
		f.grow(off + n)
		_, _ = rand.NewChaCha8([32]byte{byte(m.rng.Int()), byte(m.rng.Int())}).Read(f.data[off : off+n])
		m.writeAt(f.ino, string(f.data[off:off+n]), uint64(off))
	}
	f.isTouched = true
}

func (m *rescueModel) change() {
	path, dir, name := m.pickPath()
	toPath, toDir, toName := m.pickPath()
	f, other := m.paths[path], m.paths[toPath]
	switch kind := m.rng.IntN(16); {
	case f == nil:
		data := fmt.Sprint(m.rng.Int())
		m.paths[path] = &savedFile{ino: m.saveAs(root, dir, name, data), data: []byte(data), isTouched: true}
	case kind == 0:
		m.must(m.Unlink(ctx, root, dir, name))
		delete(m.paths, path)
	case kind == 1 && f != other:
		m.must(m.Rename(ctx, root, dir, name, toDir, toName, 0))
		delete(m.paths, path)
		m.paths[toPath] = f
		f.isTouched = true
	case kind == 2 && other == nil:
		_, err := m.Link(ctx, root, f.ino, toDir, toName)
		m.must(err)
		m.paths[toPath] = f
		f.isTouched, f.wasLinked = true, true
	case kind == 3 && other != nil:
		m.must(m.Rename(ctx, root, dir, name, toDir, toName, renameExchange))
		m.paths[path], m.paths[toPath] = other, f
		f.isTouched, other.isTouched = true, true
	case kind == 4:
		_, err := m.SetAttr(ctx, root, f.ino, 0, SetAttr{Mode: new(uint32(0o600 + m.rng.IntN(8)))})
		m.must(err)
	case kind == 5:
		time.Sleep(time.Duration(m.rng.IntN(1500)) * time.Millisecond)
	case kind == 6 && m.dirs[path+"d/"] == 0:
		m.dirs[path+"d/"] = m.mkdirAs(root, dir, name+"d", 0o755)
	default:
		m.changeContents(f)
	}
}

// changeDespiteCut is change. Some operations flush, and the link lets their records pass.
func (m *rescueModel) changeDespiteCut() {
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(5 * time.Second):
				m.link.catchUp()
			}
		}
	}()
	m.change()
}

// check verifies that each file is whole under all of its names, or has one copy.
func (m *rescueModel) check(t *testing.T, copies map[string]string) {
	inPlace := m.files(RootIno)
	names := map[*savedFile][]string{}
	for path, f := range m.paths {
		names[f] = append(names[f], path)
	}
	rescued := map[*savedFile]bool{}
	take := func(f *savedFile, fits func(path string) bool) {
		for path, data := range copies {
			if name, _, _ := strings.Cut(path, " ("); !rescued[f] && data == string(f.data) && fits(name) {
				rescued[f] = true
				delete(copies, path)
			}
		}
	}
	for f, paths := range names {
		take(f, func(path string) bool { return slices.Contains(paths, path) })
	}
	for f, paths := range names {
		// A mount remembers two names of a file. If both are removed, the copy has a former name, or none.
		take(f, func(string) bool { return f.wasLinked && f.isTouched })
		isWhole := !slices.ContainsFunc(paths, func(p string) bool { return inPlace[p] != f.ino }) &&
			m.contentsOf(f.ino) == string(f.data)
		isRescued := rescued[f]
		if !isWhole && !isRescued {
			t.Errorf("%s is neither in its place nor rescued", paths)
		}
		if isRescued && !f.isTouched {
			t.Errorf("%s was rescued, but has lost nothing", paths)
		}
	}
	if len(copies) > 0 {
		t.Errorf("there are further copies: %q", slices.Sorted(maps.Keys(copies)))
	}
}

func runRescueModel(t *testing.T, l *laptop, seed uint64) (copies int) {
	m := &rescueModel{laptop: l, rng: rand.New(rand.NewPCG(seed, 0)), dirs: map[string]Ino{"": RootIno},
		paths: map[string]*savedFile{}}
	for range 25 {
		m.change()
	}
	l.must(l.SyncAll(ctx))
	for _, path := range slices.Sorted(maps.Keys(m.paths)) {
		m.paths[path].isTouched = false
		if m.rng.IntN(4) > 0 {
			l.forget(m.paths[path].ino)
		}
	}
	l.link.cut(m.rng.IntN(3), m.rng.IntN(3))
	for range 25 {
		m.changeDespiteCut()
	}
	l.fence()
	for range m.rng.IntN(3) { // the rescue is interrupted
		l.resume(m.rng.IntN(3), m.rng.IntN(3))
		l.fence()
	}
	rescued := l.comeBack()
	copies = len(rescued)
	m.check(t, rescued)
	if lines := l.logs.lines(away.ChangedSuffix); len(lines) > 0 {
		t.Errorf("a file is marked without a rival: %s", strings.Join(lines, "\n"))
	}
	return copies
}

func testRescueModel(t *testing.T) {
	const seeds = 15
	copies, first := 0, tier.Seed(t)
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withLaptop(t, 1<<20, Options{CacheInodes: 4}, func(t *testing.T, l *laptop) { copies += runRescueModel(t, l, seed) })
		})
	}
	if copies == 0 {
		t.Error("no seed has rescued a file")
	}
}

func TestRescueModel(t *testing.T)     { testRescueModel(t) }
func TestPoolRescueModel(t *testing.T) { testRescueModel(t) }
