package space

const (
	// The working room has three parts. Each is a fraction of the disk, so that a small disk works too, up to a limit.
	logDivisor                      = 12 // the log, the double-write area, and freed blocks that await a checkpoint
	ballastDivisor, ballastBytesMax = 12, 256 << 20
	slackDivisor, slackBytesMax     = 8, 32 << 20 // the overdraft, entries in flight, and the node's small files

	// basisBytesMin keeps the working room from vanishing when other programs fill a larger disk.
	basisBytesMin = 1 << 30
	// StepBytesMin is the least Division.Step, and the unit of the ballast.
	StepBytesMin = 1 << 20
	// BallastFileBytesMax is the most that one release of ballast exposes to the program that fills the disk.
	BallastFileBytesMax = 8 << 20
	// Beside a pool, a store gets at least a tenth of the room, and a quarter of it up to smallStoreBytes.
	storeDivisor, smallStoreBytes = 10, 1 << 30
	// defaultLogMax is the Replica.LogMax of a node with default limits.
	defaultLogMax = 704 << 20
)

// Replica describes a member's replica of the store. All sizes are in bytes.
type Replica struct {
	Blocks     int64 // on the disk, with their map and checksums
	Log        int64 // on the disk, with the double-write area
	LogMax     int64 // what Log grows to on a large disk
	Stored     int64 // the use that counts against the capacity
	Freed      int64 // no longer stored, but on the disk until the next checkpoint
	Reserved   int64 // by writers
	Admitted   int64 // the cluster's capacity
	Bound      int64 // --capacity, or 0
	Neighbours int64 // the number of other members on this file system
	Pooled     bool  // the pool is enabled
	PoolZeros  int64 // that fallocate has reserved in the pool
}

// FileSystem describes the file system of a member's data directory, in bytes. Divide gives no byte out twice:
//
//	| other programs | working room: log, ballast, slack | store: capacity and a tenth | pool disks |
type FileSystem struct {
	Replica
	Size, Free int64 // several members on one file system get equal parts of these
	Ballast    int64
	Pool       int64 // used by the node's pool disks on this file system
	PoolDisks  int64
}

// Division says who may use how much of a member's file system. All sizes are in bytes.
type Division struct {
	Capacity    int64 // that the member offers to the cluster
	CapacityMax int64 // what Capacity can grow to while the pool takes no more
	PoolFree    int64 // for the pool disks together
	Step        int64 // the most log between two checkpoints; several steps fit into the log's part, and into the free bytes
	Ballast     int64 // to be held
	Other       int64 // used by other programs
	Short       bool  // the disk cannot hold the stored data and the working room
	Limited     bool  // the standby's disk lowers Capacity
	FreeMin     int64 // that neither store, pool nor ballast may take, so that the log can grow
}

// BallastFileBytes returns the size of the next file of ballast, or 0.
func (d Division) BallastFileBytes() int64 {
	return min(max(d.FreeMin/8, StepBytesMin), BallastFileBytesMax, d.Ballast) &^ (StepBytesMin - 1)
}

// RemovalBytes returns the last part of the ballast. New data may not use it, or nothing could be removed afterwards.
func (d Division) RemovalBytes() int64 { return min(d.Ballast/3, 2*BallastFileBytesMax) }

// Own returns what the member uses.
func (f FileSystem) Own() int64 { return f.Blocks + f.Log + f.Ballast + f.Pool }

// A tenth of the store's part is for the map, the checksums, and writers that overdraw the capacity.
func capacityOf(part int64) int64  { return max(0, part) / 10 * 9 }
func partFor(capacity int64) int64 { return (capacity + 8) / 9 * 10 }

// Divide serves the working room first, so that dfs's own writes never stop a node.
func (f FileSystem) Divide() Division {
	total := f.Own() + f.Free
	basis := max(total, min(f.Size, basisBytesMin))
	ballast := min(basis/ballastDivisor, ballastBytesMax)
	working := min(basis/logDivisor, f.LogMax) + ballast + min(basis/slackDivisor, slackBytesMax)
	room := total - working
	d := Division{
		Step:    max(StepBytesMin, min(basis/64, (f.Free+f.Log)/8)),
		Ballast: min(ballast, 2*BallastFileBytesMax+f.Stored+2*f.Reserved), // a writer may renew its reservation
		Other:   max(0, f.Size-total),
		FreeMin: working / 4,
	}
	// Blocks and log can take more than was planned, so the free bytes bound both promises.
	spare := f.Free - d.FreeMin
	d.CapacityMax = max(0, min(capacityOf(room-f.Pool), f.Stored+f.Freed+spare))
	d.Capacity = d.CapacityMax
	d.Short = room-f.Pool < f.Stored || spare+f.Freed < 0
	if f.PoolDisks == 0 {
		return d
	}
	part := f.storePart(room)
	promised := capacityOf(part)
	if f.Pooled {
		d.Capacity = min(d.Capacity, promised)
		// The pool gets what the store gives up only once the leader has lowered the capacity. No room is kept for a
		// capacity that exceeds the whole disk.
		if f.Admitted <= total {
			promised = max(promised, f.Admitted)
		}
	}
	d.PoolFree = max(0, min(room-f.Pool-max(part, promised), spare-max(0, promised-f.Blocks)))
	return d
}

// storePart returns the store's part of the room that it shares with the pool. A store that outgrows its least part
// gets half as much again as it needs, but leaves half of the unused room to the pool, so that its files can move there.
func (f FileSystem) storePart(room int64) int64 {
	least := max(room/storeDivisor, min(room/4, smallStoreBytes))
	margin := least / 5
	need := partFor(f.Stored)
	unused := room - f.Pool - f.PoolZeros - need
	part := max(least, need+min(need/2, max(unused/2, min(unused, margin))))
	if f.Bound > 0 && f.Bound <= room { // a --capacity that fits is set aside, up to half of the room
		part = min(max(part, room/2), partFor(f.Bound))
	}
	return part
}
