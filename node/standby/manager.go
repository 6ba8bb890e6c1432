// Package standby keeps a replica of a lone voter's store on one of the node's pool disks. It decides where standbys
// run, and starts their processes. Package raftstore feeds them.
//
// The node has one current standby. If that stops or should move, the node builds one successor, which then takes over.
// Other standbys are leftovers, such as one on a disk that returns. Each is run and judged too, because it may be newer
// than the store. One that works spares the build of a successor.
//
// # Contract
//
// Writers wait for a standby only while it makes progress, and no fault of one stops the node.
// Only a standby's own goroutine touches its disk.
//
// Manager.EraseLimit keeps the pool's disks from erasing what a standby may point to (spec/standby.pml). A standby counts
// from the moment at which its build begins. The node remembers it before it is whole, so it counts after a restart too.
//
// The store's capacity is at most what the disk of a working standby can hold. A stopped or missing one sets no limit.
//
// A whole standby is removed only in two cases. Another one follows the log and has caught up. Or none is wanted,
// because the owner has turned it off, or the cluster works with a second voter. After a recovery, and while the store
// is marked as old, a standby may have more than the store. Then none is removed.
//
//	draft ── whole ──► unjudged ──► following ──► behind, once the node's log no longer reaches it
//	                      └───────► ahead, which proves the store old
//
// While changes may be acknowledged without a standby, the other disks have a newest.Minimum. By that, dfs node adopt knows
// that the standby is outdated.
//
// Manager.mu is a leaf lock, but for the figures that a disk keeps in memory.
package standby

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore/newest"
	"dfs/blockstore/raftstore"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/auth/vault"
	"dfs/internal/space"
	"dfs/internal/space/diskspace"
	"dfs/node/storage"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

// Rounds are more frequent while the node's disks open.
const roundEvery, earlyRoundEvery = time.Second, 100 * time.Millisecond

// Options are the parts of a node that a Manager uses.
type Options struct {
	Data    string // the store's directory
	Replica *raftstore.Node
	Source  standbyfeed.Source
	Start   Starter
	Owner   *diskspace.Owner // of the store's disk
	Disks   func() []storage.DiskInfo
	// StoreDrives names the drives below the store. It is empty if they are unknown.
	StoreDrives func() []string
	// Passphrase returns the cluster's, from memory. It is zero if there is none.
	Passphrase func() vault.Recipient
	// MarkOld marks the store as older than a standby, whose last entry was written at the given time.
	MarkOld func(ctx context.Context, disk slot.DiskID, written time.Time) error
	// Inspect reads a standby that does not run.
	Inspect func(dir string) (newest.Version, error)
	Log     *slog.Logger
}

// Manager keeps a node's standby.
type Manager struct {
	opt        Options
	protection vault.State // of the store
	memory     memory
	wake       chan struct{} // asks for a round
	wg         sync.WaitGroup
	limiting   atomic.Pointer[space.StandbyDisk] // nil unless a standby follows the log
	wasAhead   atomic.Bool                       // some standby was, since the node's start

	mu sync.Mutex
	planner
}

// New returns a Manager. It must precede the start of the replica, which would otherwise cut the log that a standby needs.
func New(opt Options) *Manager {
	m := &Manager{opt: opt, protection: protectionOf(opt.Data), memory: memory{dir: opt.Data}, wake: make(chan struct{}, 1)}
	m.open, m.started = map[slot.DiskID]*openDisk{}, time.Now()
	status := opt.Replica.Status()
	m.memory.startIndex = max(status.LastLogIndex, status.CheckpointIndex)
	if remembered, exists := m.memory.load(); exists {
		m.current = &standby{diskRef: remembered, progress: standbyfeed.Progress{Moved: time.Now()}}
		opt.Owner.LimitStore(diskspace.PresentCapacity)
	}
	opt.Source.Expect(m.expected(&situation{now: time.Now(), patience: patienceMax}))
	return m
}

