package fs

import (
	"context"
	"math/rand"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/retry"
	"dfs/pool/slot"
	"dfs/tests/support/fstest"
)

// another creates a second file, on the given mount.
func (f *pooledFile) another(m *mount, name string) *pooledFile {
	other := &pooledFile{mount: m, w: f.w, pool: f.pool}
	other.ino, other.h = m.create(RootIno, name)
	return other
}

// available is df without a sync.
func (m *mount) available() uint64 {
	st, err := m.StatFS(ctx)
	m.must(err)
	return st.Avail
}

// collectEverySecond runs a collector until the result is called.
func (f *pooledFile) collectEverySecond() (stop func()) {
	running, stop := context.WithCancel(ctx)
	go func() {
		for retry.Sleep(running, time.Second) == nil {
			f.pool.Collect()
		}
	}()
	return stop
}

// putScattered writes each part of the first size bytes once.
func (f *pooledFile) putScattered(size, part int) {
	f.t.Helper()
	for _, i := range rand.New(rand.NewSource(1)).Perm((size + part - 1) / part) {
		f.must(f.put(i*part, min(part, size-i*part)))
	}
}

func TestAdmissionLetsLargeFilesPassANearlyFullStore(t *testing.T) {
	withPool(t, 8, 8, func(t *testing.T, f *pooledFile) {
		f.fillStore(100)
		promised := f.df().Avail
		defer f.collectEverySecond()()
		f.fill()
		if written := uint64(len(f.data)) / blockSize; promised != 8<<8 || written+slot.PieceBlocks < promised {
			t.Errorf("wrote %d blocks where %d were available", written, promised)
		}
	})
}

func TestAdmissionShowsNoRoomBehindAFullStore(t *testing.T) {
	withPool(t, 2, 40, func(t *testing.T, f *pooledFile) {
		f.fillStore(4)
		want(t, "write", f.put(0, pieceBytes), syscall.ENOSPC)
		if left := f.available(); left != 0 {
			t.Errorf("df shows %d blocks", left)
		}
	})
}

