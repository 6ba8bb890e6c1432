package share

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/client/fileconn"
)

const commitTime = 20 * time.Millisecond

// slowFile takes a random time for each write, so that parallel writes overtake each other. As a node does, it makes an
// ordered write wait until the file reaches its offset.
type slowFile struct {
	mu             sync.Mutex
	data           []byte
	writes, failAt int
	refuses        bool // it does not order writes
	sizeErr        error
}

func (f *slowFile) writer(buffers *Buffers) *Writer {
	return buffers.NewWriter(f)
}

func (f *slowFile) WriteAt(p []byte, off int64) (int, error) {
	time.Sleep(time.Duration(rand.New(rand.NewPCG(1, uint64(off))).Int64N(int64(commitTime / 4))))
	defer time.Sleep(commitTime)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writes++; f.writes == f.failAt {
		return 0, syscall.EDQUOT
	}
	f.data = overlay(f.data, p, off)
	return len(p), nil
}

func (f *slowFile) WriteInOrder(p []byte, off int64) (int, error) {
	for start := time.Now(); !f.refuses && time.Since(start) < 10*commitTime; time.Sleep(commitTime / 20) {
		if size, _ := f.Size(); size >= off {
			return f.WriteAt(p, off)
		}
	}
	return 0, nil
}

func (f *slowFile) Size() (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int64(len(f.data)), f.sizeErr
}

func overlay(file, p []byte, off int64) []byte {
	file = append(file, make([]byte, max(0, int(off)+len(p)-len(file)))...)
	copy(file[off:], p)
	return file
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

// upload writes as an SFTP client does, and goes on after a failure.
func upload(w *Writer, data []byte, off int64) error {
	for part := range slices.Chunk(data, 250_000) {
		_, _ = w.WriteAt(part, off) // Flush repeats the error
		off += int64(len(part))
	}
	return w.Flush()
}

func takeAll(b *Buffers) (taken [][]byte) {
	for buffer := b.chunks.Take(); buffer != nil; buffer = b.chunks.Take() {
		taken = append(taken, buffer)
	}
	return taken
}

func TestTransfersMatchAFile(t *testing.T) {
	for _, free := range []int{0, 1, fileconn.BuffersMax} {
		synctest.Test(t, func(t *testing.T) {
			buffers, file, random := NewBuffers(), &slowFile{}, rand.New(rand.NewPCG(1, 1))
			for range fileconn.BuffersMax - free {
				buffers.chunks.Take()
			}
			want := make([]byte, 8*pieceBytes)
			visit := func(do func(part []byte, off int64)) {
				for i, off := 0, 0; i < 100; i++ {
					if off == len(want) || random.IntN(6) == 0 {
						off = random.IntN(len(want))
					}
					end := min(len(want), off+random.IntN(pieceBytes))
					do(want[off:end], int64(off))
					off = end
				}
			}
			w := file.writer(buffers)
			visit(func(part []byte, off int64) {
				copy(part, bytes.Repeat([]byte{byte(off), 1, 2}, len(part)/3))
				_, _ = w.WriteAt(part, off)
			})
			if err := w.Flush(); err != nil {
				t.Fatal(err)
			}
			r := buffers.NewReader(bytes.NewReader(overlay(file.data, nil, int64(len(want)))), int64(len(want)))
			visit(func(part []byte, off int64) {
				got := make([]byte, len(part))
				if _, err := r.ReadAt(got, off); err != nil || !bytes.Equal(got, part) {
					t.Fatalf("with %d buffers, the read at %d is wrong: %v", free, off, err)
				}
			})
			if r.Discard(); len(takeAll(buffers)) != free {
				t.Error("a buffer was not released")
			}
		})
	}
}

func TestWriterGathersAndStopsAtAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &slowFile{failAt: 2}
		w := file.writer(NewBuffers())
		for i := range 100 {
			_, _ = w.WriteAt([]byte{1}, int64(i))
		}
		time.Sleep(2 * gatherWait)
		if synctest.Wait(); file.writes != 1 || file.data[99] != 1 {
			t.Errorf("an idle writer has sent %d requests", file.writes)
		}
		_, _ = w.WriteAt(make([]byte, 5*pieceBytes), 100)
		if err := w.Flush(); !errors.Is(err, syscall.EDQUOT) || file.writes != 2 {
			t.Errorf("%v after %d requests", err, file.writes)
		}
	})
}