// Run works until ctx ends. It then sends the standby its last entries, but waits only briefly for a hanging disk.
func (m *Manager) Run(ctx context.Context) {
	for ctx.Err() == nil {
		m.round(ctx)
		pause := roundEvery
		if time.Since(m.started) < settleWait {
			pause = earlyRoundEvery
		}
		select {
		case <-time.After(pause):
		case <-m.wake:
		case <-ctx.Done():
		}
	}
	ended := make(chan struct{})
	go func() {
		m.wg.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(2 * exitWait):
	}
}

func (m *Manager) round(ctx context.Context) {
	s := m.observe()
	if !s.hasPool {
		return
	}
	m.memory.noteDisks(s.disks, m.opt.Replica.Applied())
	m.mu.Lock()
	m.followDisks(ctx, s)
	m.update(s)
	p := m.plan(s)
	m.carryOut(p, s)
	m.tendDisks(s)
	m.tendMinimums(s)
	m.limitStore(s)
	m.opt.Source.Expect(m.expected(s))
	current := m.current
	m.mu.Unlock()

	var err error
	if current != nil {
		err = m.memory.store(current.diskRef)
	} else if p.removesAll {
		err = m.memory.clear()
	}
	if err == nil && p.proof != nil {
		err = m.opt.MarkOld(ctx, p.proof.DiskID, p.proof.written)
	}
	if err != nil && ctx.Err() == nil {
		m.opt.Log.Warn("cannot record the state of the standby, and will retry", "error", err)
	}
}

// followDisks ends the standbys of a disk that has closed, and looks into one that has opened. It needs mu.
func (m *Manager) followDisks(ctx context.Context, s *situation) {
	for id, d := range m.open {
		if s.disk(id).Disk == d.Disk {
			continue
		}
		d.close()
		delete(m.open, id)
		m.all = slices.DeleteFunc(m.all, func(sb *standby) bool { return sb.disk == d })
		if m.current != nil && m.current.disk == d {
			m.current = &standby{diskRef: m.current.diskRef, progress: m.current.progress}
		}
	}
	for _, p := range s.disks {
		if p.Disk == nil || m.open[p.ID] != nil {
			continue
		}
		d := &openDisk{DiskID: p.ID, Path: p.Path, Disk: p.Disk}
		d.life, d.close = context.WithCancel(ctx)
		m.open[p.ID] = d
		m.wg.Go(func() { m.scan(d) })
	}
}

// carryOut needs mu.
func (m *Manager) carryOut(p plan, s *situation) {
	for _, sb := range p.remove {
		isReplaced := !p.removesAll && !sb.isObsolete() // without a pause, the next round would return to a preferred disk
		if s.hasStopped(sb) && (sb.state == draft || isReplaced) {
			sb.disk.noteFailure(errNoProgress, s.patience)
		}
		m.all = slices.DeleteFunc(m.all, func(other *standby) bool { return other == sb })
		m.wg.Go(func() { m.remove(sb) })
	}
	if p.removesAll {
		m.current = nil
	}
	if p.buildOn != nil {
		sb := m.open[p.buildOn.ID].newStandby("")
		sb.state = draft
		m.all = append(m.all, sb)
		p.start = append(p.start, sb)
	}
	for _, sb := range p.start {
		life, stop := context.WithCancel(sb.disk.life)
		sb.stop, sb.ended = stop, make(chan struct{})
		m.wg.Go(func() {
			defer close(sb.ended)
			m.keepRunning(life, sb, s.patience)
		})
	}
}

// tendDisks withholds the room of standbys from the pool, and lets the passphrase open their disks. It needs mu.
func (m *Manager) tendDisks(s *situation) {
	for id, d := range m.open {
		var room disk.StandbyRoom
		var passphrase vault.Recipient
		hasStandby := false
		for _, sb := range m.all {
			if sb.disk != d {
				continue
			}
			hasStandby, passphrase = true, s.passphrase
			if !sb.isObsolete() {
				room.Bytes += s.disk(id).roomBytes
				room.UsedBytes += sb.progress.UsedBytes
			}
		}
		d.SetStandbyRoom(room)
		isUnknown := !d.isScanned || hasStandby && passphrase.Public == ""
		if d.Protection().State.IsEncrypted() && !isUnknown && d.wrap.isDue(passphrase) {
			m.wg.Go(func() { m.keepPassphrase(d, passphrase) })
		}
	}
}
