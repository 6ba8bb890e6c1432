package partition

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"dfs/tests/harness"
	"dfs/tests/lossy"
)

// lossyDisks gives each node a disk that loses what it may at a loss of power.
func lossyDisks(w *world, c *harness.Cluster) {
	for _, n := range c.Nodes {
		must(w.t, os.MkdirAll(n.Data, 0o755))
		d, err := lossy.New(n.Data, w.t.TempDir())
		must(w.t, err)
		w.t.Cleanup(func() { w.closed(d.Close) })
		w.lossy[n] = d
	}
}

// closed calls what unmounts a disk until the kernel has let go of it.
func (w *world) closed(f func() error) {
	w.t.Helper()
	var err error
	for end := time.Now().Add(patience); time.Now().Before(end); {
		if err = f(); err == nil {
			return
		}
		time.Sleep(50 * time.Millisecond) // a process that was killed ends
	}
	w.t.Error(err)
}

// lossyFaults are faults of such disks.
func lossyFaults() []fault {
	return []fault{
		powerLoss(), powerLoss(),
		{"power losses of one node", orderNodes, false, loseOne}, failingDisk(),
		{"kills", orderNodes, false, killLeader}, {"leader pauses", orderFirst, false, pauseLeader},
	}
}

func powerLoss() fault { return fault{"power losses of all nodes", orderNodes, false, loseAll} }

func failingDisk() fault { return fault{"disks failed", orderNodes, true, failDisk} }

// lose takes the power from nodes.
func (w *world) lose(r *rand.Rand, nodes []*harness.Node) (heal func()) {
	w.t.Helper()
	nodes = slices.DeleteFunc(nodes, func(n *harness.Node) bool { return w.dark[n] })
	seed := r.Uint64()
	for _, n := range nodes {
		w.lossy[n].PowerOff()
		w.dark[n] = true
	}
	for _, n := range nodes {
		n.Kill()
	}
	return func() {
		for i, n := range nodes {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			before := w.lossy[n].Lost()
			w.closed(func() error { return w.lossy[n].PowerOn(r) })
			w.tally.Add("blocks forgotten or torn by disks", w.lossy[n].Lost()-before)
			w.dark[n] = false
		}
		w.up()
	}
}

func loseAll(w *world, r *rand.Rand) (func(), string) {
	nodes := slices.Clone(w.c.Nodes)
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return w.lose(r, nodes), "all nodes without power"
}

func loseOne(w *world, r *rand.Rand) (func(), string) {
	n := one(r, w.c.Nodes)
	return w.lose(r, []*harness.Node{n}), fmt.Sprintf("node %s without power", n.ID)
}

// failDisk lets a disk fail: its node must end by itself, the others go on.
func failDisk(w *world, r *rand.Rand) (func(), string) {
	n := one(r, w.c.Nodes)
	w.lossy[n].Fail(true)
	w.writeBesideFailedDisk() // which gives the node something to write, too
	harness.Eventually(w.t, patience, "the end of node "+n.ID+", whose disk fails", n.Process().Exited)
	w.writeBesideFailedDisk()
	return func() {
		w.lossy[n].Fail(false)
		w.up()
	}, fmt.Sprintf("the disk of node %s failed", n.ID)
}

// writeBesideFailedDisk makes a file durable. It may fail only together with the mount's session: on a busy machine,
// the change of leader can outlast a short lease.
func (w *world) writeBesideFailedDisk() {
	w.t.Helper()
	m := w.mounts[0]
	sessionsLost := func() int {
		log, err := os.ReadFile(m.Log)
		must(w.t, err)
		return bytes.Count(log, []byte("the session with the cluster was ended"))
	}
	path := m.Path(fmt.Sprint("beside-a-dead-disk-", w.rounds))
	harness.Eventually(w.t, patience, "a write beside a failed disk", func() bool {
		before := sessionsLost()
		err := os.WriteFile(path, []byte("x"), 0o644)
		if err == nil {
			err = harness.SyncPath(path)
		}
		if err != nil && sessionsLost() == before {
			w.t.Fatal(err)
		}
		return err == nil
	})
}
