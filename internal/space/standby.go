package space

// StandbyDisk is the pool disk of a lone voter's working standby, in bytes. The store may not outgrow it.
type StandbyDisk struct {
	Own      uint64 // what the standby uses, and what the disk withholds for it
	PoolFree uint64 // goes to the pool or to the standby, whichever grows first
	Log      uint64 // the room for the standby's log, which fills three quarters of it at most
}

// Capacity returns the largest store that the standby can follow.
func (d StandbyDisk) Capacity() uint64 {
	return uint64(capacityOf(int64(less(d.Own+d.PoolFree, d.Log/4*3))))
}

// Shared returns the store's room for large files that is gone once the pool has taken its available bytes.
func (d StandbyDisk) Shared(capacity, poolAvailable uint64) uint64 {
	d.PoolFree = less(d.PoolFree, poolAvailable)
	return Store{Capacity: less(capacity, d.Capacity())}.limit()
}
