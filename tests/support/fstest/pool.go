package fstest

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/space"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

// Pool is a pool in memory on the real table. Its Disk applies the records' events, and reports a broken rule as its
// Defect. Disk.mu guards the fields.
type Pool struct {
	d        *Disk
	table    *table.Table
	slots    map[slot.Ref]slot.Data
	capacity uint64
	down     bool
	reads    int
	onPut    func(context.Context) error
	speed    Speed
	linkFree time.Time // when the link has sent all Puts so far
}

// EnablePool gives the disk a pool for capacity blocks of file data.
func (d *Disk) EnablePool(capacity uint64) *Pool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pool = &Pool{d: d, table: new(table.Table), slots: map[slot.Ref]slot.Data{}, capacity: capacity}
	d.pool.change(0, table.SetSettings{Copies: 2}, table.SetNode{ID: "a"}, table.SetNode{ID: "b"},
		table.SetDisk{ID: 1, Node: "a"}, table.SetDisk{ID: 2, Node: "b"})
	return d.pool
}

// Pool returns nil before EnablePool.
func (d *Disk) Pool() *Pool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pool
}

// Speed is what Puts cost. They share one link, and each then waits for the disks. The zero value costs nothing.
type Speed struct {
	LinkBytesPerSecond float64
	DiskTime           time.Duration
	LinksTime          time.Duration // on the links between the nodes
	Disks              int
}

// SetSpeed applies to later Puts.
func (p *Pool) SetSpeed(s Speed) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.speed = s
}

// transmit occupies the link, and returns how long the Put takes.
func (p *Pool) transmit(slots []slot.Data) time.Duration {
	if p.speed == (Speed{}) {
		return 0
	}
	var bytes float64
	for _, s := range slots {
		bytes += float64(s.Mask.Count() * slot.BlockSize)
	}
	takes := max(0, time.Until(p.linkFree)) + time.Duration(bytes/p.speed.LinkBytesPerSecond*float64(time.Second))
	p.linkFree = time.Now().Add(takes)
	return takes + p.speed.LinksTime + p.speed.DiskTime
}

func (p *Pool) report(err error) {
	if p.d.defect == nil {
		p.d.defect = err
	}
}

func (p *Pool) change(writer uint64, changes ...table.Change) {
	p.report(p.table.Apply(table.Entry{Index: p.d.index, Writer: writer}, changes...))
}

// apply applies a record's events. p may be nil if there are none.
func (p *Pool) apply(writer blockstore.WriterID, rec *wal.Record) {
	if events := rec.Sections.Get(wal.SectionPool); len(events) > 0 {
		draft, err := p.table.Prepare(uint64(writer), events)
		if p.report(err); err == nil {
			draft.Commit(p.d.index)
		}
	}
}

// cloneFor copies the pool without its grants. p may be nil.
func (p *Pool) cloneFor(d *Disk) *Pool {
	if p == nil {
		return nil
	}
	c := &Pool{d: d, table: p.table.Clone(), slots: maps.Clone(p.slots), capacity: p.capacity}
	for _, g := range p.table.Grants {
		c.table.EndWriter(d.index, g.Writer)
	}
	return c
}

// Table returns a copy of the table.
func (p *Pool) Table() *table.Table {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	return p.table.Clone()
}

// SetDown makes the pool refuse or take writes.
func (p *Pool) SetDown(down bool) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.down = down
}

// OnPut sets a function that runs at the end of each Put, and gives its result.
func (p *Pool) OnPut(f func(context.Context) error) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.onPut = f
}

// Lose destroys all copies of a slot.
func (p *Pool) Lose(ref slot.Ref) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	delete(p.slots, ref)
}

// Collect frees all dropped slots, as the collector does when no snapshot exists.
func (p *Pool) Collect() {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	for _, s := range p.table.Segments {
		p.change(0, table.FreeSlots{Segment: s.ID, Slots: s.Dropped, Blocks: s.DroppedBlocks})
	}
	maps.DeleteFunc(p.slots, func(ref slot.Ref, _ slot.Data) bool { return p.isFree(ref) })
}

func (p *Pool) isFree(ref slot.Ref) bool {
	s := p.table.Segment(ref.Segment)
	return s == nil || s.Free.Has(ref.Slot)
}

// SlotReads returns how often Get has been asked for blocks of a slot.
func (p *Pool) SlotReads() int {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	return p.reads
}

// Get implements pool.Reader.
func (p *Pool) Get(_ context.Context, reads []slot.Data, _ pool.GetOptions) error {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.reads += len(reads)
	for _, r := range reads {
		held := p.slots[r.Ref]
		if p.isFree(r.Ref) {
			return errors.New(errors.KindStale, "fstest: slot %v is free", r.Ref)
		}
		if held.Owner != r.Owner || r.Mask&^held.Mask != 0 {
			return errors.New(errors.KindCorrupt, "fstest: slot %v lacks the blocks", r.Ref)
		}
		for rank, block := range r.Mask.All() {
			copy(r.Blocks[rank], held.Blocks[(held.Mask&slot.Run(0, block)).Count()])
		}
	}
	return nil
}

