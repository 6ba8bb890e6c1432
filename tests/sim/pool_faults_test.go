package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"dfs/admin"
	pooldisk "dfs/pool/disk"
)

const poolFaultsEvery = 1500 * time.Millisecond

// poolSchedule injects the pool's faults beside the others.
type poolSchedule struct {
	schedule
	p *poolRun
	// Only the victim rots or is lost, because one spare shard survives no more. A lost victim gets a successor once the
	// table lists no copy on it, and all data has a spare shard again.
	victim   *poolDisk
	draining bool
}

// disturb runs both schedules. Most seeds have fewer of the other faults, so that healing gets its turn.
func (p *poolRun) disturb(others *schedule) {
	s := &poolSchedule{p: p,
		w: p.w, rng: rand.New(rand.NewPCG(p.w.seed, 5)), end: others.end, ill: others.ill}
	every := faultsEvery << s.rng.IntN(4)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { others.run(faultsFor, every) })
	faults := []func(){s.rotDisk, s.rotDisk, s.rotDisk, s.loseDisk, s.hangDisk, s.hangDisk, s.breakDisk, s.drainDisk,
		s.crashStorage, s.crashStorage, s.cutStorage, s.cutStorage, s.killStream}
	if p.parity {
		faults = append(faults, s.rotHead, s.loseDisk)
		wg.Go(s.newRearranger().run)
	}
	for until := time.Now().Add(faultsFor); time.Now().Before(until) && p.w.ok(); {
		time.Sleep(time.Duration(s.rng.Int64N(int64(2 * poolFaultsEvery))))
		if s.victim == nil || s.victim.isLost() && !p.audit.hasCopies(s.victim) && p.audit.survivesALoss() {
			s.victim = s.usedDisk()
		}
		pick(s.rng, faults)()
	}
}

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

// usedDisk draws a disk, and prefers one with copies.
func (s *poolSchedule) usedDisk() (d *poolDisk) {
	for range 5 {
		if d = pick(s.rng, s.p.remainingDisks()); s.p.audit.hasCopies(d) {
			break
		}
	}
	return d
}

func (s *poolSchedule) rotDisk() {
	if s.victim.isLost() {
		return
	}
	s.victim.rotten.Store(true)
	bits := 1 + s.rng.IntN(20)
	for range bits {
		if _, ok := s.victim.RotCopy(); !ok {
			return
		}
	}
	s.w.fault("pool disk rots", "%d bits of %v", bits, s.victim)
}

// rotHead damages a head, which rotDisk hits only rarely.
func (s *poolSchedule) rotHead() {
	s.victim.rotten.Store(true)
	if head := s.victim.lastHead.Load(); head != nil && !s.victim.isLost() && s.victim.RotBlock(*head) > 0 {
		s.w.fault("head rots", "on %v", s.victim)
	}
}

// loseDisk destroys a disk, and later puts an empty one beside it.
func (s *poolSchedule) loseDisk() {
	d := s.victim
	if !s.p.audit.hasCopies(d) || d.lost.Swap(true) {
		return
	}
	s.w.fault("pool disk lost", "%v", d)
	d.Cut()
	at, delay := d.place.Load(), s.between(time.Second, 20*time.Second)
	if s.p.parity { // a layout narrows only after that time
		delay += narrowAfter
	}
	s.later(delay, func() { s.p.newDisk(at.node, at.bay) })
}

func (s *poolSchedule) hangDisk() {
	d, length := s.usedDisk(), s.between(100*time.Millisecond, 8*time.Second)
	if s.rng.IntN(8) == 0 {
		length += pooldisk.HangAfter
	}
	s.w.fault("pool disk hangs", "%v for %v", d, length)
	d.Hang()
	s.later(length, d.Resume)
}

// breakDisk fails one operation. The operator later adds the disk again, and once more after a hang.
func (s *poolSchedule) breakDisk() {
	d, length := s.usedDisk(), s.between(time.Second, 10*time.Second)
	s.w.fault("pool disk error", "%v for %v", d, length)
	d.ErrorsIn(1+s.rng.IntN(5), 1)
	s.later(length, func() {
		d.ErrorsIn(1, 0)
		d.added.Store(false)
		// A node probes a disk before it marks the disk as failed. A hang delays that probe past the first add.
		d.AwaitResume()
		d.added.Store(false)
	})
}

// drainDisk drains at most one disk of a run, so that the others can always hold three copies.
func (s *poolSchedule) drainDisk() {
	if s.draining {
		return
	}
	s.draining = true
	d := s.usedDisk()
	s.later(0, func() {
		err := s.p.command(context.Background(), func(ctx context.Context, c *admin.Client) error {
			_, err := c.DrainDisk(ctx, d.String(), false)
			return err
		})
		s.w.fault("pool disk drains", "%v: error %v", d, err)
	})
}

// crashStorage kills a storage node, or cuts its power, also within an operation of its disk.
func (s *poolSchedule) crashStorage() {
	n, length := pick(s.rng, s.p.storage), s.between(200*time.Millisecond, 15*time.Second)
	power, within := s.rng.IntN(4) > 0, 1+s.rng.IntN(8)
	if n.ill.Swap(true) {
		return
	}
	s.later(0, func() {
		kind := "storage node killed"
		if disks := n.bay.list(); power && len(disks) > 0 {
			kind = "power lost at a storage node"
			disks[0].FailIn(within)
			select {
			case <-disks[0].Lost():
			case <-time.After(2 * time.Second):
			}
		}
		s.w.fault(kind, "%s for %v", n.id, length)
		s.interrupt(n, power, length)
	})
}

// interrupt crashes a storage node that the caller has marked as ill, and starts it again later.
func (s *poolSchedule) interrupt(n *storageNode, power bool, length time.Duration) {
	n.crash(power)
	s.later(length, func() {
		n.start()
		n.ill.Store(false)
	})
}

// cutStorage cuts one direction between a storage node and another machine, and may break their connections.
func (s *poolSchedule) cutStorage() {
	a, b := pick(s.rng, s.p.storage).id, pick(s.rng, s.machines())
	if s.rng.IntN(2) == 0 {
		a, b = b, a
	}
	length, reset := s.between(50*time.Millisecond, 12*time.Second), s.rng.IntN(2) == 0
	s.w.fault("storage node cut off", "%s to %s for %v", a, b, length)
	s.w.net.cut(a, b, true)
	s.later(length, func() {
		if reset {
			s.w.net.reset(a, b)
		}
		s.w.net.cut(a, b, false)
	})
}

// killStream kills the next file server that is in a bulk write.
func (s *poolSchedule) killStream() {
	length := s.between(10*time.Millisecond, 3*time.Second)
	delay := s.between(0, 10*time.Millisecond)
	s.later(0, func() {
		select {
		case m := <-s.p.streams.writing:
			if time.Sleep(delay); m.crash() {
				s.w.fault("file server killed", "%s in a bulk write, for %v", m.name, length)
				s.p.count(streamKilled, 1)
				s.later(length, func() { s.w.startMount(m) })
			}
		case <-s.end:
		}
	})
}
