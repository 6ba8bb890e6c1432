package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	dfsnode "dfs/node"
	pooldisk "dfs/pool/disk"
	"dfs/tests/support/simdisk"
)

// poolDisk is a pool disk. No two have the same path, so the path finds the disk in the table.
type poolDisk struct {
	*simdisk.Disk
	audit *audit
	path  string
	place atomic.Pointer[place]

	added   atomic.Bool // its node uses it, as far as the operator knows
	tending atomic.Bool // a command of the operator is under way
	lost    atomic.Bool
	rotten  atomic.Bool

	lastHead atomic.Pointer[[]byte] // the block with the last head that was written
}

type place struct {
	node string
	bay  *bay
}

// newDisk puts an empty disk into a machine. The disks are small and unequal, so a run has many segments.
func (p *poolRun) newDisk(node string, b *bay) {
	p.mu.Lock()
	defer p.mu.Unlock()
	rng := rand.New(rand.NewPCG(p.w.seed, uint64(500+len(p.disks))))
	d := &poolDisk{Disk: simdisk.New(simdisk.NewPower(rng)), audit: p.audit, path: fmt.Sprint("/disk", len(p.disks))}
	d.SetRoom(cmp.Or(p.outset.diskMiB, 128+rng.IntN(256)) << 20 / 4096)
	b.insert(node, d)
	p.disks = append(p.disks, d)
}

func (p *poolRun) allDisks() []*poolDisk {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.disks)
}

func (p *poolRun) remainingDisks() []*poolDisk {
	return slices.DeleteFunc(p.allDisks(), (*poolDisk).isLost)
}

func (d *poolDisk) isLost() bool { return d.lost.Load() }

// String returns the disk's name in commands.
func (d *poolDisk) String() string { return d.place.Load().node + ":" + d.path }

// bay holds the pool disks of one machine.
type bay struct {
	mu    sync.Mutex
	disks []*poolDisk
}

var _ pooldisk.Machine = (*bay)(nil)

func (b *bay) insert(node string, d *poolDisk) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.disks = append(b.disks, d)
	d.place.Store(&place{node, b})
	d.added.Store(false)
}

func (b *bay) list() []*poolDisk {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.disks),
		func(d *poolDisk) bool { return d.isLost() || d.place.Load().bay != b })
}

func (b *bay) FileSystem(path string) (string, error) { return path, nil }

func (b *bay) IsMountPoint(string) bool { return true }

func (b *bay) Drives(string) []string { return nil }

func (b *bay) Open(path string) (pooldisk.Dir, error) {
	for _, d := range b.list() {
		if d.path == path {
			dir, err := simdisk.Mounts{path: d.Disk}.Open(path)
			return auditedDir{dir, d}, err
		}
	}
	return nil, syscall.ENOENT
}

// cut ends all I/O of the machine's process.
func (b *bay) cut() {
	for _, d := range b.list() {
		d.Cut()
	}
}

// restore gives the disks to the next process.
func (b *bay) restore(powerLost bool) {
	for _, d := range b.list() {
		time.Sleep(time.Millisecond) // in virtual time, this waits for the calls that Close has left behind
		if powerLost {
			d.Lose(simdisk.Torn)
		}
		if !d.isLost() {
			d.Restore()
		}
	}
}

// storageNode is a machine with pool disks and no store.
type storageNode struct {
	w    *world
	id   string
	host *host
	bay  bay
	ill  atomic.Bool // the fault that sets this may use run
	run  *dfsnode.Storage
}

func (n *storageNode) start() {
	n.host.start()
	fatal := func(err error) { n.w.fail("storage node %s: %v", n.id, err) }
	var err error
	n.run, err = dfsnode.StartStorage(dfsnode.Options{ID: blockstore.NodeID(n.id), Listen: addrOf(n.id),
		Data: filepath.Join(n.w.dir, n.id), Join: n.w.memberAddresses(), Logger: n.w.logger(n.id), Fatal: fatal,
		Host: dfsnode.Host{Listen: n.host.Listen, Dial: n.host.Dial, Disks: &n.bay}, EraseAfter: eraseAfter}, nil)
	if err != nil {
		fatal(err)
	}
}

func (n *storageNode) crash(power bool) {
	if n.run == nil {
		return
	}
	n.host.kill(power)
	n.bay.cut()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.run.Close(ctx)
	n.run = nil
	n.bay.restore(power)
}

// tendDisks is the operator's care of the disks. It adds new, moved and repaired disks, and forgets lost ones.
func (p *poolRun) tendDisks(ctx context.Context) {
	for retry.Sleep(ctx, time.Second) == nil {
		p.moveDisks()
		for _, d := range p.allDisks() {
			_, listed := p.audit.find(d)
			do := d.add
			if d.isLost() {
				do = d.forget
			}
			due := d.isLost() && listed && !p.audit.hasCopies(d) || !d.isLost() && !d.added.Load()
			if !due || d.tending.Swap(true) {
				continue
			}
			p.background.Go(func() {
				defer d.tending.Store(false)
				p.w.note("the operator adds or forgets disk %v: error %v", d, p.command(ctx, do))
			})
		}
	}
}

// moveDisks moves the disks of replaced members into the newest member.
func (p *poolRun) moveDisks() {
	members := p.w.members()
	heir := members[len(members)-1]
	for _, n := range p.w.everyNode() {
		n.mu.Lock()
		off := chans.Closed(n.unwound)
		n.mu.Unlock()
		for _, d := range n.bay.list() {
			if off && n.isGone() {
				p.w.fault("pool disk moved", "%v to %s", d, heir.id)
				heir.bay.insert(heir.id, d)
			}
		}
	}
}

func (d *poolDisk) add(ctx context.Context, c *admin.Client) error {
	d.added.Store(true) // before the call, because a fault may reset it meanwhile
	_, err := c.AddDisk(ctx, addrOf(d.place.Load().node), d.path)
	if err != nil && !errors.Is(err, errors.KindExist) {
		d.added.Store(false)
	}
	return err
}

func (d *poolDisk) forget(ctx context.Context, c *admin.Client) error {
	listed, _ := d.audit.find(d)
	_, err := c.ForgetDisk(ctx, listed.ID.String(), false)
	return err
}