// Summary implements pool.Inspector.
func (p *Pool) Summary(_ context.Context, _ pool.Location, segment slot.SegmentID) (list []slot.Info, _ error) {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	for ref, held := range p.slots {
		if ref.Segment == segment && !p.isFree(ref) {
			list = append(list, held.Info)
		}
	}
	slices.SortFunc(list, func(a, b slot.Info) int { return a.Slot - b.Slot })
	return list, nil
}

func (p *Pool) space() space.Pool {
	if p == nil {
		return space.Pool{}
	}
	t := p.table
	sp := space.Pool{Enabled: true, Writable: !p.down, Freeing: t.DroppedBlocks}
	sp.Used = t.LiveBlocks + t.DroppedBlocks + t.Zeros
	if sp.Writable {
		vacant := p.capacity - min(p.capacity, t.LiveBlocks+t.DroppedBlocks)
		sp.Available, sp.Promised, sp.Owed = space.KeepForZeros(vacant, t.Zeros)
	}
	return sp
}

// grantable returns the slots that a new grant can have. p may be nil.
func (p *Pool) grantable(promised bool) int {
	if p == nil {
		return 0
	}
	sp := p.space()
	if promised {
		sp.Available += sp.Promised
	}
	slots := int(sp.Available / slot.PieceBlocks)
	for _, s := range p.table.Segments {
		slots -= s.Granted.Count()
	}
	return max(0, slots)
}

// PoolClient returns a session's client. The pool may be enabled later.
func (d *Disk) PoolClient(s blockstore.Session) pool.Client { return poolClient{d, s.Writer} }

type poolClient struct {
	d      *Disk
	writer blockstore.WriterID
}

func (c poolClient) Get(ctx context.Context, reads []slot.Data, opt pool.GetOptions) error {
	return c.d.Pool().Get(ctx, reads, opt)
}

func (c poolClient) PutCost() pool.PutCost {
	c.d.mu.Lock()
	defer c.d.mu.Unlock()
	return pool.PutCost{DiskTime: c.d.pool.speed.DiskTime, Disks: c.d.pool.speed.Disks}
}

func (poolClient) TryGet(slot.Data) bool { return false }

func (c poolClient) ClusterSpace(context.Context, bool) (space.Cluster, error) {
	c.d.mu.Lock()
	defer c.d.mu.Unlock()
	return space.Cluster{Store: space.Store{Capacity: c.d.capacity, Used: uint64(c.d.used)}, Pool: c.d.pool.space()}, nil
}

func (c poolClient) Grant(_ context.Context, number uint64, slots int) (pool.Grant, error) {
	return c.grant(number, slots, false)
}

func (c poolClient) GrantPromised(_ context.Context, number uint64, slots int) (pool.Grant, error) {
	return c.grant(number, slots, true)
}

func (c poolClient) grant(number uint64, slots int, promised bool) (pool.Grant, error) {
	c.d.mu.Lock()
	defer c.d.mu.Unlock()
	p := c.d.pool
	switch slots = min(slots, p.grantable(promised)); {
	case p == nil:
		return pool.Grant{}, errors.Of(errors.KindNotSupported)
	case c.d.writers[c.writer] == nil:
		return pool.Grant{}, errors.Of(errors.KindDeadWriter)
	case p.down:
		return pool.Grant{}, errors.Of(errors.KindUnavailable)
	case slots == 0:
		return pool.Grant{}, errors.Of(errors.KindNoSpace)
	}
	if last := p.table.Segment(p.table.NextSegment() - 1); last == nil || !p.table.Writable(last) {
		p.change(0, table.CreateSegment{Slots: 300, Disks: []slot.DiskID{1, 2}})
	}
	p.change(uint64(c.writer), table.GrantSlots{Number: number, Segment: p.table.NextSegment() - 1, Count: slots})
	g, _ := p.table.Grant(uint64(c.writer), number)
	return pool.Grant{Number: number, Segment: g.Segment, First: g.First, Count: g.Count, Index: c.d.index}, nil
}

func (c poolClient) Put(ctx context.Context, g pool.Grant, slots []slot.Data) error {
	c.d.mu.Lock()
	p := c.d.pool
	down, onPut := p.down, p.onPut
	for _, s := range slots {
		if _, used := p.slots[s.Ref]; used || s.Segment != g.Segment || s.Slot < g.First || s.Slot >= g.First+g.Count {
			p.report(errors.New(errors.KindInvalid, "slot %v is written twice, or outside its grant", s.Ref))
		}
		if !down {
			s.Blocks = slices.Collect(slices.Chunk(bytes.Join(s.Blocks, nil), slot.BlockSize))
			p.slots[s.Ref] = s
		}
	}
	takes := p.transmit(slots)
	c.d.mu.Unlock()
	time.Sleep(takes)
	switch {
	case down:
		return errors.Of(errors.KindUnavailable)
	case onPut != nil:
		return onPut(ctx)
	}
	return nil
}
