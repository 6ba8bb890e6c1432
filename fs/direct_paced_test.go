package fs

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const frameBytes, frameEvery = 32 << 10, 60 * time.Millisecond

// withIdleFlush is withStream for a mount whose log flushes in a writer's pauses, as a real one does.
func withIdleFlush(t *testing.T, test func(*testing.T, *pooledFile)) {
	withStream(t, func(t *testing.T, f *pooledFile) {
		f.w.idleFlush = 50 * time.Millisecond
		f.mount = f.w.mount(Options{})
		synctest.Wait()
		test(t, f.sibling("clip"))
	})
}

// sibling creates another file on the same mount.
func (f *pooledFile) sibling(name string) *pooledFile {
	other := &pooledFile{w: f.w, pool: f.pool, mount: f.mount}
	other.ino, other.h = f.create(RootIno, name)
	return other
}

// wantDurableIn checks that the file's changes so far become durable by themselves.
func (f *pooledFile) wantDurableIn(limit time.Duration) {
	ss := f.cur.Load()
	n := ss.nodes.get(uint64(f.ino))
	defer ss.nodes.put(n)
	gen, size := n.lastGen.Load(), len(f.data)
	time.AfterFunc(limit, func() {
		if uint64(ss.queue.Durable()) < gen {
			f.t.Errorf("the first %d bytes are not durable after %v", size, limit)
		}
	})
}

// record appends frames, whose sizes repeat. Each must be durable within a second.
func (f *pooledFile) record(frames int, sizes ...int) {
	for i := range frames {
		time.Sleep(frameEvery)
		f.stream(len(f.data), len(f.data)+sizes[i%len(sizes)], frameBytes)
		f.wantDurableIn(time.Second)
	}
}

func TestPoolCamerasSkipTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		cameras int
		sizes   []int
	}{
		"one":        {cameras: 1, sizes: []int{frameBytes}},
		"key frames": {cameras: 1, sizes: []int{120_000, 9000, 11_000, 10_000, 12_000}},
		"four":       {cameras: 4, sizes: []int{frameBytes}},
	} {
		t.Run(name, func(t *testing.T) {
			withIdleFlush(t, func(t *testing.T, f *pooledFile) {
				const frames = 100
				var cameras sync.WaitGroup
				logged := f.logged(func() {
					for i := range c.cameras {
						camera := f.sibling(strconv.Itoa(i))
						cameras.Go(func() {
							camera.record(frames, c.sizes...)
							camera.settle()
							camera.elsewhere().verify()
						})
						time.Sleep(110 * time.Millisecond)
					}
					cameras.Wait()
				})
				if written := c.cameras * frames * frameBytes; int(logged) > written/8 {
					t.Errorf("%d of %d bytes went through the log", logged, written)
				}
			})
		})
	}
}

func TestPoolABusyMountSendsTheLastFramesInTime(t *testing.T) {
	withIdleFlush(t, func(_ *testing.T, f *pooledFile) {
		var busy sync.WaitGroup
		other := f.sibling("other")
		busy.Go(func() {
			for range 300 {
				other.must(other.put(0, 100))
				time.Sleep(10 * time.Millisecond)
			}
		})
		f.record(20, frameBytes)
		busy.Wait()
	})
}

func TestPoolOnlyAnOpenPacedFileIsWaitedFor(t *testing.T) {
	for name, load := range map[string]func(*pooledFile){
		"quick writer": func(f *pooledFile) { f.stream(0, 5*frameBytes, frameBytes) },
		"a copy that once waited": func(f *pooledFile) {
			f.record(2, 4*pieceBytes+pieceBytes/4)
		},
		"closed": func(f *pooledFile) { f.record(20, frameBytes); f.must(f.Release(ctx, f.h)) },
	} {
		t.Run(name, func(t *testing.T) {
			withIdleFlush(t, func(_ *testing.T, f *pooledFile) {
				load(f)
				f.wantDurableIn(150 * time.Millisecond)
			})
		})
	}
}

func TestPoolSlowOrSyncedFramesAreNotDelayed(t *testing.T) {
	for name, frame := range map[string]func(*pooledFile){
		"slow":   func(f *pooledFile) { f.record(4, frameBytes/4) },
		"synced": func(f *pooledFile) { f.record(1, frameBytes); f.must(f.Fsync(ctx, f.h, false)) },
	} {
		t.Run(name, func(t *testing.T) {
			withIdleFlush(t, func(t *testing.T, f *pooledFile) {
				for range pieceBytes / frameBytes {
					frame(f)
				}
				if stats := f.DirectWrites(); stats.Pooled+stats.Logged > 0 {
					t.Errorf("writes were delayed: %+v", stats)
				}
			})
		})
	}
}
