package partition

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// diskBytes is the size of a node's disk.
const diskBytes = 1 << 30

// disk is the disk of a node: an ext4 of its own, on a loop device.
type disk struct {
	t           *testing.T
	device, dir string
	node        *harness.Node // whose it is, if that was added later
}

// newDisk makes a disk and mounts it where the node's data will be.
func (w *world) newDisk(dir string) *disk {
	t := w.t
	t.Helper()
	machine.Need(t, machine.LoopDevices)
	image := filepath.Join(t.TempDir(), "disk")
	must(t, os.WriteFile(image, nil, 0o600))
	must(t, os.Truncate(image, diskBytes))
	must(t, os.MkdirAll(dir, 0o755))
	format := []string{"mkfs.ext4", "-q", "-m", "0", image}
	if w.encrypted {
		machine.Need(t, machine.Encryption)
		format = append(format, "-O", "encrypt")
	}
	for _, cmd := range [][]string{format, {"losetup", "--find", "--show", image}} {
		out, err := exec.Command(cmd[0], cmd[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
		image = strings.TrimSpace(string(out))
	}
	d := &disk{t: t, device: image, dir: dir}
	must(t, d.mount())
	t.Cleanup(d.remove)
	return d
}

func (d *disk) mount() error { return unix.Mount(d.device, d.dir, "ext4", 0, "") }

// unmount unmounts the disk, which nobody uses any more.
func (d *disk) unmount() {
	d.t.Helper()
	harness.Eventually(d.t, patience, "the end of all that uses "+d.dir, func() bool { return unix.Unmount(d.dir, 0) == nil })
}

func (d *disk) remove() {
	_ = d.control(fithaw, 0)
	if d.node != nil {
		d.node.Kill()
	}
	for range 100 {
		if unix.Unmount(d.dir, 0) == nil {
			break
		}
		time.Sleep(20 * time.Millisecond) // a process that was killed ends
	}
	if out, err := exec.Command("losetup", "--detach", d.device).CombinedOutput(); err != nil {
		d.t.Logf("losetup --detach %s: %v\n%s", d.device, err, out)
	}
}

// ownDisks gives each node a disk of its own.
func ownDisks(w *world, c *harness.Cluster) {
	for _, n := range c.Nodes {
		w.disks[n] = w.newDisk(n.Data)
	}
}

// What ext4 is told by ioctl.
const (
	fifreeze        = 0xc0045877
	fithaw          = 0xc0045878
	ext4Shutdown    = 0x8004587d
	withoutLogFlush = 2 // of ext4Shutdown: what is not on the device by now is lost
)

func (d *disk) control(request uintptr, argument uint32) error {
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), request, uintptr(unsafe.Pointer(&argument))); errno != 0 {
		return os.NewSyscallError("ioctl", errno)
	}
	return nil
}

// disks are faults of disks.
func disks() []fault {
	return append(losses(), []fault{
		{"power losses of one node", orderNodes, false, powerOne},
		{"disks full", orderNodes, true, fullDisks}, {"disks frozen", orderFirst, true, frozenDisk}, {"nodes replaced", orderNodes, true, replaceNode},
	}...)
}

// losses are losses of power everywhere.
func losses() []fault {
	loss := fault{"power losses of all nodes", orderNodes, false, powerAll}
	return []fault{loss, loss}
}

// power takes the power from nodes: what their disks do not have by now is lost.
func (w *world) power(nodes []*harness.Node) (heal func()) {
	w.t.Helper()
	nodes = slices.DeleteFunc(nodes, func(n *harness.Node) bool { return w.dark[n] })
	for _, n := range nodes {
		for _, d := range w.disksOf(n) {
			must(w.t, d.control(ext4Shutdown, withoutLogFlush))
		}
		w.dark[n] = true
	}
	for _, n := range nodes {
		n.Kill()
	}
	return func() {
		for _, n := range nodes {
			for _, d := range w.disksOf(n) {
				d.unmount()
				must(w.t, d.mount())
				w.expectLocked(d)
			}
			w.dark[n] = false
		}
		w.up()
	}
}

// disksOf returns the disks that lose power with a node.
func (w *world) disksOf(n *harness.Node) []*disk {
	return append([]*disk{w.disks[n]}, w.poolDisks[n]...)
}

func powerAll(w *world, r *rand.Rand) (func(), string) {
	nodes := slices.Clone(w.c.Nodes)
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	heal, what := w.power(nodes), "all nodes without power"
	if r.IntN(2) == 0 {
		return heal, what
	}
	i := r.IntN(len(w.mounts))
	w.mounts[i].Kill()
	return func() { heal(); w.mounts[i].Start() }, fmt.Sprintf("%s, mount %d killed", what, i)
}

func powerOne(w *world, r *rand.Rand) (func(), string) {
	n := one(r, w.c.Nodes)
	return w.power([]*harness.Node{n}), fmt.Sprintf("node %s without power", n.ID)
}

// fullDisks fills the disks of one, two or all nodes.
func fullDisks(w *world, r *rand.Rand) (func(), string) {
	first, count := r.IntN(len(w.c.Nodes)), 1+r.IntN(len(w.c.Nodes))
	return w.fill(first, count)
}

