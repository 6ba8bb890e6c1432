package space

import "time"

// A session's credit is what it may write before it asks again: 1/32 of the capacity, and at most 256 MiB. Sessions do
// not know each other's credit, but six of them can pass the store's limit together without filling its last fifth.
const creditDivisor, creditMax = 32, 1 << 16

// Kind says what a demand is for.
type Kind int

// The kinds of demand.
const (
	Write          Kind = iota // data that may move to the pool
	FirstWrite                 // the same, into blocks that fallocate has allocated
	Keep                       // data that stays in the store
	Allocation                 // all zeros of one fallocate
	AllocationStep             // some of them, which fail only if others have taken the room since
	Kinds                      // the number of kinds
)

// Demand is what an operation adds to a large file.
type Demand struct {
	Kind   Kind
	Blocks uint64
}

// Moves reports whether the demand's data goes through the store to the pool.
func (d Demand) Moves() bool { return d.Kind == Write || d.Kind == FirstWrite }

// Decision is the reply to a demand.
type Decision int

// The decisions.
const (
	Admit   Decision = iota
	Wait             // the session's mover or the collector is making room
	Blocked          // only another mover or a node that returns can make room
	Refuse           // only a removal or a new disk can make room
)

// Patience returns how long a writer asks again, without any progress in the pool, before it fails with ENOSPC.
func (d Decision) Patience() time.Duration {
	switch d {
	case Wait:
		return time.Minute
	case Blocked:
		return 20 * time.Second // for a node's restart, or a round of the leader's mover
	}
	return 2 * time.Second // for the disks' next reports
}

// Decide judges a demand. moving says that the session has data in the store that it will move. With Admit, credit is
// how many more blocks of that kind the session may add without asking.
func (c Cluster) Decide(d Demand, moving bool) (_ Decision, credit uint64) {
	poolTakesFirstWrite := d.Kind == FirstWrite && c.Pool.TakesFirstWrites()
	moving = moving && (c.Pool.TakesMoves() || poolTakesFirstWrite)
	if room, most := c.roomFor(d, moving); d.Blocks <= room {
		return Admit, min(room-d.Blocks, most)
	}
	switch {
	case !c.Pool.Enabled:
		return Refuse, 0
	case !c.Pool.Writable:
		return Blocked, 0
	case moving || c.collectorHelps(d):
		return Wait, 0
	case d.Blocks <= c.dataRoom(0), poolTakesFirstWrite:
		return Blocked, 0
	}
	return Refuse, 0
}

// Ample admits a demand that is a whole credit away from every limit. The figures may then be a little old, which saves
// the writer a flush.
func (c Cluster) Ample(d Demand) (credit uint64, ample bool) {
	d.Blocks += creditMax
	decision, credit := c.Decide(d, true)
	return credit, decision == Admit && d.Blocks <= c.Store.LargeFileRoom()
}

// AdmitsEarly reports whether a writer that cannot wait any longer may pass the store's limit instead.
func (c Cluster) AdmitsEarly(d Demand, decision Decision) bool {
	return decision != Refuse && d.Blocks <= c.Store.Free()
}

func (c Cluster) collectorHelps(d Demand) bool {
	return c.Pool.Freeing > 0 && (d.Kind == FirstWrite || d.Blocks <= c.available(c.Pool.Freeing))
}

// roomFor returns the room that a demand can have now, and the most credit that goes with it. Above the store's limit,
// data that waits for a move no longer lowers avail. So a session passes one portion at a time through the store.
func (c Cluster) roomFor(d Demand, moving bool) (room, credit uint64) {
	available, belowLimit := c.available(0), c.Store.LargeFileRoom()
	credit = min(c.Store.Capacity/creditDivisor, creditMax)
	passes := d.Moves() && d.Blocks > belowLimit && !moving
	switch {
	case !c.Pool.Enabled:
		return c.Store.Free(), credit
	case d.Kind == Allocation:
		return available, less(available, d.Blocks) / creditDivisor
	case d.Kind == AllocationStep:
		return c.DF().Free, available / creditDivisor
	case d.Kind == FirstWrite && passes && c.Pool.Writable: // its promise holds in a full store too
		return less(c.Store.Capacity+WriteBlocksMax, c.Store.Used), credit
	case d.Kind == FirstWrite:
		return belowLimit, credit
	case passes: // a quarter leaves room for other sessions' portions
		return available, min(credit, less(c.Store.passage(), d.Blocks)/4)
	}
	return min(available, belowLimit), credit
}
