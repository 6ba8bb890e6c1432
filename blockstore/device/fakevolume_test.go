package device

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/window"
)

const (
	sector   = 512
	pageSize = 4096
)

// fakeVolume keeps files in memory and says what a crash may do to them: each 512-byte sector written since the
// file's last sync holds any of the versions it had since then. What was synced stays.
type fakeVolume struct {
	mu    sync.Mutex
	files map[string]*fakeFile
	ops   int   // I/O operations so far
	fail  int   // that operation fails (0: none)
	err   error // with this
	crash bool  // and all after it fail; a write has done a part
	rnd   *rand.Rand
	site  string // the operation that failed
	reads bool   // reads, and questions for sizes, count as operations
	room  uint64 // what it says is free: a sixteenth of that may be spare windows

	during func() // runs within the operation that fails, with mu held
	opened int    // files that are open

	prefetchedBytes, writebackBytes atomic.Int64
}

var (
	errCrash = errors.New("crash")
	errFault = fmt.Errorf("injected: %w", syscall.EIO)
	errOdd   = errors.New("an odd failure") // of a read: not taken for damage, as errFault is
)

func newFakeVolume(seed uint64) *fakeVolume {
	return &fakeVolume{room: 2 << 20, files: map[string]*fakeFile{}, rnd: rand.New(rand.NewPCG(seed, 1))}
}

// op counts an operation; the error if it is the one to fail.
func (v *fakeVolume) op(site string) error {
	v.ops++
	if v.fail != 0 && (v.ops == v.fail || v.crash && v.ops > v.fail) {
		if v.ops == v.fail {
			v.site = site
			if v.during != nil {
				v.during()
			}
		}
		return v.err
	}
	return nil
}

// ask is op for an operation that changes nothing. mu is not held.
func (v *fakeVolume) ask(site string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.reads {
		return nil
	}
	return v.op(site)
}

type fakeFile struct {
	v        *fakeVolume
	name     string
	pages    map[int64]*[pageSize]byte
	length   int64
	versions map[int64][][sector]byte // unsynced sectors: what they held, from the synced content on
	lengths  []int64
	rotten   map[int64]bool // pages that the disk has otherwise than the host's cache, until they are written
	dead     map[int64]bool // pages that cannot be read, or be written in part, until they are written whole
}

func (v *fakeVolume) Open(name string, create bool) (window.File, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f, ok := v.files[name]
	if !ok {
		if !create {
			return nil, os.ErrNotExist
		}
		if err := v.op("create " + name); err != nil {
			return nil, err
		}
		f = &fakeFile{v: v, name: name, pages: map[int64]*[pageSize]byte{}, versions: map[int64][][sector]byte{}}
		v.files[name] = f
	}
	v.opened++
	return f, nil
}

func (v *fakeVolume) Free() (uint64, error) { return v.room, v.ask("free") }

// powerLoss leaves of every sector written since the last sync one of its versions;
// processDeath leaves what was written.
func (v *fakeVolume) powerLoss() {
	for _, name := range slices.Sorted(maps.Keys(v.files)) { // in an order, so that a seed replays
		f := v.files[name]
		for _, s := range slices.Sorted(maps.Keys(f.versions)) {
			vs := f.versions[s]
			if i := v.rnd.IntN(len(vs) + 1); i < len(vs) {
				f.put(s*sector, vs[i][:])
			}
		}
		if n := len(f.lengths); n > 0 {
			if i := v.rnd.IntN(n + 1); i < n {
				f.length = f.lengths[i]
				for p := range f.pages {
					if p*pageSize >= f.length {
						delete(f.pages, p)
					}
				}
			}
		}
	}
	v.processDeath()
}

func (v *fakeVolume) processDeath() {
	for _, f := range v.files {
		clear(f.versions)
		f.lengths = nil
	}
	v.fail, v.ops, v.crash = 0, 0, false
}

func (f *fakeFile) put(off int64, p []byte) {
	for len(p) > 0 {
		n, at := off/pageSize, off%pageSize
		pg := f.pages[n]
		if pg == nil {
			pg = new([pageSize]byte)
			f.pages[n] = pg
		}
		k := copy(pg[at:], p)
		p, off = p[k:], off+int64(k)
	}
}

func (f *fakeFile) get(p []byte, off int64) {
	for len(p) > 0 {
		n, at := off/pageSize, off%pageSize
		k := min(len(p), int(pageSize-at))
		if pg := f.pages[n]; pg != nil {
			copy(p[:k], pg[at:])
		} else {
			clear(p[:k])
		}
		p, off = p[k:], off+int64(k)
	}
}

// remember notes what the sectors of [off, off+n) hold.
func (f *fakeFile) remember(off, n int64) {
	for s := off / sector; s*sector < off+n; s++ {
		var old [sector]byte
		f.get(old[:], s*sector)
		f.versions[s] = append(f.versions[s], old)
	}
}

