package serve

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// slowFile takes a random time for each write, so that parallel writes overtake each other.
type slowFile struct {
	mu             sync.Mutex
	data           [8 * pieceBytes]byte
	writes, failAt int
}

func (f *slowFile) WriteAt(p []byte, off int64) (int, error) {
	time.Sleep(rand.N(time.Millisecond))
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writes++; f.writes == f.failAt {
		return 0, syscall.EDQUOT
	}
	return copy(f.data[off:], p), nil
}

func TestTransfersMatchAFile(t *testing.T) {
	for _, free := range []int64{0, 1, piecesMax} {
		synctest.Test(t, func(t *testing.T) {
			buffers, file, random := NewBuffers(), &slowFile{}, rand.New(rand.NewPCG(1, 1))
			buffers.free.TryAcquire(piecesMax - free)
			want := make([]byte, len(file.data))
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
			w := buffers.NewWriter(file, Parallel)
			visit(func(part []byte, off int64) {
				copy(part, bytes.Repeat([]byte{byte(off), 1, 2}, len(part)/3))
				_, _ = w.WriteAt(part, off)
			})
			if err := w.Flush(); err != nil {
				t.Fatal(err)
			}
			r := buffers.NewReader(bytes.NewReader(file.data[:]), int64(len(want)))
			visit(func(part []byte, off int64) {
				got := make([]byte, len(part))
				if _, err := r.ReadAt(got, off); err != nil || !bytes.Equal(got, part) {
					t.Fatalf("with %d buffers, the read at %d is wrong: %v", free, off, err)
				}
			})
			if r.Discard(); !buffers.free.TryAcquire(free) {
				t.Error("a buffer was not released")
			}
		})
	}
}

func TestWriterGathersAndStopsAtAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &slowFile{failAt: 2}
		w := NewBuffers().NewWriter(file, 1)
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
