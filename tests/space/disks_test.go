package space

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const poolDiskBytes = 48 << 20

func onEachPoolFileSystem(t *testing.T, test func(*testing.T, harness.FileSystem)) {
	t.Parallel()
	for _, kind := range []harness.FileSystem{harness.Ext4, harness.XFS, harness.Btrfs} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			test(t, kind)
		})
	}
}

// newPoolDisk returns a directory with so many free bytes. A file beside it takes the rest, since no XFS is that small.
func (s *diskSite) newPoolDisk(kind harness.FileSystem, freeBytes int64) *harness.Disk {
	return leaveRoom(s.t, s.NewLoopDisk(kind, 300<<20), freeBytes)
}

func leaveRoom(t *testing.T, d *harness.Disk, freeBytes int64) *harness.Disk {
	f, err := os.Create(filepath.Join(d.Dir, "ballast"))
	must(t, err)
	defer f.Close()
	must(t, unix.Fallocate(int(f.Fd()), 0, 0, harness.DF(t, d.Dir).Avail-freeBytes))
	must(t, unix.Syncfs(int(f.Fd())))
	return d.Sub("pool")
}

// diskSite is a cluster with a small store, and a pool of two copies.
type diskSite struct {
	*testcluster.Cluster
	t     *testing.T
	mount *harness.Mount
}

func newDiskSite(t *testing.T, nodeFlags ...string) *diskSite {
	nodeFlags = append(nodeFlags, "--capacity", "16M")
	c := testcluster.Start(t, testcluster.Options{Plain: true, NodeFlags: nodeFlags, NoPool: true})
	return &diskSite{Cluster: c, t: t}
}

// enable gives the first nodes one disk each.
func (s *diskSite) enable(disks ...*harness.Disk) {
	for i, d := range disks {
		s.Nodes[i].AddDisk(d)
	}
	s.Run("pool", "enable", "--copies", "2")
	s.mount = s.Mount()
	s.WaitIdle()
}

func (s *diskSite) waitDF(what string, ok func(harness.Usage) bool) (last harness.Usage) {
	s.t.Helper()
	defer func() { s.t.Logf("%s: %+v", what, last) }()
	harness.Eventually(s.t, time.Minute, what, func() bool {
		last = harness.DF(s.t, s.mount.Dir)
		return ok(last)
	})
	return last
}

// fill writes files of sizes between the two until ENOSPC, and returns their bytes.
func (s *diskSite) fill(dir string, sizeMin, sizeMax int) (written int64) {
	must(s.t, os.Mkdir(dir, 0o755))
	source := rand.NewChaCha8([32]byte{})
	buffer := make([]byte, 128<<10)
	for i := 0; ; i++ {
		f, err := os.Create(filepath.Join(dir, fmt.Sprint(i)))
		if err == nil {
			size := sizeMin + rand.New(source).IntN(sizeMax-sizeMin+1)
			n, writeErr := io.CopyBuffer(struct{ io.Writer }{f}, io.LimitReader(source, int64(size)), buffer)
			written += n
			err = cmp.Or(writeErr, f.Close())
		}
		if errors.Is(err, syscall.ENOSPC) {
			return written
		}
		must(s.t, err)
	}
}

// fillCase fills three unequal disks with files, and empties them.
type fillCase struct {
	kinds            [3]harness.FileSystem // the largest first
	sizeMin, sizeMax int
	percentMin       int64 // of df's promise; a file also takes an inode, a map page, and a head for each piece
}

func (c fillCase) run(t *testing.T) {
	t.Parallel()
	s := newDiskSite(t)
	largest := s.newPoolDisk(c.kinds[0], poolDiskBytes)
	s.enable(largest, s.newPoolDisk(c.kinds[1], poolDiskBytes*2/3), s.newPoolDisk(c.kinds[2], poolDiskBytes/2))
	empty := s.waitDF("df to show the pool", func(u harness.Usage) bool { return u.Avail > poolDiskBytes })
	written := s.fill(s.mount.Path("files"), c.sizeMin, c.sizeMax)
	t.Logf("%d bytes fit, and df promised %d", written, empty.Avail)
	if written < empty.Avail*c.percentMin/100 || written > empty.Avail*105/100 {
		t.Fatalf("df was wrong:\n%s", s.Run("pool", "status"))
	}
	s.waitDF("df to show a full cluster", func(u harness.Usage) bool { return u.Avail < u.Size/50 })
	must(t, os.RemoveAll(s.mount.Path("files")))
	s.WaitPool("empty disks", func(p report.Pool) bool { return p.Segments == 0 && largest.In(p).UsedBytes == 0 })
	s.waitDF("the room to return", func(u harness.Usage) bool { return u.Avail > empty.Avail*98/100 })
}

// Each pool has all three file systems. make bench measures each one alone.
func TestPoolDisksFillAsDFPromisesAndEmpty(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const ext4, xfs, btrfs = harness.Ext4, harness.XFS, harness.Btrfs
	for name, test := range map[string]fillCase{
		"2MB":    {kinds: [3]harness.FileSystem{btrfs, ext4, xfs}, sizeMin: 2e6, sizeMax: 2e6, percentMin: 95},
		"100KiB": {kinds: [3]harness.FileSystem{ext4, xfs, btrfs}, sizeMin: 100 << 10, sizeMax: 100 << 10, percentMin: 85},
		"mixed":  {kinds: [3]harness.FileSystem{xfs, btrfs, ext4}, sizeMin: 70 << 10, sizeMax: 400 << 10, percentMin: 90},
	} {
		t.Run(name, test.run)
	}
}

