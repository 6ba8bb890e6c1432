package space

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/internal/space"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// smallBoxes is a cluster in which each member has its data directory on a small disk of its own.
type smallBoxes struct {
	*testcluster.Cluster
	t     *testing.T
	disks []*harness.Disk
	m     *harness.Mount
	kept  string // the hash of the file "kept"
}

type smallBoxOptions struct {
	kinds  []harness.FileSystem // one for each member
	shared bool                 // the pool is on the same disks
	args   []string
	bytes  int64 // of each disk; 0: 300 MiB
}

var oneBoxOfEachKind = []harness.FileSystem{harness.Ext4, harness.XFS, harness.Btrfs}

func startSmallBoxes(t *testing.T, o smallBoxOptions) *smallBoxes {
	b := &smallBoxes{t: t}
	placeStores := func(c *harness.Cluster) {
		for i, n := range c.Nodes {
			b.disks = append(b.disks, c.NewLoopDisk(o.kinds[i], cmp.Or(o.bytes, 300<<20)))
			n.StoreOn(b.disks[i])
		}
	}
	b.Cluster = testcluster.Start(t, testcluster.Options{
		Plain: true, Nodes: len(o.kinds), NodeFlags: o.args, NoPool: true, Prepare: placeStores,
	})
	if o.shared {
		for i, n := range b.Nodes {
			n.AddDisk(b.disks[i].Sub("pool"))
		}
		b.Run("pool", "enable", b.Addresses())
	}
	b.m = b.Mount()
	must(t, b.write("kept", 2<<20))
	b.kept = b.hash()
	return b
}

func (b *smallBoxes) hash() string {
	sum, err := harness.HashFile(b.m.Path("kept"))
	must(b.t, err)
	return sum
}

func (b *smallBoxes) write(name string, bytes int64) error {
	f, err := os.Create(b.m.Path(name))
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{f}, io.LimitReader(rand.Reader, bytes), make([]byte, 1<<20))
	return errors.Join(err, f.Sync(), f.Close())
}

// writeUntilFull is dd.
func (b *smallBoxes) writeUntilFull(name string) {
	b.t.Helper()
	if err := b.write(name, 1<<30); !errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EIO) {
		b.t.Fatalf("writing %s ended with %v, want ENOSPC", name, err)
	}
}

func (b *smallBoxes) awaitRoom(bytes int64) {
	b.t.Helper()
	harness.Eventually(b.t, 2*time.Minute, "room to return", func() bool {
		return harness.DF(b.t, b.m.Dir).Avail >= bytes && b.write("again", 8<<20) == nil
	})
}

// awaitRefusal makes small writes, which the nodes store at the cost of their ballast, until one is refused.
func (b *smallBoxes) awaitRefusal() {
	b.t.Helper()
	harness.Eventually(b.t, time.Minute, "ENOSPC", func() bool {
		err := b.write(rand.Text(), 16<<10)
		if !errors.Is(err, unix.ENOSPC) {
			must(b.t, err)
		}
		return err != nil
	})
}

func (b *smallBoxes) awaitBallast(least int) {
	harness.Eventually(b.t, time.Minute, "the ballast", func() bool {
		for _, n := range b.Nodes {
			if pieces, _ := os.ReadDir(filepath.Join(n.Data, "ballast")); len(pieces) < least {
				return false
			}
		}
		return true
	})
}

func (b *smallBoxes) checkAlive() {
	b.t.Helper()
	for _, n := range b.Nodes {
		if n.Process().Exited() {
			b.t.Fatalf("node %s has exited:\n%s", n.ID, harness.Tail(n.Log, 5))
		}
	}
	b.WaitApplied()
	b.m = b.Mount()
	if b.hash() != b.kept {
		b.t.Error("a file has changed")
	}
}

func TestOwnWritesStopNoNode(t *testing.T) {
	machine.Need(t, machine.FUSE, machine.XFS, machine.Btrfs)
	t.Parallel()
	for name, o := range map[string]smallBoxOptions{
		"shared":           {kinds: oneBoxOfEachKind, shared: true},
		"shared, capacity": {kinds: oneBoxOfEachKind, shared: true, args: []string{"--capacity", "90M"}},
		"huge capacity":    {kinds: oneBoxOfEachKind, args: []string{"--capacity", "10G"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startSmallBoxes(t, o)
			b.writeUntilFull("dd")
			info, err := os.Stat(b.m.Path("dd"))
			must(t, err)
			t.Logf("%d MiB fit", info.Size()>>20)
			if info.Size() < 70<<20 {
				t.Error("that is too little")
			}
			must(t, os.Remove(b.m.Path("dd")))
			b.awaitRoom(70 << 20)
			b.checkAlive()
		})
	}
}

func TestAnotherProgramFillsEveryDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, shared := range []bool{false, true} {
		t.Run(fmt.Sprint("shared=", shared), func(t *testing.T) {
			t.Parallel()
			b := startSmallBoxes(t, smallBoxOptions{kinds: oneBoxOfEachKind, shared: shared})
			must(t, b.write("first", 1<<20))
			must(t, b.write("second", 20<<20))
			b.Run("snapshot", "create", b.Addresses(), "before")
			b.awaitBallast(6)
			var others []string
			for _, d := range b.disks {
				others = append(others, d.Fill())
			}
			b.awaitRefusal()
			must(t, os.Remove(b.m.Path("first")))
			b.m.Unmount()
			b.checkAlive()
			b.m.Unmount()

			for i, n := range b.Nodes {
				n.Kill()
				f, err := os.OpenFile(others[i], os.O_WRONLY|os.O_APPEND, 0)
				must(t, err)
				_, _ = io.CopyN(f, rand.Reader, 300<<20) // ends with ENOSPC
				must(t, f.Close())
			}
			for _, n := range b.Nodes {
				n.Start()
			}
			b.WaitReady()
			b.m = b.Mount()
			must(t, os.Remove(b.m.Path("second")))
			b.m.Sync()

			for _, other := range others {
				must(t, os.Remove(other))
			}
			b.awaitRoom(40 << 20)
			b.awaitBallast(6)
			b.checkAlive()
		})
	}
}

