package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/blockrpc"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/wal"
)

const (
	operatorHost = "operator"
	// operatorPause is the longest time between two steps of the operator, and operatorWait bounds one step.
	operatorPause = 2 * time.Second
	operatorWait  = 15 * time.Second
	// snapshotsKept is the number of snapshots at which the operator removes one instead of taking one.
	snapshotsKept = 4
	// snapshotOwner is the session that a snapshot's reads have in the history. No mount has that number.
	snapshotOwner = 1
)

// snapshot is what the operator knows of one snapshot.
type snapshot struct {
	admin.Snapshot
	call, ret time.Duration // it was taken between these times
	absent    mountSet      // that may have been absent meanwhile
	first     *image        // its blocks at the first read; nil before that
	removing  bool          // a removal was requested, so the snapshot may be gone
}

func (s *snapshot) view() blockstore.View { return blockstore.View(s.Index) }

// snapshotCounts says how much of a run's snapshots was checked.
type snapshotCounts struct{ Checked, Reread, Removed int }

// operator takes, reads and removes snapshots from a machine of its own. One goroutine uses it at a time.
type operator struct {
	w   *world
	rng *rand.Rand

	client  *admin.Client // nil while there is no connection
	cluster *cluster.Cluster
	reader  blockstore.SnapshotReader

	requested map[string]time.Duration // when each name was requested
	removed   map[uint64]bool          // by index
	snapshots []*snapshot
	counts    snapshotCounts
}

func (w *world) newOperator() *operator {
	w.net.host(operatorHost).start()
	return &operator{w: w, rng: rand.New(rand.NewPCG(w.seed, 4)), requested: map[string]time.Duration{}, removed: map[uint64]bool{}}
}

// run does steps until end is closed.
func (o *operator) run(end <-chan struct{}) {
	defer o.disconnect()
	for {
		select {
		case <-end:
			return
		case <-time.After(time.Duration(1 + o.rng.Int64N(int64(operatorPause)))):
		}
		ctx, cancel := context.WithTimeout(context.Background(), operatorWait)
		if err := o.step(ctx); err != nil {
			o.w.note("operator: %v", err)
			o.disconnect() // the members may have changed
		}
		cancel()
	}
}

func (o *operator) step(ctx context.Context) error {
	if err := o.connect(ctx); err != nil {
		return err
	}
	if err := o.list(ctx); err != nil {
		return err
	}
	if len(o.snapshots) > 0 {
		o.rereadOnReplicas(ctx, o.snapshots[o.rng.IntN(len(o.snapshots))])
	}
	if o.rng.IntN(snapshotsKept) < len(o.snapshots)-1 || len(o.snapshots) >= snapshotsKept {
		return o.remove(ctx, o.snapshots[o.rng.IntN(len(o.snapshots))])
	}
	return o.take(ctx)
}

func (o *operator) connect(ctx context.Context) (err error) {
	if o.client != nil {
		return nil
	}
	var addrs []string
	for _, n := range o.w.members() {
		addrs = append(addrs, addrOf(n.id))
	}
	dial := o.w.net.host(operatorHost).Dial
	if o.cluster, err = cluster.Dial(addrs, cluster.Options{Dialer: dial}); err != nil {
		return err
	}
	if o.reader, err = blockrpc.NewSnapshotReader(o.cluster, blockrpc.ClientOptions{Log: o.w.logger(operatorHost)}); err != nil {
		return err
	}
	o.client, err = admin.Dial(ctx, addrs, admin.Options{Dial: dial})
	return err
}

func (o *operator) disconnect() {
	if o.client != nil {
		o.client.Close()
	}
	if o.cluster != nil {
		o.cluster.Close()
	}
	o.client, o.cluster = nil, nil
}

func (o *operator) take(ctx context.Context) error {
	name := fmt.Sprint("s", len(o.requested))
	o.requested[name] = o.w.since()
	o.w.note("snapshot %s is requested", name)
	taken, err := o.client.CreateSnapshot(ctx, name)
	if err != nil {
		return err
	}
	return o.read(ctx, o.adopt(taken))
}

