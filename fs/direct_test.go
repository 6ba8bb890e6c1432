package fs

import (
	"context"
	"math/rand"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/pool/filemap"
	"dfs/tests/support/fstest"
	"dfs/tests/support/tier"
	"dfs/wal"
)

// withStream is withPool for a mount that knows of the pool, whose Puts take 20 ms.
func withStream(t *testing.T, test func(*testing.T, *pooledFile)) {
	withPool(t, 4096, 4096, func(t *testing.T, f *pooledFile) {
		synctest.Wait()
		f.delayPuts(20 * time.Millisecond)
		test(t, f)
	})
}

func (f *pooledFile) delayPuts(d time.Duration) {
	f.pool.OnPut(func(ctx context.Context) error { return retry.Sleep(ctx, d) })
}

// stream writes the bytes [off, end) in order.
func (f *pooledFile) stream(off, end, step int) {
	for ; off < end; off += step {
		f.must(f.put(off, min(step, end-off)))
	}
}

// logged returns the bytes that a load and a flush send through the log.
func (f *pooledFile) logged(load func()) uint64 {
	before := f.log.Stats().RecordBytes
	load()
	f.must(f.SyncAll(ctx))
	return f.log.Stats().RecordBytes - before
}

func TestPoolStreamsSkipTheLog(t *testing.T) {
	const size = 6<<20 + 1234
	// A piece that is overwritten during its Put goes to the log. A file larger than the queue's limit avoids that.
	const beyondLimit = size + 24<<20
	for name, load := range map[string]func(*pooledFile){
		"large writes": func(f *pooledFile) { f.stream(0, size, 1<<20) },
		"odd writes":   func(f *pooledFile) { f.stream(0, size, 10_000) },
		"overwrite":    func(f *pooledFile) { f.stream(0, beyondLimit, 1<<20); f.stream(0, beyondLimit, 1<<20) },
		"allocated": func(f *pooledFile) {
			f.must(f.Allocate(ctx, nil, f.h, 0, size, 0))
			f.stream(0, size, 128<<10)
		},
		"photos": func(f *pooledFile) {
			for i := range 4 {
				f.must(f.Release(ctx, f.h))
				f.ino, f.h = f.create(RootIno, strconv.Itoa(i))
				f.stream(0, 3_000_000, 128<<10)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStream(t, func(t *testing.T, f *pooledFile) {
				if n := f.logged(func() { load(f) }); n > size/40 {
					t.Errorf("%d bytes went through the log", n)
				}
				f.elsewhere().verify()
			})
		})
	}
}

func TestPoolSmallSyncedWritesDoNotWait(t *testing.T) {
	withStream(t, func(t *testing.T, f *pooledFile) {
		start := time.Now()
		for i := range 30 {
			f.must(f.put(len(f.data), blockSize<<(i%6)))
			f.must(f.Fsync(ctx, f.h, false))
		}
		if took := time.Since(start); took > 0 {
			t.Errorf("they waited for %v", took)
		}
		f.elsewhere().verify()
	})
}

func TestPoolStreamSurvivesFaults(t *testing.T) {
	for name, fault := range map[string]func(*pooledFile){
		"down":    func(f *pooledFile) { f.pool.SetDown(true) },
		"slow":    func(f *pooledFile) { f.delayPuts(4 * time.Second) },
		"hanging": func(f *pooledFile) { f.delayPuts(time.Hour) },
		"failing": func(f *pooledFile) { f.pool.OnPut(func(context.Context) error { return errors.Of(errors.KindIO) }) },
		"recall":  func(f *pooledFile) { f.must(f.EndGrants()) },
	} {
		t.Run(name, func(t *testing.T) {
			withStream(t, func(t *testing.T, f *pooledFile) {
				f.stream(0, 2<<20, 1<<20)
				fault(f)
				start := time.Now()
				f.stream(2<<20, 9<<20, 1<<20)
				if f.must(f.Fsync(ctx, f.h, false)); time.Since(start) > 2*time.Second {
					t.Errorf("the writer waited for %v", time.Since(start))
				}
				f.elsewhere().verify()
				f.pool.SetDown(false)
				f.delayPuts(0)
				time.Sleep(30 * time.Second)
				f.wantPooled(9 << 8)
				if n := f.logged(func() { f.stream(9<<20, 11<<20, 1<<20) }); n > 10_000 {
					t.Errorf("after the fault %d bytes went through the log", n)
				}
			})
		})
	}
}

func TestPoolRevokeOfAStream(t *testing.T) {
	for delay, wait := range map[time.Duration]time.Duration{time.Second: time.Second, 5 * time.Second: 2 * time.Second} {
		withStream(t, func(t *testing.T, f *pooledFile) {
			other := f.w.mount(Options{})
			f.delayPuts(delay)
			f.stream(0, 2<<20, 1<<20)
			if f.verify(); f.DirectWrites().HeldBytes < 2<<20 {
				t.Errorf("only %d bytes count as dirty", f.DirectWrites().HeldBytes)
			}
			start := time.Now()
			if f.on(other).verify(); time.Since(start) > wait || (f.DirectWrites().Logged > 0) != (delay > wait) {
				t.Errorf("with Puts of %v the reader waited for %v: %+v", delay, time.Since(start), f.DirectWrites())
			}
		})
	}
}