func (f *fakeFile) ReadAt(p []byte, off int64) error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	if f.v.reads {
		if err := f.v.op("read " + f.name); err != nil {
			return err
		}
	}
	if f.isDead(off, int64(len(p))) {
		return errFault
	}
	f.get(p, off)
	return nil
}

func (f *fakeFile) isDead(off, n int64) bool {
	for page := range f.dead {
		if page*pageSize < off+n && off < (page+1)*pageSize {
			return true
		}
	}
	return false
}

func (f *fakeFile) ReadMedium(p []byte, off int64) error {
	err := f.ReadAt(p, off)
	for page := range f.rotten {
		if at := page*pageSize - off; at >= 0 && at < int64(len(p)) {
			p[at] ^= 1
		}
	}
	return err
}

func (f *fakeFile) WriteBuffers(bufs [][]byte, off int64) error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	var all []byte
	for _, b := range bufs {
		all = append(all, b...)
	}
	err := f.v.op("write " + f.name)
	if err != nil {
		if !f.v.crash || f.v.ops > f.v.fail {
			return err
		}
		all = all[:f.v.rnd.IntN(len(all)/4+1)*4]
	}
	for page := range f.rotten {
		if page*pageSize < off+int64(len(all)) && off < (page+1)*pageSize {
			delete(f.rotten, page)
		}
	}
	for page := range f.dead {
		if off <= page*pageSize && (page+1)*pageSize <= off+int64(len(all)) {
			delete(f.dead, page)
		}
	}
	if f.isDead(off, int64(len(all))) {
		return errFault
	}
	f.remember(off, int64(len(all)))
	f.put(off, all)
	f.length = max(f.length, off+int64(len(all)))
	return err
}

func (f *fakeFile) WriteLong(p []byte, off int64) error { return f.WriteBuffers([][]byte{p}, off) }

func (*fakeFile) BypassesCache([]byte, int64) bool  { return false }
func (f *fakeFile) Prefetch(_ int64, n int)         { f.v.prefetchedBytes.Add(int64(n)) }
func (f *fakeFile) StartWriteback(_, n int64)       { f.v.writebackBytes.Add(n) }
func (*fakeFile) ReadOrPrefetch([]byte, int64) bool { return false }

func (f *fakeFile) Punch(off, n int64) error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	if err := f.v.op("punch " + f.name); err != nil {
		return err
	}
	for page := range f.dead {
		if off <= page*pageSize && (page+1)*pageSize <= off+n {
			delete(f.dead, page)
		}
	}
	if f.isDead(off, n) {
		return errFault
	}
	var hit []int64
	for pg := range f.pages {
		if lo, hi := max(off, pg*pageSize), min(off+n, (pg+1)*pageSize); lo < hi {
			f.remember(lo, hi-lo)
			hit = append(hit, pg)
		}
	}
	for _, pg := range hit {
		lo, hi := max(off, pg*pageSize), min(off+n, (pg+1)*pageSize)
		clear(f.pages[pg][lo-pg*pageSize : hi-pg*pageSize])
	}
	return nil
}

func (f *fakeFile) Size() (int64, error) { return f.length, f.v.ask("size " + f.name) }

func (f *fakeFile) Grow(size int64) error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	if err := f.v.op("grow " + f.name); err != nil {
		return err
	}
	f.lengths = append(f.lengths, f.length)
	f.length = size
	return nil
}

func (f *fakeFile) Sync() error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	if err := f.v.op("sync " + f.name); err != nil {
		return err
	}
	clear(f.versions)
	f.lengths = nil
	return nil
}

func (f *fakeFile) Used() (uint64, error) {
	return uint64(len(f.pages)) * pageSize, f.v.ask("used " + f.name)
}

func (f *fakeFile) Close() error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	f.v.opened--
	return nil
}

// faultMap makes the chunk map's operations sites of the volume's faults. A commit that crashes was
// made or not.
type faultMap struct {
	chunkmap.Table
	v *fakeVolume
}

func (m *faultMap) Get(id blockstore.ChunkID) (chunkmap.Entry, bool, error) {
	if err := m.v.ask("map get"); err != nil {
		return chunkmap.Entry{}, false, err
	}
	return m.Table.Get(id)
}

func (m *faultMap) Ascend(from blockstore.ChunkID, f func(blockstore.ChunkID, chunkmap.Entry) bool) error {
	if err := m.v.ask("map ascend"); err != nil {
		return err
	}
	return m.Table.Ascend(from, f)
}

func (m *faultMap) Commit(d *chunkmap.Delta, st chunkmap.State) error {
	m.v.mu.Lock()
	err := m.v.op("map commit")
	done := err == nil || m.v.crash && m.v.ops == m.v.fail && m.v.rnd.IntN(2) == 0
	m.v.mu.Unlock()
	if done {
		if err := m.Table.Commit(d, st); err != nil {
			return err
		}
	}
	return err
}
