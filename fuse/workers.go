package fuse

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// soloAfter is the number of consecutive quick requests after which one worker serves the connection alone.
	soloAfter = 16
	// stallTick is the interval of the stall check. A solo worker that blocks unannounced delays other requests by at
	// most two ticks.
	stallTick = 5 * time.Millisecond
	// quickPayloadMax is the most data, in bytes, that a quick request or its reply carries.
	quickPayloadMax = 32 << 10
	// fromMemoryMax is the longest that a READ or an FSYNC takes without a node. A slower one has waited for a node.
	fromMemoryMax = 50 * time.Microsecond
	// soloProcessorsMax is the number of processors up to which one worker also serves concurrent callers best. The
	// callers need the other processor.
	soloProcessorsMax = 2
)

// workerPool decides how many workers read /dev/fuse. A worker serves the request that it has read.
//
// In shared mode, the last worker to leave read(2) starts another one first. The kernel then wakes the readers in turn,
// so each request runs on a cold thread that must first get a processor from the Go scheduler. That costs more than a
// request that is served from memory.
//
// After soloAfter quick requests the pool is therefore in solo mode: the spare workers end, and nobody reads while the
// remaining worker serves a request. A request that waits still never blocks the connection:
//
//   - A handler calls share before it waits for its context, and before a notification that waits for other requests.
//   - A READ or an FSYNC may wait a few milliseconds for a node without that. beforeReply calls share if another
//     request has arrived meanwhile. Other requests that end with a commit call share first.
//   - The stall check calls share if a handler blocks on anything else.
type workerPool struct {
	work       func() // the loop of one worker
	processors int32
	workers    sync.WaitGroup

	readers atomic.Int32  // workers that are in read(2), or about to be
	quick   atomic.Int32  // requests since the last call of share, up to about soloAfter
	taken   atomic.Uint64 // requests read so far
	caller  atomic.Uint32 // the thread that sent the last request

	mu       sync.Mutex
	ended    bool
	check    *time.Timer
	checking atomic.Bool // check is set
	checked  uint64      // taken, at the last check
}

// run returns when the connection has ended and every worker has returned.
func (p *workerPool) run() {
	p.workers.Add(1) // until end
	p.ensureReader()
	p.workers.Wait()
}

func (p *workerPool) solo() bool { return p.quick.Load() >= soloAfter }

// share leaves solo mode, and starts a worker if none is reading. Any goroutine may call it at any time.
func (p *workerPool) share() {
	p.quick.Store(0)
	p.ensureReader()
}

// ensureReader starts a worker if none is reading. The new worker already counts as a reader.
func (p *workerPool) ensureReader() {
	if p.readers.Load() > 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended && p.readers.CompareAndSwap(0, 1) {
		p.workers.Go(p.work)
	}
}

// enterRead counts the caller as a reader, unless there are enough readers.
func (p *workerPool) enterRead() bool {
	limit := min(max(p.processors, 2), 16) + 1
	if p.solo() {
		limit = 1
	}
	for n := p.readers.Load(); n < limit; n = p.readers.Load() {
		if p.readers.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// leaveRead records that a reader has taken a request.
func (p *workerPool) leaveRead(request []byte) {
	p.taken.Add(1)
	p.readers.Add(-1)
	// The kernel sends FORGET without waiting, so a worker for each one would let their number grow without bound.
	op := headerOf(request).Opcode
	forget := op == opcodeForget || op == opcodeBatchForget
	switch {
	case !forget && p.gainsFromSharing(request):
		p.share()
	case !forget && !p.solo():
		p.quick.Add(1)
		p.ensureReader()
	case !p.checking.Load():
		p.startChecks()
	}
}

// gainsFromSharing reports whether a request is large, or whether several threads are sending requests.
func (p *workerPool) gainsFromSharing(request []byte) bool {
	if max(len(request)-headerRoom, replyPayload(request)) > quickPayloadMax {
		return true
	}
	pid := headerOf(request).Pid // 0 in a RELEASE
	return p.processors > soloProcessorsMax && pid != 0 && p.caller.Swap(pid) != pid
}

// beforeReply calls share if a READ or an FSYNC has waited for a node, and any other request has arrived meanwhile.
// Otherwise concurrent cold reads and commits would be served one after another. taken is the value of p.taken at the
// start of the request.
func (p *workerPool) beforeReply(request []byte, taken uint64, took time.Duration, hasRequest func() bool) {
	op := headerOf(request).Opcode
	mayWait := op == opcodeRead || op == opcodeFsync || op == opcodeFsyncDir
	if !mayWait || took <= fromMemoryMax {
		return
	}
	if wasOverlapped := p.taken.Load() != taken; wasOverlapped || p.solo() && hasRequest() {
		p.share()
	}
}

func (p *workerPool) startChecks() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checking.Swap(true) {
		return
	}
	p.checked = p.taken.Load()
	if p.check == nil {
		p.check = time.AfterFunc(stallTick, p.checkStall)
	} else {
		p.check.Reset(stallTick)
	}
}

// checkStall repeats while requests arrive. If none was read for a tick, the connection is idle or the workers are stalled.
func (p *workerPool) checkStall() {
	p.mu.Lock()
	if taken := p.taken.Load(); taken != p.checked {
		p.checked = taken
		p.check.Reset(stallTick)
		p.mu.Unlock()
		return
	}
	p.checking.Store(false) // before readers is loaded: a worker that leaves read(2) later restarts the checks
	p.mu.Unlock()
	if p.readers.Load() == 0 {
		p.share()
	}
}

// end starts no more workers. A reader calls it when the connection has ended.
func (p *workerPool) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		p.ended = true
		p.workers.Done()
	}
}
