package partition

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"dfs/admin"
	"dfs/tests/check"
	"dfs/tests/harness"
)

const (
	// snapshotsUnderFaults bounds the snapshots that a round requests while its faults last.
	snapshotsUnderFaults = 2
	// snapshotsKept is the number of earlier rounds' snapshots that a round leaves alone.
	snapshotsKept = 2
)

// snapshot is one that the operator has requested.
type snapshot struct {
	name     string
	dir      string // of the round that took it
	reads    []snapshotRead
	unsynced map[*client]*check.Operation // each client's oldest unsynced operation at the request
	taken    bool                         // false while the request's outcome is unknown
	contents map[string]string            // at the first read; nil before that
	removing bool                         // a removal was requested, so it may be gone
	removed  bool                         // the removal has succeeded
}

// operator takes and removes snapshots with the dfs command during one round.
type operator struct {
	*run
	r       *rand.Rand
	cluster string // the addresses at the round's start; the nemesis may replace a node meanwhile
	calm    chan struct{}
	ended   sync.WaitGroup
	expired map[*harness.Mount]int // each mount's expired leases before the faults
}

// operate takes a snapshot and reads it before the faults begin. It then takes and removes more in the background.
func (s *run) operate(seed uint64) *operator {
	s.w.t.Helper()
	o := &operator{run: s, r: rand.New(rand.NewPCG(seed, 2)), cluster: s.w.c.Addresses(), calm: make(chan struct{})}
	o.expired = o.expiredByMount()
	earlier := slices.Clone(s.w.snapshots)
	s.w.within(s, "the snapshot before the faults", time.Now(), func() {
		if first, err := o.take(); err != nil {
			o.wrong("no snapshot could be taken before the faults: %v", err)
		} else {
			o.read(first)
		}
	})
	o.r.Shuffle(len(earlier), func(i, j int) { earlier[i], earlier[j] = earlier[j], earlier[i] })
	removals := rand.New(rand.NewPCG(seed, 3))
	o.ended.Go(func() {
		for _, old := range earlier[min(snapshotsKept, len(earlier)):] {
			o.pause(removals)
			old.removing = true
			old.removed = o.command("rm", old.name) == nil
		}
	})
	o.ended.Go(func() {
		for i := 0; i < snapshotsUnderFaults && o.pause(o.r); i++ {
			_, _ = o.take() // the list after the faults settles the outcome
		}
	})
	return o
}

// pause waits a moment, and reports whether the faults still last.
func (o *operator) pause(r *rand.Rand) bool {
	select {
	case <-o.calm:
		return false
	case <-time.After(time.Duration(r.IntN(600)) * time.Millisecond):
		return true
	}
}

func (o *operator) command(verb, name string) error {
	if out, err := o.w.c.TryBoth("snapshot", verb, "--cluster", o.cluster, name); err != nil {
		o.w.t.Logf("dfs snapshot %s %s: %v\n%s", verb, name, err, out)
		return err
	}
	return nil
}

func (o *operator) take() (*snapshot, error) {
	s := &snapshot{name: fmt.Sprint("s", o.w.values.Add(1)), dir: o.dir, reads: beginSnapshotReads(o.history)}
	s.unsynced = o.oldestUnsynced()
	o.w.snapshots = append(o.w.snapshots, s)
	if err := o.command("create", s.name); err != nil {
		return nil, err
	}
	s.exists()
	return s, nil
}

// read reads a snapshot through one of the mounts. The first read goes into the history, and later ones must equal it.
func (o *operator) read(s *snapshot) {
	mounts := o.w.mounts
	if o.w.scripted {
		mounts = mounts[:steadyMounts]
	}
	m := one(o.r, mounts)
	contents, err := readRound(m.Path(".dfs", "snapshots", s.name, s.dir))
	switch {
	case err != nil:
		o.wrong("snapshot %s: %v", s.name, err)
	case s.contents == nil:
		s.contents = contents
		o.allowForAbsence(s)
		if err := s.fillReads(); err != nil {
			o.wrong("snapshot %s: %v", s.name, err)
		}
		o.w.tally.Add("snapshots checked", 1)
	case !maps.Equal(s.contents, contents):
		o.wrong("snapshot %s has changed, as read through %s", s.name, m.Dir)
	}
}

// end waits for the requests under way, checks the list of snapshots, and reads them all. The faults must be healed.
func (o *operator) end() {
	w := o.w
	w.t.Helper()
	close(o.calm)
	w.within(o.run, "the operator's last command", time.Now(), o.ended.Wait)
	listed := w.listSnapshots()
	w.snapshots = slices.DeleteFunc(w.snapshots, func(s *snapshot) bool {
		there := slices.ContainsFunc(listed, func(l admin.Snapshot) bool { return l.Name == s.name })
		switch {
		case there && s.removed:
			o.wrong("snapshot %s is listed after its removal", s.name)
		case there && !s.taken:
			s.exists()
		case !there && s.taken && !s.removing:
			o.wrong("snapshot %s is gone, and nobody removed it", s.name)
		case !there && s.removing:
			w.tally.Add("snapshots removed", 1)
		}
		return !there
	})
	w.within(o.run, "the reading of snapshots", time.Now(), func() {
		for _, s := range w.snapshots {
			if !s.removing { // a removal that failed may yet take effect
				o.read(s)
			}
		}
	})
}

func (w *world) listSnapshots() (list []admin.Snapshot) {
	w.t.Helper()
	must(w.t, json.Unmarshal([]byte(w.c.Run("snapshot", "ls", "--json")), &list))
	return list
}

// fsckSnapshot checks the round's last snapshot, which was taken under its faults, on the nodes in turn.
func (w *world) fsckSnapshot() {
	w.t.Helper()
	if len(w.snapshots) == 0 {
		return
	}
	name, node := w.snapshots[len(w.snapshots)-1].name, w.c.Nodes[w.rounds%len(w.c.Nodes)]
	if out, err := w.c.Try("fsck", "--snapshot", name, "--node", node.ID); err != nil {
		w.t.Errorf("%v\n%s", err, out)
	}
}

// removeSnapshots runs when nothing writes any more. With one snapshot left, the cluster's count of held space must
// become what that snapshot alone holds. With none it must become 0.
func (w *world) removeSnapshots() {
	w.t.Helper()
	list := w.listSnapshots()
	if len(list) == 0 {
		return
	}
	for _, s := range list[1:] {
		w.c.Run("snapshot", "rm", s.Name)
	}
	harness.Eventually(w.t, patience, "an exact count of the space that the last snapshot holds", func() bool {
		last := w.listSnapshots()[0]
		return last.HeldBytes > 0 && w.holds(last.HeldBytes)
	})
	w.c.Run("snapshot", "rm", list[0].Name)
	harness.Eventually(w.t, patience, "the space of the snapshots to be free", func() bool { return w.holds(0) })
}

// holds reports whether dfs status counts exactly so many bytes for the snapshots.
func (w *world) holds(bytes uint64) bool {
	w.t.Helper()
	var status struct{ Snapshots *admin.SnapshotStatus }
	out, err := w.c.Try("status", "--json")
	return err == nil && json.Unmarshal([]byte(out), &status) == nil &&
		status.Snapshots != nil && status.Snapshots.HeldBytes == bytes
}
