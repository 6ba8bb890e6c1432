package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/net/cluster"
	"dfs/pool"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/tier"
)

var parityForm = form{name: "parity simulation", test: "TestParitySimulation", outsets: parityOutsets, parity: true,
	variable: "DFS_SIM_PARITY_SEEDS", seeds: 2, furtherSeeds: 12}

// TestParitySimulation is TestPoolSimulation with parity. Storage nodes join, and the operator keeps changing the layout.
func TestParitySimulation(t *testing.T) { parityForm.run(t) }

func TestFurtherParitySeeds(t *testing.T) {
	tier.Long(t)
	parityForm.runFurther(t)
}

const (
	wroteParity1        poolEvent = "adoptions with parity 1"
	wroteParity2        poolEvent = "adoptions with parity 2"
	convertedToParity   poolEvent = "segments converted to parity"
	convertedToCopies   poolEvent = "segments converted to copies"
	conversionCancelled poolEvent = "conversions cancelled"
	segmentWidened      poolEvent = "segments widened"
	segmentNarrowed     poolEvent = "segments narrowed by a command"
	narrowedAfterLoss   poolEvent = "segments narrowed after a loss"
	shardRebuilt        poolEvent = "lost shards rebuilt"
	conversionCrashed   poolEvent = "losses of power in a conversion"
	readDegraded        poolEvent = "striped slots read in part without their spare disks"
)

var parityEvents = []poolEvent{wroteParity1, wroteParity2, convertedToParity, convertedToCopies, conversionCancelled,
	segmentWidened, segmentNarrowed, narrowedAfterLoss, shardRebuilt, conversionCrashed, readDegraded,
	slotFreed, slotKept, slotRepaired, lossHealed, diskDrained, registerPooled, streamVerified, wroteDirectly}

// rareParityEvents come in fewer than half of the seeds, so a run may miss them. TestRareParityEvents always reaches them.
var rareParityEvents = []poolEvent{wroteParity2, segmentNarrowed, slotRepaired, readDegraded}

func withParity(m uint32) admin.PoolLayout {
	return admin.PoolLayout{Parity: m, HealAfter: healAfter}
}

// parityOutsets end with at least five nodes. So three remain after a drain, and after a disk has moved in with another.
// Their number is a prime, because the seed's remainders choose other things too.
var parityOutsets = []outset{
	{layout: withParity(1), storage: 0, spare: 2},
	{layout: withParity(2), storage: 2, spare: 1},
	{layout: withCopies(2), storage: 1, spare: 1},
	{layout: withParity(1), storage: 2, spare: 1},
	{layout: withParity(2), storage: 1, spare: 3},
}

const rearrangeEvery = 5 * time.Second

// rearranger is the operator who adds nodes and changes the layout. It aims faults at the conversions that follow.
type rearranger struct {
	poolSchedule
	layout admin.PoolLayout // the last one that was set
	spare  []*storageNode
}

func (s *poolSchedule) newRearranger() *rearranger {
	first := s.p.outset
	r := &rearranger{poolSchedule: *s, layout: first.layout, spare: s.p.storage[first.storage:]}
	r.rng = rand.New(rand.NewPCG(s.w.seed, 6))
	return r
}

func (r *rearranger) run() {
	for until := time.Now().Add(faultsFor - rearrangeEvery); time.Now().Before(until) && r.w.ok(); {
		time.Sleep(time.Duration(r.rng.Int64N(int64(2 * rearrangeEvery))))
		previous := r.layout
		if len(r.spare) > 0 && r.rng.IntN(2) == 0 {
			r.addNode()
			time.Sleep(2 * time.Second)
			r.set(r.layout) // the pool is too empty to widen by itself
		} else {
			r.set(r.otherLayout())
		}
		if r.awaitConversion() {
			reverse := func() { r.set(previous) }
			pick(r.rng, []func(){reverse, reverse, r.cutAllPower, r.cutAllPower, r.crashStorage, r.hangDisk})()
		}
	}
	for len(r.spare) > 0 {
		r.addNode()
	}
}