func TestAScrubPunchesTheHolesThatRsyncHasFilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newDiskSite(t, "--erase-after", "0") // the removals must leave holes
	copied := s.NewLoopDisk(harness.Ext4, 64<<20).Sub("pool")
	s.enable(copied, s.NewDisk(64<<20))
	want := map[string]string{}
	for i := range 48 {
		name := fmt.Sprint(i)
		want[name] = harness.WriteRandom(t, s.mount.Path(name), name, 1, 100<<10)
	}
	s.WaitIdle()
	for i := 0; i < 48; i += 2 {
		must(t, os.Remove(s.mount.Path(fmt.Sprint(i))))
		delete(want, fmt.Sprint(i))
	}
	var before uint64
	s.WaitPool("the removals", func(p report.Pool) bool {
		before = p.AvailableBytes
		return p.Idle && p.UsedBytes == 24*100<<10
	})

	s.Nodes[0].Kill()
	copyWithoutHoles(t, copied.Dir)
	s.Nodes[0].Start()
	s.WaitReady()
	s.WaitPool("the filled holes to count", func(p report.Pool) bool {
		return p.Idle && p.Writable && p.AvailableBytes < before-8<<20
	})
	s.Run("scrub")
	s.WaitPool("the room to return", func(p report.Pool) bool { return p.AvailableBytes > before-1<<20 })
	s.Nodes[1].Kill()
	harness.SameTree(t, "from the scrubbed disk", want, harness.Hashes(t, s.Mount().Dir))
}

func copyWithoutHoles(t *testing.T, dir string) {
	smalldisk.Run(t, "rsync", "-aHAX", dir+"/", dir+".new")
	// With a new label the disk would be a clone, whose scrub begins at once.
	must(t, os.Rename(dir+"/label.json", dir+".new/label.json"))
	must(t, os.RemoveAll(dir))
	must(t, os.Rename(dir+".new", dir))
	smalldisk.Run(t, "sync", "-f", dir)
}

func TestHealingPassesOverADiskWithoutInodes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newDiskSite(t)
	dying, crowded := s.NewLoopDisk(harness.Ext4, 32<<20), s.NewLoopDisk(harness.Ext4, 32<<20)
	full, others := crowded.Sub("pool"), crowded.Sub("others")
	s.enable(dying, s.NewDisk(32<<20), full)
	var err error
	for i := 0; err == nil; i++ {
		err = os.WriteFile(filepath.Join(others.Dir, fmt.Sprint(i)), nil, 0o600)
	}
	s.WaitPool("a full disk and its cause", func(p report.Pool) bool {
		return full.In(p).State == report.Full && strings.Contains(full.In(p).Problem, "inode")
	})
	harness.WriteRandom(t, s.mount.Path("film"), "film", 1, 4<<20)
	s.WaitIdle()

	dying.Resize(0)
	s.WaitPool("healing to lack a disk", func(p report.Pool) bool { return p.Work.Blocked != "" })
	s.Nodes[2].AddDisk(s.NewDisk(16 << 20))
	s.WaitHealed()
	must(t, os.RemoveAll(others.Dir))
	s.WaitDiskState(full, report.OK)
}

func TestDFFollowsAPoolDiskThatIsFilledEmptiedAndGrown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newDiskSite(t)
	shared := s.NewLoopDisk(harness.XFS, 300<<20)
	small := leaveRoom(t, shared, 26<<20)
	s.enable(small, s.NewDisk(128<<20))
	want := map[string]string{}
	write := func(name string, bytes int64) {
		want[name] = harness.WriteRandom(t, s.mount.Path(name), name, 1, bytes)
	}
	write("before", 2<<20)
	s.WaitIdle()

	smalldisk.Fill(t, shared.Dir)
	write("during", 2<<20)
	s.WaitDiskState(small, report.Full)
	s.WaitPool("no room", func(p report.Pool) bool { return p.AvailableBytes == 0 })
	s.waitDF("df to show only the store", func(u harness.Usage) bool { return u.Avail < 16<<20 })

	must(t, os.Remove(filepath.Join(shared.Dir, "fill")))
	s.WaitDiskState(small, report.OK)
	emptied := s.waitDF("df to show the pool", func(u harness.Usage) bool { return u.Avail > 28<<20 })

	shared.Resize(340 << 20)
	smalldisk.Run(t, "xfs_growfs", shared.Dir)
	s.waitDF("df to grow", func(u harness.Usage) bool { return u.Avail > emptied.Avail+16<<20 })
	write("after", emptied.Avail+4<<20)
	harness.SameTree(t, "at the end", want, harness.Hashes(t, s.Mount().Dir))
}

func TestMembersOnOneFileSystemCountItsRoomOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const size = 2 << 30
	var shared *harness.Disk
	c := harness.Start(t, harness.Options{Prepare: func(c *harness.Cluster) {
		shared = c.NewLoopDisk(harness.Ext4, size)
		for _, n := range c.Nodes {
			n.StoreOn(shared.Sub(n.ID))
		}
	}})
	c.WaitReady()
	for _, n := range c.Nodes {
		n.AddDisk(shared.Sub("pool-" + n.ID))
	}
	c.Run("pool", "enable", "--copies", "3")
	c.WaitPool("most of a third of the file system", func(p report.Pool) bool {
		return p.AvailableBytes > size/7 && p.AvailableBytes < size/3
	})
}