// fullOn fills the disks of so many nodes.
func fullOn(count int) fault {
	return fault{"disks full", orderNodes, true, func(w *world, r *rand.Rand) (func(), string) { return w.fill(r.IntN(len(w.c.Nodes)), count) }}
}

// fill fills the disks of so many nodes, and waits until they meet that, or the leader has seen it and admits no more.
func (w *world) fill(first, count int) (heal func(), what string) {
	w.t.Helper()
	w.disksFull.Store(true)
	stop, refused := w.grow()
	var list []*harness.Node
	for i := range count {
		n := w.c.Nodes[(first+i)%len(w.c.Nodes)]
		f, err := os.Create(filler(n))
		must(w.t, err)
		harness.AllocateAll(f, unix.FALLOC_FL_KEEP_SIZE)
		_ = f.Close()
		list = append(list, n)
	}
	harness.Eventually(w.t, patience, "nodes with full disks to end", func() bool {
		ended := 0
		for _, n := range list {
			if n.Process().Exited() {
				ended++
			}
		}
		return refused.Load() || ended >= min(count, 2) // after which the third is told of no more writes
	})
	w.tally.Add(fmt.Sprintf("disks full on %d of %d nodes", count, len(w.c.Nodes)), 1)
	return func() {
		defer w.disksFull.Store(false)
		stop.Store(true)
		for _, n := range list {
			must(w.t, os.Remove(filler(n)))
			dir, err := os.Open(n.Data)
			must(w.t, err)
			must(w.t, unix.Syncfs(int(dir.Fd()))) // or the next loss of power brings it back
			must(w.t, dir.Close())
		}
		w.decided(list)
		w.up()
		harness.Eventually(w.t, patience, "the leader to see that there is room again", func() bool {
			var st unix.Statfs_t
			return unix.Statfs(w.mounts[0].Dir, &st) == nil && st.Bavail*uint64(st.Bsize) > diskBytes/16
		})
	}, fmt.Sprintf("the disks of %d nodes full", count)
}

// grown is where grow writes.
const grown = "beside-full-disks"

// grow writes new files until it is told to stop, and tells whether the store was full for one: what is only overwritten needs no more room on the nodes' disks. The round removes them.
func (w *world) grow() (stop, refused *atomic.Bool) {
	w.t.Helper()
	dir := w.mounts[0].Path(grown)
	must(w.t, os.MkdirAll(dir, 0o755))
	stop, refused = new(atomic.Bool), new(atomic.Bool)
	w.growing.Go(func() {
		data := bytes.Repeat(filled(1), 1<<20/blockSize)
		for !stop.Load() {
			path := filepath.Join(dir, fmt.Sprint(w.values.Add(1)))
			err := os.WriteFile(path, data, 0o644)
			if err == nil {
				err = harness.SyncPath(path)
			}
			if errors.Is(err, unix.ENOSPC) {
				refused.Store(true)
			}
			if err != nil {
				time.Sleep(10 * time.Millisecond) // nothing is promised to it
			}
		}
	})
	return stop, refused
}

// decided waits until each of the nodes, whose disks were full, has ended or is well: one that met that a moment ago may still be ending.
func (w *world) decided(nodes []*harness.Node) {
	w.t.Helper()
	harness.Eventually(w.t, patience, "nodes with full disks to end or to be well", func() bool {
		nodes = slices.DeleteFunc(nodes, func(n *harness.Node) bool { return n.Process().Exited() })
		if len(nodes) == 0 {
			return true
		}
		well := 0
		for _, s := range w.c.Status() {
			if s.Error == "" && s.Details.Failure == "" && slices.ContainsFunc(nodes, func(n *harness.Node) bool { return n.ID == s.Node }) {
				well++
			}
		}
		return well == len(nodes)
	})
}

func filler(n *harness.Node) string { return filepath.Join(n.Data, "filler") }

func frozenDisk(w *world, r *rand.Rand) (func(), string) { return w.freeze(one(r, w.c.Nodes)) }

// frozenLeader freezes the one disk without which no write is decided, as long as its node leads.
func frozenLeader(w *world, _ *rand.Rand) (func(), string) {
	leader, _ := w.leader()
	return w.freeze(leader)
}

func (w *world) freeze(n *harness.Node) (heal func(), what string) {
	w.t.Helper()
	must(w.t, w.disks[n].control(fifreeze, 0))
	return func() { must(w.t, w.disks[n].control(fithaw, 0)) }, fmt.Sprintf("the disk of node %s frozen", n.ID)
}

// replaceNode puts an empty node in the place of one that is lost for good.
func replaceNode(w *world, r *rand.Rand) (func(), string) {
	lost := one(r, w.c.Nodes)
	w.c.Forget(lost)
	delete(w.disks, lost)
	w.added++
	id := fmt.Sprintf("n%d", w.added)
	d := w.newDisk(filepath.Join(w.c.Dir, "node-"+id))
	fresh := w.c.Add(id, serverArgs...)
	d.node, w.disks[fresh] = fresh, d
	w.c.WaitVoter(fresh)
	w.c.Run("node", "remove", lost.ID)
	return func() {}, fmt.Sprintf("node %s replaced by %s", lost.ID, fresh.ID)
}
