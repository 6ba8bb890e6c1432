package fs

import (
	"bytes"
	"fmt"
	"math/rand"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

const stripeFiles, stripesEach = 2, 12

// striper is a task that changes every of-th stripe of some files.
type striper struct {
	m      *mount
	r      *rand.Rand
	id, of int
	width  int
	h      [stripeFiles]Handle
	ino    [stripeFiles]Ino
	data   [stripeFiles][stripesEach][]byte
	xattr  [stripeFiles][]byte
	log    []string
}

func (s *striper) at(k int) uint64 { return uint64((k*s.of + s.id) * s.width) }

func (s *striper) did(f, k int, format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf("w%d f%d.%d@%d ", s.id, f, k, s.at(k))+fmt.Sprintf(format, args...))
}

func (s *striper) step() error {
	f, k := s.r.Intn(stripeFiles), s.r.Intn(stripesEach)
	own := s.data[f][k]
	from := s.r.Intn(s.width)
	n := 1 + s.r.Intn(s.width-from)
	if s.r.Intn(4) == 0 {
		from, n = 0, s.width
	}
	part, off := own[from:from+n], s.at(k)+uint64(from)
	switch op := s.r.Intn(12); op {
	case 0, 1, 2:
		s.r.Read(part)
		s.did(f, k, "write %d+%d", from, n)
		_, err := s.m.Write(ctx, s.h[f], part, off, WriteOptions{})
		return err
	case 3, 4:
		clear(part)
		mode := [...]uint32{fallocPunchHole | fallocKeepSize, fallocZeroRange | fallocKeepSize}[op-3]
		s.did(f, k, "zero %d+%d %#x", from, n, mode)
		return s.m.Allocate(ctx, nil, s.h[f], off, uint64(n), mode)
	case 5:
		return s.m.Allocate(ctx, nil, s.h[f], off, uint64(n), fallocKeepSize)
	case 6:
		key := "user.w" + strconv.Itoa(s.id)
		if s.xattr[f] != nil && s.r.Intn(2) == 0 {
			s.xattr[f] = nil
			return s.m.RemoveXattr(ctx, root, s.ino[f], key)
		}
		s.xattr[f] = bytes.Repeat([]byte{byte(s.r.Intn(200))}, 1+s.r.Intn(9000))
		return s.m.SetXattr(ctx, root, s.ino[f], key, s.xattr[f], 0)
	case 7:
		if s.xattr[f] == nil {
			return nil
		}
		got, err := s.m.GetXattr(ctx, root, s.ino[f], "user.w"+strconv.Itoa(s.id))
		if err == nil && !bytes.Equal(got, s.xattr[f]) {
			err = fmt.Errorf("an attribute differs")
		}
		return err
	case 8:
		if s.r.Intn(10) == 0 {
			return s.m.SyncAll(ctx)
		}
		return nil
	case 9: // all, in a row
		step := 1 + s.r.Intn(3*s.width)
		all := make([]byte, s.of*s.width*stripesEach)
		for off := 0; off < len(all); off += step {
			if _, err := s.m.Read(ctx, s.h[f], all[off:min(off+step, len(all))], uint64(off), ReadOptions{}); err != nil {
				return err
			}
		}
		for k := range stripesEach {
			if err := s.compare(f, k, 0, all[s.at(k):][:s.width]); err != nil {
				return err
			}
		}
		return nil
	}
	got := make([]byte, n)
	if _, err := s.m.Read(ctx, s.h[f], got, off, ReadOptions{}); err != nil {
		return err
	}
	return s.compare(f, k, from, got)
}

func (s *striper) compare(f, k, from int, got []byte) error {
	for i, b := range s.data[f][k][from : from+len(got)] {
		if got[i] != b {
			return fmt.Errorf("file %d stripe %d byte %d: %#x, want %#x", f, k, from+i, got[i], b)
		}
	}
	return nil
}

// TestStripes has tasks on several servers change files at once, each its own bytes, which share blocks with those of others.
func TestStripes(t *testing.T) {
	const tasks, steps = 6, 120
	eachSeed(t, 2, func(t *testing.T, seed int64) {
		w := newWorld(t, 1<<24)
		if seed%2 == 0 {
			w.disk.Lag()
		}
		mounts := []*mount{w.mount(Options{}), w.mount(Options{CacheBlocks: 1, CacheInodes: 1}), w.mount(Options{CacheBlocks: 2048})}
		width := [...]int{300, 1500, 10000, 50000}[seed%4]
		var inos [stripeFiles]Ino
		for f := range inos {
			inos[f], _ = mounts[f].create(RootIno, "f"+strconv.Itoa(f))
			size := uint64(tasks * width * stripesEach)
			_, err := mounts[0].SetAttr(ctx, root, inos[f], 0, SetAttr{Size: &size})
			mounts[0].must(err)
		}
		var wg sync.WaitGroup
		for id := range tasks {
			s := newStriper(mounts[id%3], seed*100+int64(id), id, tasks, width, inos)
			wg.Go(func() {
				for i := range steps {
					if err := s.step(); err != nil {
						t.Errorf("task %d step %d: %v\n%s", id, i, err, s.log[max(0, len(s.log)-10):])
						return
					}
				}
			})
		}
		wg.Wait()
		for _, m := range mounts {
			m.close()
		}
		w.fsck()
	})
}

func newStriper(m *mount, seed int64, id, of, width int, inos [stripeFiles]Ino) *striper {
	s := &striper{m: m, r: rand.New(rand.NewSource(seed)), id: id, of: of, width: width, ino: inos}
	for f := range inos {
		var err error
		s.h[f], _, err = m.Open(ctx, root, inos[f], syscall.O_RDWR)
		m.must(err)
		for k := range stripesEach {
			s.data[f][k] = make([]byte, width)
		}
	}
	return s
}
