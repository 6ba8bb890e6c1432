package rot

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// Stores through a shared mapping into a hole take room only when they are written back. What finds none is told by msync, or with SIGBUS; the rest
// is there. Where files are removed, the same stores succeed.
func TestMappedStoresOfFullStore(t *testing.T) {
	tier.Long(t)
	const size = 24 << 20
	c := harness.Start(t, harness.Options{Args: []string{"--capacity", "16M", "--allow-ids", "all"}})
	reader := c.Mount()
	for name, m := range map[string]*harness.Mount{"mount": c.Mount(), "thin": c.Mount("--shared-mmap", "--via")} {
		for how, piece := range map[string]int{"often": 1 << 20, "once": size, "read elsewhere": 1 << 20} {
			t.Run(name+" "+how, func(t *testing.T) {
				ballast := m.Path("ballast")
				harness.Eventually(t, patience, "the space of the last file to be free", func() bool {
					_ = os.Remove(ballast)
					return writeSynced(ballast, make([]byte, 8<<20)) == nil
				})
				path := m.Path("holes")
				f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
				must(t, err)
				must(t, f.Truncate(size))
				mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
				must(t, err)
				before := func() {}
				if how == "read elsewhere" { // which has the pages written back and dropped
					before = func() { _, _ = harness.HashFile(reader.Path("holes")) }
				}
				kept := map[int]bool{}
				for at := 0; at < size; at += piece {
					kept[at] = stored(t, mapped[at:at+piece], byte(1+at>>20), before)
				}
				if kept[size-piece] {
					t.Error("stores that find no room were told to be written")
				}
				if piece < size && !kept[0] {
					t.Error("stores that find room were told not to be written")
				}
				must(t, os.Remove(ballast))
				last := size - min(piece, 1<<20) // MiB
				harness.Eventually(t, patience, "stores to be possible again", func() bool { return stored(t, mapped[last:last+1<<20], byte(1+last>>20), before) })
				kept[last] = true
				must(t, unix.Munmap(mapped))
				must(t, f.Close())
				m.Sync()
				fresh := c.Mount()
				got, err := os.ReadFile(fresh.Path("holes"))
				must(t, err)
				fresh.Unmount()
				for at, whole := range kept {
					if want := bytes.Repeat([]byte{byte(1 + at>>20)}, 1<<20); whole && !bytes.Equal(got[at:at+len(want)], want) {
						t.Errorf("the stores at %d were told to be written, and are not there", at)
					}
				}
				must(t, os.Remove(path))
			})
		}
	}
	c.Check()
}

// stored stores v in every byte of b, a part of a shared mapping, and reports whether msync, called after before, said that it is written.
func stored(t *testing.T, b []byte, v byte, before func()) (written bool) {
	t.Helper()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // SIGBUS
	defer func() {
		if fault := recover(); fault != nil {
			t.Logf("a store ended with: %v", fault)
			written = false
		}
	}()
	for i := range b {
		b[i] = v
	}
	before()
	err := unix.Msync(b, unix.MS_SYNC)
	if err != nil && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EIO) {
		t.Errorf("msync: %v, want ENOSPC or EIO", err)
	}
	return err == nil
}

// Two mounts write until the store is full, in files of their own and in turns in one, without an fsync. What either was told to be written is
// there after it. What one of them removes makes room for both.
func TestTwoMountsFillTheStore(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Args: []string{"--capacity", "24M"}})
	mounts := []*harness.Mount{c.Mount(), c.Mount()}
	for round := range 3 {
		must(t, os.Mkdir(mounts[0].Path(fmt.Sprint(round)), 0o755))
		var fillers []*filler
		var wait sync.WaitGroup
		for i, m := range mounts {
			f := &filler{t: t, dir: m.Path(fmt.Sprint(round)), id: i, r: rand.New(rand.NewPCG(uint64(round), uint64(i))), open: map[string]*os.File{}}
			fillers = append(fillers, f)
			wait.Go(f.fill)
		}
		wait.Wait()
		wait = sync.WaitGroup{}
		for _, f := range fillers {
			wait.Go(f.sync)
		}
		wait.Wait()
		fresh := c.Mount()
		total := 0
		for _, f := range fillers {
			total += f.check(fresh.Path(fmt.Sprint(round)))
		}
		fresh.Unmount()
		t.Logf("round %d: %d KiB fitted", round, total>>10)
		if total < 8<<20 {
			t.Errorf("only %d KiB fitted", total>>10)
		}
		must(t, os.RemoveAll(mounts[round%2].Path(fmt.Sprint(round))))
		harness.Eventually(t, patience, "space to come back", func() bool {
			var st syscall.Statfs_t
			must(t, syscall.Statfs(mounts[0].Dir, &st))
			return st.Bfree*uint64(st.Bsize) > 20<<20
		})
	}
	c.Check()
}

// filler writes through one mount until the store is full.
type filler struct {
	t    *testing.T
	dir  string
	id   int
	r    *rand.Rand
	open map[string]*os.File
	told []piece
}

// piece is what was told to be written.
type piece struct {
	name string
	at   int64
	data []byte
}

const commonBytes = 16 * blockSize // of the pieces that mounts write in turns

func (f *filler) fill() {
	for n, most := int64(0), 64*blockSize; most >= blockSize; n++ {
		p := piece{name: fmt.Sprintf("%d-%d", f.id, n/4), at: n % 4 * 64 * blockSize, data: make([]byte, 1+f.r.IntN(most))}
		if n%4 == 3 {
			p = piece{name: "common", at: (n/4*2 + int64(f.id)) * commonBytes, data: make([]byte, min(most, commonBytes))}
		}
		for i := range p.data {
			p.data[i] = byte(f.r.Uint32())
		}
		written, err := f.write(p)
		if p.data = p.data[:written]; written > 0 {
			f.told = append(f.told, p)
		}
		if errors.Is(err, syscall.ENOSPC) {
			most /= 2
		} else if err != nil {
			f.t.Error(err)
			return
		}
	}
}

func (f *filler) write(p piece) (int, error) {
	file := f.open[p.name]
	if file == nil {
		var err error
		if file, err = os.OpenFile(filepath.Join(f.dir, p.name), os.O_CREATE|os.O_RDWR, 0o644); err != nil {
			return 0, err
		}
		f.open[p.name] = file
	}
	return file.WriteAt(p.data, p.at)
}

// sync makes durable what was written, for which there is room.
func (f *filler) sync() {
	for _, file := range f.open {
		if err := errors.Join(file.Sync(), file.Close()); err != nil {
			f.t.Error(err)
		}
	}
}

// check compares what the files in dir hold with what was told, and returns how much that is.
func (f *filler) check(dir string) (total int) {
	f.t.Helper()
	for _, p := range f.told {
		content, err := os.ReadFile(filepath.Join(dir, p.name))
		must(f.t, err)
		end := p.at + int64(len(p.data))
		if int64(len(content)) < end || !bytes.Equal(content[p.at:end], p.data) {
			f.t.Errorf("%d bytes at %d of %s were told to be written, and are not there", len(p.data), p.at, p.name)
		}
		total += len(p.data)
	}
	return total
}
