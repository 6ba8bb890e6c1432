package sim

import (
	"math/bits"
	"slices"
	"time"
)

// mayBeAbsent reports whether the mount with this index is a full mount. The others are fenced when their lease
// expires, as released mounts and the nodes' file services are. One seed in six has only those, and two have a mixture.
func (w *world) mayBeAbsent(index int) bool {
	switch w.seed % 6 {
	case 0:
		return false
	case 2, 5:
		return index != 1
	}
	return true
}

// leave takes a mount off the network, and reports whether it was present. A sleeping mount's programs stop too.
func (m *mount) leave(sleeps bool) bool {
	if m.isAway.Swap(true) {
		return false
	}
	m.host.unplug(true)
	if sleeps {
		m.freeze()
	}
	return true
}

func (m *mount) comeBack() {
	m.host.unplug(false)
	m.thaw()
	m.isAway.Store(false)
}

func (m *mount) awaitReturn() {
	for m.isAway.Load() {
		time.Sleep(50 * time.Millisecond)
	}
}

// sendAway lets a mount sleep, or lose its link, for more than a lease.
func (s *schedule) sendAway() {
	m, gap := pick(s.rng, s.w.mounts), s.between(lease, quorumWait)
	sleeps := s.rng.IntN(2) == 0
	if m.leave(sleeps) {
		s.w.fault(gapKind(sleeps), "%s for %v", m.name, gap)
		s.later(gap, m.comeBack)
	}
}

func gapKind(sleeps bool) string {
	if sleeps {
		return "file server asleep"
	}
	return "file server without a link"
}

// mountSet has a bit for each index of world.mounts.
type mountSet uint8

func (w *world) noteLeaseless() {
	for _, m := range w.mounts {
		if s, _, _ := m.now(); s == nil || s.Clerk().LeaseLeft() <= 0 {
			m.leaseless.Store(int64(w.since()))
		}
	}
}

// absentSince returns the mounts that may have been absent since then. A lease expires first at its mount.
func (w *world) absentSince(then time.Duration) (absent mountSet) {
	for i, m := range w.mounts {
		if m.mayBeAbsent && time.Duration(m.leaseless.Load()) >= then-watchEvery {
			absent |= 1 << i
		}
	}
	return absent
}

// readWithoutAbsent is step for a snapshot, which does not wait for an absent mount. It holds a prefix of that mount's
// changes, and the others stay pending.
func (s state) readWithoutAbsent(o op) (after []state) {
	index := bits.TrailingZeros8(uint8(o.misses))
	o.misses &^= 1 << index
	after = step(s, o)
	visible := state{base: s.base, pend: slices.Clone(s.pend)}
	var hidden []op
	for i, p := range slices.Backward(s.pend) {
		if mountOf(p.owner) != index {
			continue
		}
		visible.pend = slices.Concat(visible.pend[:i], visible.pend[i+1:])
		hidden = slices.Concat([]op{p}, hidden)
		for _, t := range step(visible, o) {
			after = append(after, state{base: t.base, pend: slices.Concat(t.pend, hidden)})
		}
	}
	return after
}

// mountOf is the inverse of mount.owner.
func mountOf(owner int) (index int) { return owner/100 - 1 }
