package diskspace

import (
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"dfs/internal/space"
)

// memoryBallastBytes bounds the ballast on tmpfs, where it takes memory.
const memoryBallastBytes = 4 << 20

// Owner divides the file system of a member's data directory. It is safe for concurrent use.
type Owner struct {
	dir      string
	statfs   func() (volume, error)
	ballast  ballast
	alarms   chan struct{}
	step     atomic.Int64
	strained atomic.Bool // the disk was short at the last measurement, or a write has found it full since
	divided  atomic.Bool
	limit    atomic.Int64 // see LimitStore

	mu      sync.Mutex
	store   func() (space.Replica, error)
	disks   map[*PoolDisk]bool
	last    space.FileSystem
	volume  volume
	settled int64 // on btrfs: the own and the free bytes together, after the last sync
}

// NewOwner returns the owner of the file system of a data directory. It writes nothing.
func NewOwner(dir string) *Owner {
	o := newOwner(func() (volume, error) { return statVolume(dir) })
	o.dir = dir
	o.ballast.open(filepath.Join(dir, ballastDir))
	return o
}

// NewSimulatedOwner returns an owner that knows only the free bytes of its disk, and holds no ballast.
func NewSimulatedOwner(free func() (int64, error)) *Owner {
	return newOwner(func() (volume, error) {
		bytes, err := free()
		return volume{free: bytes}, err
	})
}

func newOwner(statfs func() (volume, error)) *Owner {
	o := &Owner{statfs: statfs, alarms: make(chan struct{}, 1), disks: map[*PoolDisk]bool{}}
	o.step.Store(math.MaxInt32)
	return o
}

// SetStore gives the owner its source of the store's figures. It must precede Measure, Tend and Join.
func (o *Owner) SetStore(store func() (space.Replica, error)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.store = store
}

// Special arguments of LimitStore.
const (
	NoLimit         = 0
	PresentCapacity = -1 // the capacity may not rise
)

// LimitStore bounds the capacity that the member offers, for the sake of its standby. It never blocks.
func (o *Owner) LimitStore(bytes int64) { o.limit.Store(bytes) }

// Measure divides the file system anew. It does not wake a sleeping disk.
func (o *Owner) Measure() (space.Division, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	store, err := o.store()
	if err != nil {
		return space.Division{}, err
	}
	f := space.FileSystem{Replica: store, Ballast: o.ballast.bytes.Load(), PoolDisks: int64(len(o.disks))}
	for disk := range o.disks {
		f.Pool += int64(disk.used())
	}
	v, err := o.statfs()
	if err != nil {
		return space.Division{}, err
	}
	o.volume = v
	if o.settled > 0 {
		v.free = max(0, min(v.free, o.settled-f.Own()))
	}
	f.Size, f.Free = v.size/(1+f.Neighbours), v.free/(1+f.Neighbours)
	o.last = f
	d := o.divideLocked()
	o.step.Store(d.Step)
	o.strained.Store(d.Short)
	o.divided.Store(f.Neighbours > 0 || f.PoolDisks > 1)
	return d, nil
}

// Last returns the division as of the last measurement.
func (o *Owner) Last() space.Division {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.divideLocked()
}

func (o *Owner) divideLocked() space.Division {
	d := o.last.Divide()
	limit := o.limit.Load()
	if limit == PresentCapacity {
		limit = o.last.Admitted
	}
	if limit != NoLimit {
		d.Limited = limit < d.Capacity
		d.Capacity, d.CapacityMax = min(d.Capacity, limit), min(d.CapacityMax, limit)
	}
	switch {
	case o.dir == "":
		d.Ballast = 0
	case o.volume.kind == unix.TMPFS_MAGIC:
		d.Ballast = min(d.Ballast, memoryBallastBytes)
	}
	return d
}

