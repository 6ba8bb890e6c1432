package space

const (
	// pieceBlocks is the unit in which the pool takes data, and pageBlocks what one block of a file's map describes.
	pieceBlocks, pageBlocks = 64, 8192
	// limitPercent leaves a fifth of the store to names and small files. Otherwise one large copy during an outage of the
	// pool would stop every create.
	limitPercent = 80
	// WriteBlocksMax is the most that one write adds: 4 MiB, not aligned.
	WriteBlocksMax = 1025
)

// Store is the space of the block store. Used includes what snapshots hold, and may exceed Capacity.
type Store struct{ Capacity, Used uint64 }

// Free returns what names and small files can still take.
func (s Store) Free() uint64 { return less(s.Capacity, s.Used) }

// limit returns the use up to which large files may stay in the store of a cluster with a pool.
func (s Store) limit() uint64 { return s.Capacity * limitPercent / 100 }

// LargeFileRoom returns the room below the limit, which takes the new data while the pool cannot.
func (s Store) LargeFileRoom() uint64 { return less(s.limit(), s.Used) }

// passage returns the free blocks beyond those that one write needs on its way to the pool. A tiny store keeps less.
func (s Store) passage() uint64 { return less(s.Free(), min(WriteBlocksMax, s.Capacity/32)) }

// Pool is the space of the pool, without copies and slot heads.
type Pool struct {
	Enabled   bool
	Writable  bool   // enough nodes with working disks are up
	Used      uint64 // by live and dropped slots, and by allocated zeros
	Available uint64 // 0 unless Writable
	Freeing   uint64 // the part of Used that the collector may free soon
	Shared    uint64 // the store's free space that is in Available too; see StandbyDisk.Shared
	Released  uint64 // the part of Freeing that no snapshot can hold
	Promised  uint64 // free on the disks, but kept for allocated zeros; 0 unless Writable
	Owed      uint64 // allocated zeros for which the working disks have no room; 0 unless Writable
}

// KeepForZeros divides the free space of a writable pool's disks. Allocated zeros are served first.
func KeepForZeros(free, zeros uint64) (available, promised, owed uint64) {
	return less(free, zeros), min(free, zeros), less(zeros, free)
}

// TakesMoves reports whether a piece can move to the pool now.
func (p Pool) TakesMoves() bool { return p.Available >= pieceBlocks }

// TakesFirstWrites is TakesMoves for data whose room fallocate has kept.
func (p Pool) TakesFirstWrites() bool { return p.Available+p.Promised >= pieceBlocks }

// Cluster is the space of a cluster at one moment.
type Cluster struct {
	Store Store
	Pool  Pool
}

// AfterWriting returns the cluster with so many more blocks. What exceeds the store's limit has moved to the pool.
func (c Cluster) AfterWriting(blocks uint64) Cluster {
	pooled := min(less(blocks, c.Store.LargeFileRoom()), c.Pool.Available)
	c.Pool.Available -= pooled
	c.Pool.Used += pooled
	c.Store.Used += blocks - pooled
	return c
}

// AfterFreeing returns the cluster with so many fewer blocks in each part. A pool that is down frees nothing.
func (c Cluster) AfterFreeing(storeBlocks, poolBlocks uint64) Cluster {
	c.Store.Used = less(c.Store.Used, storeBlocks)
	if c.Pool.Writable {
		c.Pool.Used = less(c.Pool.Used, poolBlocks)
		c.Pool.Available += poolBlocks
	}
	return c
}

// DF is what statfs shows. Available is for large files, and Free for files of any size.
type DF struct{ Size, Free, Available uint64 }

// DF returns the figures of statfs. Released blocks count as free already. Otherwise a recorder that removes clips until
// df shows room would remove many before the collector has freed the first.
func (c Cluster) DF() DF {
	if !c.Pool.Enabled {
		return DF{Size: c.Store.Capacity, Free: c.Store.Free(), Available: c.Store.Free()}
	}
	used := min(c.Store.Used, c.Store.Capacity) + less(c.Pool.Used, c.Pool.Released)
	free := c.sum(c.Store.Free(), c.Pool.Available+c.Pool.Released)
	return DF{Size: used + free, Free: free, Available: c.available(c.Pool.Released)}
}

// sum adds room in the store and in the pool, less what is counted twice or owed.
func (c Cluster) sum(store, pool uint64) uint64 {
	return less(less(store, c.Pool.Shared)+pool, c.Pool.Owed)
}

// dataRoom returns the room for the data of large files, once the collector has freed so many blocks.
func (c Cluster) dataRoom(freed uint64) uint64 {
	if !c.Pool.Writable {
		return c.Store.LargeFileRoom()
	}
	return c.sum(c.Store.LargeFileRoom(), (c.Pool.Available+freed)/pieceBlocks*pieceBlocks)
}

// available is the part of dataRoom for whose maps the store has room.
func (c Cluster) available(freed uint64) uint64 {
	room := c.dataRoom(freed)
	if pages := c.Store.passage(); pages <= room/pageBlocks {
		return pages * pageBlocks
	}
	return room
}

// Part is what keeps large files from growing.
type Part int

// The parts.
const (
	None      Part = iota
	StoreFull      // there is no pool, or nothing can pass through the store to a pool that has room
	PoolFull       // and the store is at its limit
	PoolDown       // and the store is at its limit
)

// scarce returns the room below which a cluster counts as full: one write, or less in a tiny cluster.
func (c Cluster) scarce() uint64 { return max(1, min(WriteBlocksMax, c.DF().Size/16)) }

// Full returns the part for whose lack of room writes fail.
func (c Cluster) Full() Part {
	switch scarce := c.scarce(); {
	case c.DF().Available >= scarce:
		return None
	case !c.Pool.Enabled || c.dataRoom(c.Pool.Released) >= scarce:
		return StoreFull
	case !c.Pool.Writable:
		return PoolDown
	}
	return PoolFull
}

// less subtracts, and stops at 0.
func less(a, b uint64) uint64 { return a - min(a, b) }
