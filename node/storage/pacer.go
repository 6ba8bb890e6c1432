package storage

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/retry"
	"dfs/pool/slot"
)

const (
	paceInterval = 500 * time.Millisecond
	probeEvery   = 15 * time.Second
	pauseMax     = 2 * time.Second // keeps the other end of a pull from timing out

	fractionMin   = 0.15     // of its own speed, which background work always gets
	speedMin      = 8 << 20  // bytes per second; a probe that measures less has probably run out of work
	programWeight = 3        // the bytes that background work gives up for each byte of programs
	requestBytes  = 64 << 10 // the least that a request counts as, for its seek
)

// leaderClock tells the leader's time of day. Until a leader has sent that, it tells this node's.
type leaderClock struct {
	local       func() time.Time
	offsetNanos atomic.Int64
}

// follow takes the time from a reply of the leader.
func (c *leaderClock) follow(unixNanos int64) { c.offsetNanos.Store(unixNanos - c.local().UnixNano()) }

// period numbers the intervals of probeEvery.
func (c *leaderClock) period() int64 {
	return (c.local().UnixNano() + c.offsetNanos.Load()) / int64(probeEvery)
}

// traffic measures what programs ask of the node.
type traffic struct {
	poolBytes          atomic.Uint64
	storeWrites        func() uint64 // may be nil
	pulling, supplying *pacer        // the two directions of the node's link
	clock              leaderClock
}

func newTraffic(storeWrites func() uint64) *traffic {
	t := &traffic{storeWrites: storeWrites, clock: leaderClock{local: time.Now}}
	t.pulling, t.supplying = t.newPacer(), t.newPacer()
	return t
}

func (t *traffic) countProgram(blocks slot.Mask) {
	t.poolBytes.Add(uint64(max(requestBytes, blocks.Count()*slot.BlockSize)))
}

func (t *traffic) programBytes() uint64 {
	if t.storeWrites == nil {
		return t.poolBytes.Load()
	}
	return t.poolBytes.Load() + t.storeWrites()*requestBytes
}

// pacer makes one kind of background work yield to programs. Once in probeEvery the work runs freely for an interval,
// which measures its speed. In the other intervals it gives up programWeight times what programs used in the interval
// before, down to fractionMin. So programs find room to speed up, and work on an idle node never waits.
//
// A pull passes the pacers of two nodes, and a probe of one alone would measure the other's limit. So all nodes probe at
// the same multiples of probeEvery on the leader's clock, whatever their own clocks say.
type pacer struct {
	traffic *traffic

	mu       sync.Mutex
	start    time.Time // of the interval
	bytes    int       // of background work in the interval
	programs uint64    // programBytes at start
	demand   float64   // of programs, in bytes per second; it fades slowly, since a reader moves from node to node
	probed   int64     // the period of the last probe
	speed    float64   // the highest since the probe
	limit    float64   // 0: none
	next     time.Time
}

func (t *traffic) newPacer() *pacer { return &pacer{traffic: t} }

// wait counts bytes of background work, and pauses for them if programs are active. It returns early if ctx ends.
func (p *pacer) wait(ctx context.Context, bytes int) {
	if pause := p.charge(bytes); pause > 0 {
		_ = retry.Sleep(ctx, pause) // the caller's next step checks ctx
	}
}

func (p *pacer) charge(bytes int) time.Duration {
	programs := p.traffic.programBytes()
	p.mu.Lock()
	defer p.mu.Unlock()
	now, period := time.Now(), p.traffic.clock.period()
	if now.Sub(p.start) >= paceInterval || p.probeDue(period) {
		p.nextInterval(now, period, programs)
	}
	if p.bytes += bytes; p.limit == 0 {
		p.next = now
		return 0
	}
	cost := time.Duration(float64(bytes) / p.limit * float64(time.Second))
	pause := min(max(0, p.next.Sub(now)+cost), pauseMax)
	p.next = now.Add(pause)
	return pause
}

// probeDue ignores a step back into the previous period, which a delayed reply of the leader can cause.
func (p *pacer) probeDue(period int64) bool { return period != p.probed && period != p.probed-1 }

func (p *pacer) nextInterval(now time.Time, period int64, programs uint64) {
	elapsed := max(now.Sub(p.start), paceInterval)
	p.speed = max(p.speed, float64(p.bytes)/elapsed.Seconds())
	p.demand *= math.Pow(0.75, elapsed.Seconds()/paceInterval.Seconds())
	p.demand = max(p.demand, float64(programs-min(programs, p.programs))/elapsed.Seconds())
	p.start, p.bytes, p.programs, p.limit = now, 0, programs, 0
	if p.probeDue(period) || elapsed > 2*pauseMax {
		p.probed, p.speed = period, speedMin
	} else if yield := programWeight * p.demand; yield > p.speed/10 {
		p.limit = max(fractionMin*p.speed, p.speed-yield)
	}
}
