package space

// filling is true from 85% on. That is above the store's limit, so an outage of the pool alone causes no such warning.
func filling(used, size uint64) bool { return size > 0 && used*100 >= size*85 }

// little is true up to 1/20 of a part: 10 GB of a store of 200 GB.
func little(blocks, size uint64) bool { return blocks <= size/20 }

// negligible is true up to 1% of a part, which is worth neither a warning nor a new capacity.
func negligible(blocks, size uint64) bool { return blocks <= size/100 }

// Filling reports whether the operator should make room.
func (s Store) Filling() bool { return filling(s.Used, s.Capacity) }

// Filling reports whether the operator should make room.
func (p Pool) Filling() bool { return filling(p.Used, p.Used+p.Available) }

// RunsOutSoon reports whether a part will be full within two weeks, which is time enough to buy a disk.
func RunsOutSoon(left, growthPerDay uint64) bool { return left/14 < growthPerDay }

// LowForOutage reports whether large files would soon fail if the pool went down.
func (s Store) LowForOutage() bool { return s.Capacity > 0 && little(s.LargeFileRoom(), s.Capacity) }

// WorthDelayingSnapshot reports whether a scheduled snapshot should wait for so many blocks to move to the pool. A weekly
// snapshot that is taken just after an outage would hold the outage's data in the store for weeks.
func (s Store) WorthDelayingSnapshot(leaving uint64) bool { return !little(leaving, s.Capacity) }

// SnapshotsMayMatter reports whether status should ask which snapshots hold what. held is their sum in the store.
func (c Cluster) SnapshotsMayMatter(held uint64) bool {
	return !little(held, c.Store.Capacity) || c.Store.Pressure() || c.Pool.Filling()
}

// HeldLimit says how much snapshots may hold in the store or in the pool.
type HeldLimit struct {
	ForOutage bool // it protects the room below the store's limit
	size      uint64
	room      uint64 // what would be left without any snapshot
	goal      uint64 // no snapshot has to go for more room than this
}

// fillingLimit aims at 20% of free space, so that the warning at 85% does not return the next day.
func fillingLimit(live, size uint64) HeldLimit {
	return HeldLimit{size: size, room: less(size, live), goal: size / 5}
}

// HeldLimit returns the limit that applies to a store, if any. live is the store's use without the snapshots.
func (s Store) HeldLimit(live uint64, hasPool bool) (_ HeldLimit, applies bool) {
	if bare := (Store{Capacity: s.Capacity, Used: live}); hasPool && !bare.LowForOutage() {
		return HeldLimit{ForOutage: true, size: s.Capacity, room: bare.LargeFileRoom(), goal: s.Capacity / 2}, true
	}
	return fillingLimit(live, s.Capacity), s.Filling()
}

// HeldLimit returns the limit that applies to a pool, if any. live is the pool's use without the snapshots.
func (p Pool) HeldLimit(live uint64) (_ HeldLimit, applies bool) {
	return fillingLimit(live+p.Owed, p.Used+p.Available), p.Writable && p.Filling()
}

// Exceeded reports whether snapshots hold more than is left, which is over half of the room, and more than their Target.
func (l HeldLimit) Exceeded(held uint64) bool { return held > l.room/2 && held > l.Target() }

// WorthWarning is Exceeded for a cluster that is not full. Snapshots always hold a few blocks, also if nothing is left.
func (l HeldLimit) WorthWarning(held uint64) bool {
	return l.Exceeded(held) && !negligible(held, l.size)
}

// Target returns what snapshots may still hold after the advised removal. If the goal is out of reach, they keep a
// quarter of the room, so that the advice need not name all of them.
func (l HeldLimit) Target() uint64 { return max(l.room/4, less(l.room, l.goal)) }

// FilesFill reports whether even the removal of all snapshots would leave little room. Other advice then comes first.
func (l HeldLimit) FilesFill() bool { return little(l.room, l.size) }