func TestWriterOverlapsWritesAndLeavesAPrefix(t *testing.T) {
	const pieces = 8
	data := randomBytes(pieces * pieceBytes)
	for name, c := range map[string]struct {
		size, off        int
		refuses, overlap bool
		sizeErr          error
	}{
		"a new file":                  {overlap: true},
		"a resumed upload":            {size: 12345, off: 12345, overlap: true},
		"after a hole":                {off: 12345, overlap: true},
		"over a shorter file":         {size: 2 * pieceBytes, overlap: true},
		"over a longer file":          {size: pieces*pieceBytes + 1},
		"over a file of unknown size": {size: pieces * pieceBytes, sizeErr: syscall.ESTALE},
		"an older node":               {refuses: true},
	} {
		for _, failAt := range []int{0, 1, 2, 5, pieces} {
			synctest.Test(t, func(t *testing.T) {
				old := bytes.Repeat([]byte{'o'}, c.size)
				file := &slowFile{data: slices.Clone(old), failAt: failAt, refuses: c.refuses, sizeErr: c.sizeErr}
				buffers, start := NewBuffers(), time.Now()
				err := upload(file.writer(buffers), data, int64(c.off))
				want, wantErr := old, error(syscall.EDQUOT)
				switch {
				case failAt == 0:
					want, wantErr = overlay(old, data, int64(c.off)), nil
					if overlap := time.Since(start) < pieces*commitTime; overlap != c.overlap {
						t.Errorf("%s: %d pieces took %v", name, pieces, time.Since(start))
					}
				case failAt > 1:
					want = overlay(old, data[:(failAt-1)*pieceBytes], int64(c.off))
				}
				if !errors.Is(err, wantErr) || !bytes.Equal(file.data, want) {
					t.Errorf("%s: write %d fails: %v, and a wrong file of %d bytes", name, failAt, err, len(file.data))
				}
				if free := len(takeAll(buffers)); free != fileconn.BuffersMax {
					t.Errorf("%s: write %d fails: %d buffers are free", name, failAt, free)
				}
			})
		}
	}
}

// discardingFile is an empty file whose writes wait until the test lets them through.
type discardingFile struct{ commits chan struct{} }

func (f discardingFile) WriteAt(p []byte, _ int64) (int, error) {
	<-f.commits
	return len(p), nil
}

func (f discardingFile) WriteInOrder(p []byte, off int64) (int, error) { return f.WriteAt(p, off) }

func (discardingFile) Size() (int64, error) { return 0, nil }

func TestFastWritersLeaveBuffersToOthers(t *testing.T) {
	data := make([]byte, 30*pieceBytes)
	for writers, wantFree := range map[int]int{1: 11, 2: 8, 50: 0} {
		synctest.Test(t, func(t *testing.T) {
			buffers, file := NewBuffers(), discardingFile{make(chan struct{})}
			var uploads sync.WaitGroup
			for range writers {
				uploads.Go(func() { _ = upload(buffers.NewWriter(file), data, 0) })
			}
			for range 12 * writers { // the queues grow with each commit
				synctest.Wait()
				file.commits <- struct{}{}
			}
			synctest.Wait()
			if free := len(takeAll(buffers)); free != wantFree {
				t.Errorf("%d writers leave %d buffers, want %d", writers, free, wantFree)
			}
			close(file.commits)
			uploads.Wait()
		})
	}
}