// adopt notes a snapshot that is known to exist from now on.
func (o *operator) adopt(taken admin.Snapshot) *snapshot {
	o.w.note("snapshot %s has index %d", taken.Name, taken.Index)
	s := &snapshot{Snapshot: taken, call: o.requested[taken.Name], ret: o.w.since()}
	s.absent = o.w.absentSince(s.call)
	o.snapshots = append(o.snapshots, s)
	return s
}

func (o *operator) remove(ctx context.Context, s *snapshot) error {
	o.w.note("snapshot %s is being removed", s.Name)
	if o.w.pool != nil {
		o.w.pool.audit.checkSnapshot(s)
	}
	s.removing = true
	if err := o.client.RemoveSnapshot(ctx, s.Name); err != nil {
		return err
	}
	o.forget(s)
	return nil
}

func (o *operator) forget(s *snapshot) {
	o.removed[s.Index] = true
	o.counts.Removed++
	o.snapshots = slices.DeleteFunc(o.snapshots, func(other *snapshot) bool { return other == s })
}

// list checks the cluster's list of snapshots, which also settles the requests that failed with an unknown outcome.
// It then reads each snapshot that has not been read yet.
func (o *operator) list(ctx context.Context) error {
	listed, err := o.client.Snapshots(ctx)
	if err != nil {
		return err
	}
	for _, s := range slices.Clone(o.snapshots) {
		switch {
		case slices.ContainsFunc(listed, func(l admin.Snapshot) bool { return l.Index == s.Index }):
		case s.removing:
			o.forget(s)
		default:
			o.w.fail("snapshot %s is gone, and nobody removed it", s.Name)
		}
	}
	for _, l := range listed {
		if o.removed[l.Index] {
			o.w.fail("snapshot %s is listed after its removal", l.Name)
		} else if !slices.ContainsFunc(o.snapshots, func(s *snapshot) bool { return s.Index == l.Index }) {
			o.adopt(l)
		}
	}
	for _, s := range o.snapshots {
		if s.first == nil && !s.removing {
			if err := o.read(ctx, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// read reads a snapshot through the network, has fsck check it, and adds its contents to the history.
func (o *operator) read(ctx context.Context, s *snapshot) error {
	img, err := snapshotImage(ctx, s.view(), o.reader.Changes, o.reader.At(s.view()).Read)
	if err == nil && o.w.pool != nil {
		err = o.w.pool.readSnapshot(ctx, o.cluster, s, img)
	}
	if errors.Is(err, errors.KindStale) {
		o.w.fail("snapshot %s cannot be read, and nobody removed it: %v", s.Name, err)
	}
	if err != nil {
		return err
	}
	img.used = s.UsedBytes / wal.BlockSize
	s.first = img
	o.counts.Checked++
	o.w.whole(img)
	reads, err := o.w.space.readsOf(ctx, img)
	if err != nil {
		o.w.fail("snapshot %s: %v", s.Name, err)
	}
	for _, read := range reads {
		read.owner, read.call, read.ret, read.sure = snapshotOwner, s.call, s.ret, true
		read.misses = s.absent
		o.w.add(read, nil)
	}
	return nil
}

// rereadOnReplicas compares a snapshot with its first read on each replica that can serve it now.
func (o *operator) rereadOnReplicas(ctx context.Context, s *snapshot) {
	for _, n := range o.w.members() {
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		if err := o.reread(ctx, n, s); errors.Is(err, errors.KindStale) && !s.removing {
			o.w.fail("node %s has lost snapshot %s: %v", n.id, s.Name, err)
		}
		cancel()
	}
}

// reread compares a snapshot on one replica with its first read.
func (o *operator) reread(ctx context.Context, n *node, s *snapshot) error {
	if s.first == nil {
		return nil
	}
	r := n.replica()
	if r == nil {
		return fmt.Errorf("node %s does not run", n.id)
	}
	img, err := snapshotImage(ctx, s.view(), r.ChangesLocal, r.LocalAt(s.view()).ReadLocal)
	if n.replica() != r {
		return fmt.Errorf("node %s ended during the read", n.id)
	}
	if err != nil {
		return err
	}
	o.counts.Reread++
	if d := differ(s.first, img); d != "" {
		o.w.fail("snapshot %s has changed on node %s: %s", s.Name, n.id, d)
	}
	return nil
}
