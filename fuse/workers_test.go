package fuse

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// poolRig runs a workerPool on a channel in place of /dev/fuse.
type poolRig struct {
	workerPool
	queue chan poolJob
	alive atomic.Int32
}

type poolJob struct {
	request []byte
	handler func()
}

func withPool(t *testing.T, processors int32, test func(r *poolRig)) {
	synctest.Test(t, func(*testing.T) {
		r := &poolRig{queue: make(chan poolJob)}
		r.processors, r.work = processors, r.serve
		go r.run()
		defer close(r.queue)
		test(r)
	})
}

func (r *poolRig) serve() {
	r.alive.Add(1)
	defer r.alive.Add(-1)
	for reading := true; reading; reading = r.enterRead() {
		job, ok := <-r.queue
		if !ok {
			r.end()
			return
		}
		r.leaveRead(job.request)
		job.handler()
	}
}

// send returns when a worker has taken a READ of that size, and its handler has returned or is blocked.
func (r *poolRig) send(pid, size uint32, handler func()) {
	in := gofuse.ReadIn{Size: size}
	in.Opcode, in.Pid = opcodeRead, pid
	r.queue <- poolJob{slices.Clone(bytesOf(&in)), handler}
	synctest.Wait()
}

// sendMany sends requests from that many threads in turn, and returns the number of workers afterwards.
func (r *poolRig) sendMany(threads, size uint32) int32 {
	for i := range uint32(2 * soloAfter) {
		r.send(1+i%threads, size, func() {})
	}
	return r.alive.Load()
}

func TestWorkersFollowTheLoad(t *testing.T) {
	for _, c := range []struct {
		name          string
		processors    int32
		threads, size uint32
		solo          bool
	}{
		{"one thread", 8, 1, 4096, true},
		{"large reads", 2, 1, maxWrite, false},
		{"several threads", 8, 4, 4096, false},
		{"several threads on two processors", 2, 4, 4096, true},
	} {
		withPool(t, c.processors, func(r *poolRig) {
			if workers := r.sendMany(c.threads, c.size); (workers == 1) != c.solo {
				t.Errorf("%s: %d workers", c.name, workers)
			}
		})
	}
}

func TestBlockedSoloWorkerIsReplaced(t *testing.T) {
	for announced, delayMax := range map[bool]time.Duration{true: 0, false: 2 * stallTick} {
		withPool(t, 2, func(r *poolRig) {
			r.sendMany(1, 0)
			release := make(chan struct{})
			defer close(release)
			r.send(1, 0, func() {
				if announced {
					(&request{beforeWait: r.share}).Done()
				}
				<-release
			})
			start := time.Now()
			r.send(2, 0, func() {})
			if delay := time.Since(start); delay > delayMax {
				t.Errorf("announced %v: the next request waited for %v of virtual time", announced, delay)
			}
		})
	}
}

func TestIdlePoolSetsNoTimer(t *testing.T) {
	withPool(t, 2, func(r *poolRig) {
		r.sendMany(1, 0)
		time.Sleep(3 * stallTick)
		if r.checking.Load() || r.alive.Load() != 1 {
			t.Errorf("checking %v, %d workers", r.checking.Load(), r.alive.Load())
		}
	})
}

func TestQueuedRequestEndsARunOfWaits(t *testing.T) {
	for _, c := range []struct {
		opcode       uint32
		took         time.Duration
		queued, solo bool
	}{
		{opcode: opcodeRead, took: 2 * fromMemoryMax, queued: true, solo: false},
		{opcode: opcodeRead, took: 2 * fromMemoryMax, queued: false, solo: true},
		{opcode: opcodeRead, took: fromMemoryMax / 2, queued: true, solo: true},
		{opcode: opcodeFsyncDir, took: 2 * fromMemoryMax, queued: true, solo: false},
		{opcode: opcodeFsyncDir, took: 2 * fromMemoryMax, queued: false, solo: true},
		{opcode: opcodeFsync, took: 2 * fromMemoryMax, queued: true, solo: false},
		{opcode: opcodeGetXattr, took: stallTick, queued: true, solo: true},
	} {
		withPool(t, 2, func(r *poolRig) {
			r.sendMany(1, 4096)
			read := gofuse.ReadIn{Opcode: c.opcode}
			r.send(1, 4096, func() { r.beforeReply(bytesOf(&read), r.taken.Load(), c.took, func() bool { return c.queued }) })
			if workers := r.alive.Load(); (workers == 1) != c.solo {
				t.Errorf("%+v: %d workers", c, workers)
			}
		})
	}
}

// A database server commits for one client at a time, while its other processes read.
func TestRequestsBesideCommitsKeepSeveralWorkers(t *testing.T) {
	withPool(t, 2, func(r *poolRig) {
		fsync := gofuse.InHeader{Opcode: opcodeFsyncDir}
		for range 2 * soloAfter {
			committed := make(chan struct{})
			r.send(1, 0, func() {
				taken := r.taken.Load()
				<-committed
				r.beforeReply(bytesOf(&fsync), taken, 2*fromMemoryMax, func() bool { return false })
			})
			start := time.Now()
			r.send(2, 4096, func() {})
			close(committed)
			if synctest.Wait(); time.Since(start) > 0 {
				t.Fatalf("a read has waited %v for the commit", time.Since(start))
			}
		}
	})
}