// Tend measures, and restores the ballast as far as there is room. The holder of the data directory's lock calls it
// every second. It may wait for the disk.
func (o *Owner) Tend() error {
	d, err := o.Measure()
	if err != nil {
		return err
	}
	if err := o.settle(d.Short); err != nil {
		return err
	}
	fileBytes := d.BallastFileBytes()
	for fileBytes > 0 && o.ballast.bytes.Load()+fileBytes <= d.Ballast {
		if v, err := o.statfs(); err != nil || v.free < d.FreeMin+fileBytes {
			return err
		}
		if err := o.ballast.add(fileBytes); err != nil {
			return err
		}
	}
	return nil
}

// settle syncs a btrfs whose figures have drifted. Its statfs counts writes and removals only at the next commit, up to
// 30 s later, so the node's own writes would look like a growing disk.
func (o *Owner) settle(short bool) error {
	o.mu.Lock()
	v, own := o.volume, o.last.Own()
	drift := own + v.free - o.settled
	o.mu.Unlock()
	drifted := max(drift, -drift) > max(space.StepBytesMin, v.free/128)
	if v.kind != unix.BTRFS_SUPER_MAGIC || !drifted && !short {
		return nil
	}
	dir, err := os.Open(o.dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := unix.Syncfs(int(dir.Fd())); err != nil {
		return os.NewSyscallError("syncfs", err)
	}
	if _, err := o.Measure(); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.settled = min(own, o.last.Own()) + o.volume.free // the commit may have missed the changes made meanwhile
	return nil
}

// Step returns Division.Step from memory. A nil Owner sets no limit.
func (o *Owner) Step() int64 {
	if o == nil {
		return math.MaxInt64
	}
	return o.step.Load()
}

// SegmentBytes returns a size of log segments that suits the disk: 2 to 64 MiB.
func (o *Owner) SegmentBytes() int64 {
	const least, most = 2 << 20, 64 << 20
	v, err := o.statfs()
	if err != nil || v.size == 0 {
		return most
	}
	return 1 << (bits.Len64(uint64(min(max(v.size/128, least), most))) - 1)
}

// Alarms delivers a token after a write has found the disk full.
func (o *Owner) Alarms() <-chan struct{} { return o.alarms }

// Fits reports whether so many more bytes leave enough room or ballast for removals.
func (o *Owner) Fits(bytes int64) bool {
	return !o.strained.Load() || o.has(bytes+o.Last().RemovalBytes())
}

// Exhausted reports whether half of the room for removals is gone too.
func (o *Owner) Exhausted() bool { return o.strained.Load() && !o.has(o.Last().RemovalBytes()/2) }

func (o *Owner) has(bytes int64) bool {
	v, err := o.statfs()
	return err != nil || v.free+o.ballast.bytes.Load() >= bytes
}

// PoolDisk is a pool disk on an Owner's file system.
type PoolDisk struct {
	owner *Owner
	used  func() uint64
}

// Join adds a pool disk until Leave. used returns the bytes of its copies, and must not call the Owner.
func (o *Owner) Join(used func() uint64) *PoolDisk {
	p := &PoolDisk{o, used}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.disks[p] = true
	return p
}

// Leave removes the disk. Its copies then count as another program's.
func (p *PoolDisk) Leave() {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	delete(p.owner.disks, p)
}

// Room measures what the disk may still take. alone is its space.PoolDiskOffer, which exceeds the store's free bytes if
// the store's ZFS dataset has a quota. That excess is the pool's alone.
func (p *PoolDisk) Room(alone uint64) uint64 {
	o := p.owner
	_, _ = o.Measure() // a failure is the store's, and leaves the last figures
	o.mu.Lock()
	defer o.mu.Unlock()
	room := o.last.Divide().PoolFree + max(0, int64(alone)-o.volume.free)
	return min(alone, uint64(room/max(1, o.last.PoolDisks)))
}

// Take counts a write of the disk. It refuses if the store may have got those bytes since the last call of Room.
func (p *PoolDisk) Take(bytes uint64) bool {
	o := p.owner
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last.Divide().PoolFree < int64(bytes) {
		return false
	}
	o.last.Free -= int64(bytes)
	o.last.Pool += int64(bytes)
	return true
}

// Divided reports whether Room leaves out the parts of other members or disks on this file system. It never blocks.
func (p *PoolDisk) Divided() bool { return p.owner.divided.Load() }