func TestAdmissionLetsManyWritersPass(t *testing.T) {
	withPool(t, 8, 64, func(t *testing.T, f *pooledFile) {
		var files []*pooledFile
		for i := range 8 {
			files = append(files, f.another(f.mount, "w"+strconv.Itoa(i)))
		}
		f.fillStore(150)
		f.pool.OnPut(func(ctx context.Context) error { return retry.Sleep(ctx, 10*time.Millisecond) })
		var writers sync.WaitGroup
		for _, file := range files {
			writers.Go(func() {
				for i := range 2 {
					if err := file.put(i*4*pieceBytes, 4*pieceBytes); err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()
		for _, file := range files {
			file.verify()
		}
	})
}

func TestAdmissionWaitsForSlowWorkOnly(t *testing.T) {
	withPool(t, 2, 2, func(t *testing.T, f *pooledFile) {
		f.pool.OnPut(func(ctx context.Context) error { return retry.Sleep(ctx, 25*time.Second) })
		for i := range 14 {
			f.must(f.put(i*pieceBytes, pieceBytes))
		}
		f.pool.OnPut(nil)
		time.Sleep(time.Minute)
		start := time.Now()
		f.fill()
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("ENOSPC came after %v", took)
		}
		f.resize(0)
		time.AfterFunc(45*time.Second, f.pool.Collect)
		for i := range 14 {
			f.must(f.put(i*pieceBytes, pieceBytes))
		}
	})
}

func TestAdmissionAllocatesAllThatDFShows(t *testing.T) {
	withPool(t, 4, 8, func(t *testing.T, f *pooledFile) {
		size := f.df().Avail * blockSize
		want(t, "one block more", f.Allocate(ctx, nil, f.h, 0, size+blockSize, 0), syscall.ENOSPC)
		f.must(f.Allocate(ctx, nil, f.h, 0, size, 0))
		other := f.another(f.w.mount(Options{ReserveBatch: 64}), "other")
		synctest.Wait() // it learns of the pool
		want(t, "another write", other.put(0, pieceBytes), syscall.ENOSPC)
		want(t, "another allocation", other.Allocate(ctx, nil, other.h, 0, pieceBytes, 0), syscall.ENOSPC)
		defer f.collectEverySecond()()
		f.putScattered(int(size), 64<<10)
		f.elsewhere().verify()
	})
}

func TestAdmissionKeepsAllocatedRoom(t *testing.T) {
	for _, part := range []int{pieceBytes, 16 << 10, 50_000} {
		withPool(t, 2, 12, func(t *testing.T, f *pooledFile) {
			const size = 6 << 20
			defer f.collectEverySecond()()
			f.must(f.Allocate(ctx, nil, f.h, 0, size, fallocKeepSize))
			f.another(f.w.mount(Options{ReserveBatch: 1}), "other").fill()
			f.settle()
			for i, err := 0, error(nil); err == nil; i++ {
				_, err = f.Mkdir(ctx, root, RootIno, strconv.Itoa(i), 0o755)
			}
			f.putScattered(size, part)
			f.verify()
		})
	}
}

// slowReserves makes each step of an allocation take time.
type slowReserves struct{ *fstest.Store }

func (s slowReserves) Reserve(ctx context.Context, n uint64) error {
	time.Sleep(10 * time.Millisecond)
	return s.Store.Reserve(ctx, n)
}

func TestAdmissionPromisesRoomOnce(t *testing.T) {
	withPool(t, 4, 1024, func(t *testing.T, f *pooledFile) {
		var files []*pooledFile
		for _, name := range []string{"a", "b"} {
			file := f.another(f.w.mount(Options{ReserveBatch: 1}), name)
			synctest.Wait()
			file.decorate(slowReserves{file.store}, file.clerk)
			files = append(files, file)
		}
		var errs [2]error
		var both sync.WaitGroup
		for i, file := range files {
			both.Go(func() { errs[i] = file.Allocate(ctx, nil, file.h, 0, 900<<20, 0) })
		}
		both.Wait()
		if errs[0] == nil && errs[1] == nil {
			t.Error("two mounts have allocated 900 of 1024 MiB each")
		}
	})
}

func TestStatFSCountsOwnChanges(t *testing.T) {
	const blocks = 256
	kernel := &Caller{Kernel: true}
	for name, remove := range map[string]func(f *pooledFile){
		"unlink":   (*pooledFile).remove,
		"truncate": func(f *pooledFile) { f.resize(0) },
		"last close": func(f *pooledFile) {
			before, start := f.available(), time.Now()
			f.must(f.Unlink(ctx, kernel, RootIno, "f"))
			if f.available() > before || time.Since(start) > 0 {
				f.t.Error("statfs counts an open file as free, or waits for it")
			}
			f.must(f.Release(ctx, f.h))
			f.Forgotten(f.ino)
		},
		"rename with a late FORGET": func(f *pooledFile) {
			f.must(f.Release(ctx, f.h))
			f.create(RootIno, "new")
			f.must(f.Rename(ctx, kernel, RootIno, "new", RootIno, "f", 0))
			time.AfterFunc(100*time.Millisecond, func() { f.Forgotten(f.ino) })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &pooledFile{w: newWorld(t, 4096)}
			f = f.another(f.w.mount(Options{}), "f")
			empty := f.df().Avail
			f.must(f.put(0, blocks*blockSize))
			synctest.Wait()
			log := f.cur.Load().queue
			durable := log.Durable()
			if used := empty - f.available(); used != blocks || log.Durable() != durable {
				t.Errorf("%s: statfs shows %d blocks of a write, or has flushed it", name, used)
			}
			f.must(f.SyncAll(ctx))
			remove(f)
			if now := f.available(); now+4 < empty {
				t.Errorf("%s: %d of %d blocks are available", name, now, empty)
			}
		})
	}
}

func TestStatFSWaitsOnceForAStuckRemoval(t *testing.T) {
	withMoved(t, func(t *testing.T, f *pooledFile) {
		stuck := make(chan struct{})
		defer close(stuck)
		f.cur.Load().reaper.background(func(context.Context) { <-stuck })
		f.remove()
		start := time.Now()
		f.available()
		f.available()
		if took := time.Since(start); took != 5*time.Second {
			t.Errorf("two calls took %v", took)
		}
	})
}

func TestWriteThatWaitsMidwayIsNotTorn(t *testing.T) {
	withPool(t, 8, 64, func(t *testing.T, f *pooledFile) {
		f.fillStore(150)
		f.pool.OnPut(func(ctx context.Context) error { return retry.Sleep(ctx, time.Second) })
		result := make(chan error, 1)
		go func() { result <- f.put(0, 4*pieceBytes) }()
		for f.read(f.h, 1, 0) == "" {
			time.Sleep(time.Millisecond)
		}
		if len(result) > 0 {
			t.Fatalf("the write did not wait: %v", <-result)
		}
		_, err := f.SetAttr(ctx, root, f.ino, f.h, SetAttr{Size: new(uint64)})
		f.must(err)
		if err := <-result; err == nil {
			f.verify()
		} else if Written(err) == 0 || f.read(f.h, 1, 0) != "" {
			t.Errorf("the write did not end before the truncation: %v", err)
		}
	})
}

func TestStatFSOutlastsARemovalWithAShortQuorumWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &pooledFile{w: newWorld(t, 4096)}
		f = f.another(f.w.mount(Options{QuorumWait: 3 * time.Second}), "f")
		stuck := make(chan struct{})
		defer close(stuck)
		f.cur.Load().reaper.background(func(context.Context) { <-stuck })
		f.remove()
		start := time.Now()
		f.available()
		if took := time.Since(start); took >= 3*time.Second {
			t.Errorf("the wait of %v left no time to ask the leader", took)
		}
	})
}