// Under a snapshot, removals take blocks. They must leave the last room to the removal of that snapshot.
func TestTheLastRoomIsKeptForRemovingASnapshot(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := startSmallBoxes(t, smallBoxOptions{kinds: []harness.FileSystem{harness.XFS}, bytes: 1 << 30})
	n, disk := b.Nodes[0], b.disks[0]
	must(t, b.write("large", 40<<20))
	b.Run("snapshot", "create", b.Addresses(), "before")
	b.m.Unmount()
	n.Kill()
	ballast := filepath.Join(n.Data, "ballast")
	must(t, os.RemoveAll(ballast))
	must(t, os.WriteFile(ballast, nil, 0o600)) // in place of the directory, so the ballast stays spent
	n.Start()
	b.WaitReady()

	harness.Eventually(t, time.Minute, "the end of the allowance for removals", func() bool {
		leaveFree(t, disk, 6<<20)
		status := testcluster.Query[admin.Status](t, b.Cluster, "status", b.Addresses())
		if status.Nodes[0].Details == nil {
			return false
		}
		store := status.Nodes[0].Details.Space
		return store.CapacityBlocks+space.Overdraft(store.UsedBlocks) <= store.UsedBlocks
	})
	b.Run("snapshot", "rm", b.Addresses(), "before")
	b.m = b.Mount()
	must(t, os.Remove(b.m.Path("large")))
	b.m.Sync()
	b.checkAlive()
}

// leaveFree takes the free blocks of a disk beyond so many bytes, as another program.
func leaveFree(t *testing.T, d *harness.Disk, bytes int64) {
	t.Helper()
	f, err := os.CreateTemp(d.Dir, "other")
	must(t, err)
	defer f.Close()
	const stepBytes = 256 << 10
	for at := int64(0); harness.DF(t, d.Dir).Avail > bytes; at += stepBytes {
		must(t, unix.Fallocate(int(f.Fd()), 0, at, stepBytes))
	}
}

// The mount has reserved room that the disk no longer has. Afterwards, more log than the ballast passes through the disk.
func TestDiskIsFilledUnderAWriter(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := startSmallBoxes(t, smallBoxOptions{kinds: []harness.FileSystem{harness.XFS}, bytes: 9 << 30})
	b.awaitBallast(16)
	b.disks[0].Fill()
	b.writeUntilFull("dd")
	must(t, os.Remove(b.m.Path("dd")))
	data, err := os.ReadFile(b.m.Path("kept"))
	must(t, err)
	f, err := os.OpenFile(b.m.Path("kept"), os.O_WRONLY, 0)
	must(t, err)
	for range 80 {
		_, err := f.WriteAt(data, 0)
		must(t, errors.Join(err, f.Sync()))
	}
	must(t, f.Close())
	b.checkAlive()
}

func TestGrownFileSystemGivesRoom(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, shared := range []bool{false, true} {
		t.Run(fmt.Sprint("shared=", shared), func(t *testing.T) {
			t.Parallel()
			kinds := []harness.FileSystem{harness.XFS, harness.XFS, harness.XFS}
			b := startSmallBoxes(t, smallBoxOptions{kinds: kinds, shared: shared, args: []string{"--capacity", "10G"}})
			harness.Eventually(t, time.Minute, "df to fit the disks", func() bool { return harness.DF(t, b.m.Dir).Size < 236<<20 })
			for _, d := range b.disks {
				d.Resize(900 << 20)
				smalldisk.Run(t, "xfs_growfs", d.Dir)
			}
			b.awaitRoom(400 << 20)
		})
	}
}

func TestLargeStoreMovesToThePoolOnItsDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := startSmallBoxes(t, smallBoxOptions{kinds: []harness.FileSystem{harness.Ext4, harness.Ext4}})
	const large = 130 << 20 // three quarters of the capacity
	must(t, b.write("large", large))
	for i, n := range b.Nodes {
		n.AddDisk(b.disks[i].Sub("pool"))
	}
	b.Run("pool", "enable", b.Addresses(), "--copies", "2")
	b.WaitPooled(large)
	b.checkAlive()
}

func TestStorageNodeStartsOnAFullDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, TLS: true})
	for _, kind := range oneBoxOfEachKind {
		d := c.NewLoopDisk(kind, 300<<20)
		n := c.AddStorage(string(kind), d.Sub("pool"))
		n.Kill()
		moved := filepath.Join(d.Dir, "data")
		smalldisk.Run(t, "mv", n.Data, moved)
		smalldisk.Run(t, "ln", "-s", moved, n.Data)
		d.Fill()
	}
	for _, n := range c.Storage {
		c.WaitPool("the node to count as down", func(p report.Pool) bool {
			return !slices.ContainsFunc(p.Nodes, func(listed report.Node) bool { return listed.ID == n.ID && listed.Up })
		})
		n.Start()
		c.WaitDisks(n)
	}
}
