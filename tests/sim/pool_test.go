package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/soak"
	"dfs/tests/support/tier"
)

var poolForm = form{name: "pool simulation", test: "TestPoolSimulation", outsets: copyOutsets,
	variable: "DFS_SIM_POOL_SEEDS", seeds: 2, furtherSeeds: 8}

// TestPoolSimulation is TestSimulation with pool disks on the members and on two storage nodes.
func TestPoolSimulation(t *testing.T) { poolForm.run(t) }

func TestFurtherPoolSeeds(t *testing.T) {
	tier.Long(t)
	poolForm.runFurther(t)
}

// poolEvent is something that the seeds must reach, or their checks would prove nothing.
type poolEvent string

const (
	slotAdopted    poolEvent = "slots adopted"
	slotFreed      poolEvent = "dropped slots freed"
	slotKept       poolEvent = "dropped slots kept for a snapshot"
	slotRepaired   poolEvent = "damaged slots repaired"
	copyPulled     poolEvent = "copies pulled"
	lossHealed     poolEvent = "lost disks healed"
	diskDrained    poolEvent = "disks drained"
	registerPooled poolEvent = "registers read from a snapshot's slots"
	streamVerified poolEvent = "streams verified"
	wroteDirectly  poolEvent = "streams with direct writes"
	fellBack       poolEvent = "synced streams whose direct writes fell back to the log"
	editLost       poolEvent = "edits lost with sessions"
	streamKilled   poolEvent = "file servers killed in a bulk write"
)

var poolEvents = []poolEvent{slotAdopted, slotFreed, slotKept, slotRepaired, copyPulled, lossHealed, diskDrained,
	registerPooled, streamVerified, wroteDirectly, fellBack, editLost, streamKilled}

func (s *totals) events() []poolEvent {
	if s.parity {
		return parityEvents
	}
	return poolEvents
}

// countOf returns how often the event came, and in how many seeds.
func (s *totals) countOf(event poolEvent) (count, seeds int) {
	for _, o := range s.outcomes {
		count += o.Pool[event]
		seeds += min(o.Pool[event], 1)
	}
	return count, seeds
}

// missedEvents returns the events that a run of furtherSeeds must reach, but this one has not.
func (s *totals) missedEvents() (missed []poolEvent) {
	for _, event := range s.events() {
		isScripted := s.parity && slices.Contains(rareParityEvents, event)
		if isScripted || event == narrowedAfterLoss { // few seeds reach that, and TestWidthFollowsTheNodes always does
			continue
		}
		if count, _ := s.countOf(event); count == 0 {
			missed = append(missed, event)
		}
	}
	return missed
}

func (s *totals) printPool(t *testing.T) {
	for _, event := range s.events() {
		count, seeds := s.countOf(event)
		soak.Figures(t, "%d %s, in %d seeds", count, event, seeds)
	}
}

// poolRun is what a run with the pool adds to its world.
type poolRun struct {
	w       *world
	parity  bool // the operator uses parity, and changes the settings
	outset  outset
	storage []*storageNode
	audit   *audit
	streams streams

	stop       context.CancelFunc
	background sync.WaitGroup

	mu     sync.Mutex
	disks  []*poolDisk // the lost ones too
	counts map[poolEvent]int
}

func newPoolRun(w *world, f form) *poolRun {
	p := &poolRun{w: w, parity: f.parity, counts: map[poolEvent]int{}, stop: func() {}}
	p.outset = f.outsets[w.seed%uint64(len(f.outsets))]
	p.audit, p.streams.writing = newAudit(p), make(chan *mount)
	return p
}

func (p *poolRun) count(event poolEvent, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts[event] += n
}

// outset is how a run begins.
type outset struct {
	layout         admin.PoolLayout
	storage, spare int // nodes; the spare ones join later
	diskMiB        int // 0 means that each disk draws its size
}

var copyOutsets = []outset{{layout: withCopies(2), storage: 2}, {layout: withCopies(3), storage: 2}}

const (
	healAfter   = 6 * time.Second
	narrowAfter = 4 * time.Second
	eraseAfter  = 2 * time.Second
)

func withCopies(n uint32) admin.PoolLayout {
	return admin.PoolLayout{Copies: n, HealAfter: healAfter}
}

// begin adds the disks and enables the pool.
func (p *poolRun) begin() bool {
	w, first := p.w, p.outset
	for _, n := range w.nodes {
		p.newDisk(n.id, &n.bay)
	}
	for i := range first.storage + first.spare {
		n := &storageNode{w: w, id: fmt.Sprint("s", i)}
		n.host = w.net.host(n.id)
		n.ill.Store(true)
		p.storage = append(p.storage, n)
		if i < first.storage {
			p.join(n)
		}
	}
	var ctx context.Context
	ctx, p.stop = context.WithCancel(context.Background())
	p.background.Go(func() { p.audit.run(ctx) })
	p.background.Go(func() { p.tendDisks(ctx) })
	pad := func(ctx context.Context, _ *admin.Client) error { return p.padRegisters(ctx) }
	return p.await("large register files", pad) &&
		p.await("an enabled pool", func(ctx context.Context, c *admin.Client) error {
			return enablePool(ctx, c, first.layout)
		}) && p.await("the first disks", p.disksInUse)
}

func enablePool(ctx context.Context, c *admin.Client, l admin.PoolLayout) (err error) {
	if l.Parity == 0 {
		_, err = c.EnablePool(ctx, l.PoolSettings)
		return err
	}
	l.Enable = true
	_, err = c.SetPoolLayout(ctx, l)
	return err
}

// join starts a new storage node with one disk.
func (p *poolRun) join(n *storageNode) {
	p.newDisk(n.id, &n.bay)
	n.start()
	n.ill.Store(false)
}

// work starts a streamer, a mover of registers and an editor on each file server.
func (p *poolRun) work(tasks *sync.WaitGroup, end <-chan struct{}) {
	for i, m := range p.w.mounts {
		for k, step := range []poolStep{(*poolTask).stream, (*poolTask).moveRegister, new(editor).step} {
			rng := rand.New(rand.NewPCG(p.w.seed, uint64(3000+10*i+k)))
			t := &poolTask{task{w: p.w, m: m, rng: rng, pause: 1500 * time.Millisecond}, p}
			p.w.tasks = append(p.w.tasks, &t.task)
			tasks.Go(func() { t.repeat(step, end) })
		}
	}
}

type command func(context.Context, *admin.Client) error

// command runs one command on the operator's machine.
func (p *poolRun) command(ctx context.Context, do command) error {
	ctx, cancel := context.WithTimeout(ctx, operatorWait)
	defer cancel()
	c, err := admin.Dial(ctx, p.w.memberAddresses(), admin.Options{Dial: p.w.net.host(operatorHost).Dial})
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// await repeats a command until it succeeds. It is for times without faults.
func (p *poolRun) await(what string, do command) bool {
	for start := time.Now(); p.w.ok(); time.Sleep(time.Second) {
		if err := p.command(context.Background(), do); err == nil {
			break
		} else if time.Since(start) > 2*time.Minute {
			p.w.fail("waited two minutes for %s: %v", what, err)
		}
	}
	return p.w.ok()
}

func (w *world) memberAddresses() (addrs []string) {
	for _, n := range w.members() {
		addrs = append(addrs, addrOf(n.id))
	}
	return addrs
}

func (p *poolRun) shutDown() {
	p.stop()
	p.background.Wait()
	for _, n := range p.storage {
		n.crash(false)
	}
}