func TestPoolStreamsShareABoundedQueue(t *testing.T) {
	withStream(t, func(t *testing.T, f *pooledFile) {
		f.delayPuts(700 * time.Millisecond) // a batch at the end of a grant takes two Puts, which must not be a stall
		var writers sync.WaitGroup
		for i := range 24 {
			_, h := f.create(RootIno, strconv.Itoa(i))
			writers.Go(func() {
				_, err := f.Write(ctx, h, make([]byte, 1<<20), 0, WriteOptions{})
				if held := f.DirectWrites().HeldBytes; err != nil || held > 10<<20 {
					t.Errorf("%d bytes are held: %v", held, err)
				}
			})
		}
		if n := f.logged(writers.Wait); n > 100_000 {
			t.Errorf("%d bytes went through the log", n)
		}
		f.wantPooled(24 << 20 / blockSize)
	})
}

// streamModel changes the pieces on both sides of a map page's end, and remembers each state of them.
type streamModel struct {
	*mount
	r       *rand.Rand
	h       Handle
	ino     Ino
	at      int
	data    []byte // from streamBase on
	history []uint32
}

const streamBase, streamBytes = (filemap.PerPage - 2) * pieceBytes, 5 * pieceBytes

func (s *streamModel) grow(end int) {
	s.data = append(s.data, make([]byte, max(0, end-len(s.data)))...)
}

// step makes one atomic change.
func (s *streamModel) step() {
	off := s.r.Intn(streamBytes)
	switch end := off + 1 + s.r.Intn(streamBytes-off); s.r.Intn(24) {
	case 0, 1:
		s.at = off >> s.r.Intn(20)
		_, err := s.SetAttr(ctx, root, s.ino, s.h, SetAttr{Size: new(uint64(streamBase + s.at))})
		s.must(err)
		s.grow(s.at)
		s.data = s.data[:s.at]
	case 2:
		s.must(s.Allocate(ctx, nil, s.h, uint64(streamBase+off), uint64(end-off), fallocPunchHole|fallocKeepSize))
		clear(s.data[min(off, len(s.data)):min(end, len(s.data))])
	case 3:
		s.must(s.Allocate(ctx, nil, s.h, uint64(streamBase+off), uint64(end-off), fallocKeepSize))
	case 4:
		s.at = off
	case 5:
		_, err := s.SetAttr(ctx, root, s.ino, s.h, SetAttr{Mode: new(uint32(off & 0o777))})
		s.must(err)
	case 6, 7, 8:
		time.Sleep(time.Duration(s.r.Intn(120)) * time.Millisecond)
	default:
		size := []int{1 + s.r.Intn(pieceBytes), pieceBytes / 2, pieceBytes}[s.r.Intn(3)]
		end := s.at + min(size, pieceBytes-s.at%pieceBytes)
		s.grow(end)
		s.r.Read(s.data[s.at:end])
		s.write(s.h, string(s.data[s.at:end]), uint64(streamBase+s.at))
		s.at = end % streamBytes
	}
	s.history = append(s.history, crc.Checksum(s.data))
}

// checkCrash skips the history up to the state that a disk holds.
func (s *streamModel) checkCrash(disk *fstest.Disk) {
	w := &world{t: s.t, disk: disk, locks: fstest.NewLocks()}
	w.fsck()
	m := w.mount(Options{})
	defer m.close()
	h, _, err := m.Open(ctx, root, s.ino, syscall.O_RDONLY)
	m.must(err)
	for sum := crc.Checksum([]byte(m.read(h, streamBytes, streamBase))); s.history[0] != sum; {
		if s.history = s.history[1:]; len(s.history) == 0 {
			s.t.Fatal("after a crash the file has contents that it never had, or older ones than before")
		}
	}
}

// Each operation is a record, and Puts end in any order.
func TestPoolEveryPrefixOfAStream(t *testing.T) {
	tier.Slow(t)
	eachSeed(t, 6, func(t *testing.T, seed int64) {
		synctest.Test(t, func(t *testing.T) {
			w, crashes := newWorld(t, 1<<20), []*fstest.Disk(nil)
			w.walTarget, w.onDurable = 1, func(wal.Gen) { crashes = append(crashes, w.disk.Clone()) }
			var puts atomic.Int64
			w.disk.Pool().OnPut(func(ctx context.Context) error {
				return retry.Sleep(ctx, time.Duration((puts.Add(1)*37+seed)%60)*time.Millisecond)
			})
			s := &streamModel{mount: w.mount(Options{}), r: rand.New(rand.NewSource(seed)), history: []uint32{0}}
			s.ino, s.h = s.create(RootIno, "f")
			synctest.Wait()
			crashes = nil
			for range 80 {
				s.step()
			}
			s.close()
			for _, disk := range crashes {
				s.checkCrash(disk)
			}
			s.history = s.history[len(s.history)-1:]
			s.checkCrash(w.disk.Clone())
		})
	})
}

func TestPoolLongStreamLeavesTheCacheToTheKernel(t *testing.T) {
	for _, kernel := range []Invalidator{nil, &hook{f: func() {}}} {
		withStream(t, func(t *testing.T, f *pooledFile) {
			f = f.on(f.w.mount(Options{ReserveBatch: 64, Invalidator: kernel}))
			synctest.Wait()
			f.stream(0, streamCachedBytes+2<<20, 1<<20)
			cached := func(off uint64) bool { return f.cur.Load().cache.Has(layout.DataAddr(uint64(f.ino), off/blockSize)) }
			if cached(1<<20) != (kernel == nil) || !cached(3<<20) {
				t.Errorf("with the kernel %v, the cache has the old block: %v, the newer: %v",
					kernel, cached(1<<20), cached(3<<20))
			}
			f.verify()
		})
	}
}