func (r *rearranger) otherLayout() admin.PoolLayout {
	layouts := []admin.PoolLayout{withParity(1), withParity(1), withParity(2), withParity(2), withCopies(2), withCopies(3)}
	return pick(r.rng, slices.DeleteFunc(layouts, func(l admin.PoolLayout) bool { return l == r.layout }))
}

func (r *rearranger) addNode() {
	r.w.fault("storage node added", "%s", r.spare[0].id)
	r.p.join(r.spare[0])
	r.spare = r.spare[1:]
}

func (r *rearranger) set(l admin.PoolLayout) {
	err := r.p.command(context.Background(), func(ctx context.Context, c *admin.Client) error {
		_, err := c.SetPoolLayout(ctx, l)
		return err
	})
	r.w.fault("layout set", "copies %d, parity %d: error %v", l.Copies, l.Parity, err)
	if err == nil {
		r.layout = l
	}
}

// awaitConversion reports whether a segment gets a second layout soon.
func (r *rearranger) awaitConversion() bool {
	for start := time.Now(); time.Since(start) < 3*time.Second; time.Sleep(10 * time.Millisecond) {
		if r.p.audit.isConverting() {
			return true
		}
	}
	return false
}

// cutAllPower is a blackout of the storage nodes, and of the members too unless one of them is ill.
func (r *rearranger) cutAllPower() {
	time.Sleep(r.between(0, 500*time.Millisecond))
	if r.p.audit.isConverting() {
		r.p.count(conversionCrashed, 1)
	}
	r.blackout()
	for _, n := range r.p.storage {
		if !n.ill.Swap(true) {
			length := r.between(200*time.Millisecond, 4*time.Second)
			r.later(0, func() { r.interrupt(n, true, length) })
		}
	}
}

// readWithoutSpareDisks ends a run. It stops as many disks as the settings promise to survive, and reads some blocks of
// each live slot, as a pointer with a smaller mask would.
func (p *poolRun) readWithoutSpareDisks() {
	cl, err := cluster.Dial(p.w.memberAddresses(), cluster.Options{Dialer: p.w.net.host(operatorHost).Dial})
	if err != nil {
		p.w.fail("dialing at rest: %v", err)
		return
	}
	defer cl.Close()
	client := poolrpc.Dial(cl, poolrpc.Options{Log: p.w.logger(operatorHost)})
	defer client.Close()
	rng, t := rand.New(rand.NewPCG(p.w.seed, 7)), p.audit.observe()
	disks := slices.DeleteFunc(p.remainingDisks(), func(d *poolDisk) bool { return !p.audit.hasCopies(d) })
	for _, i := range rng.Perm(len(disks))[:t.Spare()] {
		p.w.note("%v stops", disks[i])
		disks[i].Cut()
	}
	for _, s := range t.Segments {
		p.readSegmentInPart(client, s, rng)
	}
}

func (p *poolRun) readSegmentInPart(client *poolrpc.Client, s *table.Segment, rng *rand.Rand) {
	for n := range s.Held().All() {
		if !p.w.ok() {
			return
		}
		content := p.audit.contents.of(slot.Ref{Segment: s.ID, Slot: n})
		some := content.Mask & slot.Mask(rng.Uint64())
		if err := content.read(client, some); err == nil {
			p.count(readDegraded, min(1, s.Copies[0].Shard.Width()-1))
		} else if content.read(client, content.Mask) == nil {
			p.w.fail("parity rule 3: slot %v can be read whole, but not with the mask %x: %v", content.Ref, some, err)
		} else {
			p.w.fail("slot %v does not survive the loss of the spare disks: %v", content.Ref, err)
		}
	}
}

// read compares some blocks with what was written. Its time is too short for the pool to heal first.
func (s *slotContent) read(client *poolrpc.Client, blocks slot.Mask) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	read := slot.Data{Info: s.Info}
	read.Mask = blocks
	for range blocks.Count() {
		read.Blocks = append(read.Blocks, make([]byte, slot.BlockSize))
	}
	if err := client.Get(ctx, []slot.Data{read}, pool.GetOptions{}); err != nil {
		return err
	}
	for rank, block := range blocks.All() {
		if foldOf(read.Blocks[rank]) != s.blocks[block] {
			return fmt.Errorf("block %d has other bytes than were written", block)
		}
	}
	return nil
}
