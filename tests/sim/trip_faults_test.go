package sim

import (
	"context"
	"sync"
	"time"

	"dfs/fs"
)

// upset is a fault that comes on top of a gap.
type upset string

const (
	handoverInGap     upset = "leadership handed over in a gap"
	crashInGap        upset = "leader crashed in a gap"
	crashInRescue     upset = "leader crashed in a rescue"
	gapInRescue       upset = "link lost in a rescue"
	deposedWithRival  upset = "deposed leader stays with the rival"
	deposedWithLaptop upset = "deposed leader stays with the laptop"
)

var upsets = []upset{handoverInGap, crashInGap, crashInRescue, gapInRescue, deposedWithRival, deposedWithLaptop}

func (j *journey) startUpset(s *tripState, others *sync.WaitGroup) {
	delay, jitter := j.upTo(s.gap), j.upTo(300*time.Millisecond)
	after := func(delay time.Duration, do func()) {
		others.Go(func() {
			time.Sleep(delay)
			j.w.fault(string(s.upset), "%v after the laptop left", time.Since(s.left))
			do()
		})
	}
	inRescue := func(do func()) {
		others.Go(func() {
			time.Sleep(s.gap)
			if j.awaitRescue(jitter / 50) {
				after(0, do)
			}
		})
	}
	switch s.upset {
	case handoverInGap:
		after(delay, j.handOver)
	case crashInGap:
		after(delay, j.crashLeader)
	case crashInRescue:
		inRescue(j.crashLeader)
	case gapInRescue:
		inRescue(j.leaveAgain)
	case deposedWithRival:
		after(s.rivalAfter-jitter, func() { j.depose(j.rival.m, j.laptop.m) })
	case deposedWithLaptop:
		after(s.gap-jitter, func() { j.depose(j.laptop.m, j.rival.m) })
	}
}

// awaitRescue returns delay after a rescue has begun, and reports whether that rescue is still under way.
func (j *journey) awaitRescue(delay time.Duration) bool {
	s, _, _ := j.laptop.m.now()
	isRescuing := func() bool { return s.Live() && s.RescueState().Waiting.Count > 0 }
	for began := time.Now(); !isRescuing() && time.Since(began) < returnMax; {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(delay)
	if !isRescuing() {
		return false
	}
	j.w.count(rescueInterrupted)
	return true
}

func (j *journey) handOver() {
	if _, r := j.w.leader(); r != nil {
		_ = r.TransferLeadership(context.Background(), "") // a trip is valid without the handover too
	}
}

func (j *journey) crashLeader() {
	if n, _ := j.w.leader(); n != nil {
		n.crash(0, true)
		time.Sleep(2 * time.Second)
		j.w.restart(n, 0)
	}
}

// leaveAgain also lets the rival read the whole tree, which ends the session that was rescuing.
func (j *journey) leaveAgain() {
	j.laptop.m.leave(false)
	defer j.laptop.m.comeBack()
	if _, err := j.rivalClient().tree(fs.RootIno, ""); err != nil {
		j.w.fail("the rival cannot list the tree: %v", err)
	}
}

// depose splits the cluster for two leases. One mount reaches only the old leader, and the other only the majority.
func (j *journey) depose(follower, other *mount) {
	old, _ := j.w.leader()
	if old == nil {
		return
	}
	split := func(isCut bool) {
		cut := func(a, b string) {
			j.w.net.cut(a, b, isCut)
			j.w.net.cut(b, a, isCut)
		}
		cut(old.id, other.name)
		for _, n := range j.w.members() {
			if n != old {
				cut(n.id, old.id)
				cut(n.id, follower.name)
			}
		}
	}
	split(true)
	time.Sleep(2 * lease)
	split(false)
}

// meetReturn lets the rival's request and the laptop's hello reach the leader at about the same time. Slow links
// stretch the commit of the fence or of the mark, so that the hello often arrives within it.
func (j *journey) meetReturn(s *tripState) {
	const laptopDelay, nodeDelay = 10 * time.Millisecond, 20 * time.Millisecond
	w, laptop := j.w, j.laptop.m
	leader, _ := w.leader()
	for _, n := range w.members() {
		w.net.reset(laptop.name, n.id)
		defer w.net.slow(laptop.name, n.id, w.net.slow(laptop.name, n.id, laptopDelay))
		if leader != nil && n != leader {
			defer w.net.slow(leader.id, n.id, w.net.slow(leader.id, n.id, nodeDelay))
		}
	}
	laptop.comeBack()
	for began := time.Now(); leader != nil && time.Since(began) < returnMax; time.Sleep(time.Millisecond) {
		if w.net.isConnected(laptop.name, leader.id) {
			break
		}
	}
	time.Sleep(j.upTo(30 * laptopDelay))
	w.note("%s is connected", laptop.name)
	_ = j.compete(s, j.rng) // the laptop may be in the way
}

// takeSnapshot must neither wait for the absent laptop, nor end its session.
func (j *journey) takeSnapshot(s *tripState, delay time.Duration) {
	time.Sleep(delay)
	o := j.w.operator
	defer o.disconnect()
	ctx, cancel := context.WithTimeout(context.Background(), operatorWait)
	defer cancel()
	err := o.connect(ctx)
	if err == nil {
		err = o.take(ctx)
	}
	if err != nil && j.isCalm(s) {
		j.w.fail("a snapshot in a gap: %v", err)
	}
}
