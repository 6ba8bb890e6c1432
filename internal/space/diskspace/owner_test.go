package diskspace

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/space"
)

const mib, gib, tib = 1 << 20, 1 << 30, 1 << 40

func TestMembersAndDisksOnOneFileSystemShareIt(t *testing.T) {
	const free = 300 * gib
	o := NewSimulatedOwner(func() (int64, error) { return free, nil })
	o.SetStore(func() (space.Replica, error) {
		return space.Replica{Neighbours: 2, Pooled: true, LogMax: 704 * mib}, nil
	})
	empty := func() uint64 { return 0 }
	a, b := o.Join(empty), o.Join(empty)
	pool := a.Room(free) + b.Room(free)
	if promised := 3 * (int64(pool) + o.Last().Capacity); promised > free || promised < free/100*95 {
		t.Errorf("three members promise %d GiB", promised/gib)
	}
	if !a.Take(pool) || b.Take(mib) {
		t.Error("the disks can take another amount than their room")
	}
	b.Leave()
	if got := a.Room(free + tib); got < pool+tib {
		t.Errorf("a quota on the store's dataset limits the pool to %d GiB", got/gib)
	}
}

func TestALimitLowersTheOffer(t *testing.T) {
	o := NewSimulatedOwner(func() (int64, error) { return tib, nil })
	o.SetStore(func() (space.Replica, error) { return space.Replica{Admitted: 5 * gib}, nil })
	whole, _ := o.Measure()
	for limit, want := range map[int64]int64{NoLimit: whole.Capacity, 2 * tib: whole.Capacity, gib: gib, PresentCapacity: 5 * gib} {
		o.LimitStore(limit)
		if d := o.Last(); d.Capacity != want || d.CapacityMax != want || d.Limited != (want < whole.Capacity) {
			t.Errorf("with the limit %d: %+v", limit, d)
		}
	}
}

// Release 0.3 accepted several datasets of the store's ZFS pool as disks.
func TestRoomOfTwoDisksIsNotDividedAgain(t *testing.T) {
	o := NewSimulatedOwner(func() (int64, error) { return tib, nil })
	o.SetStore(func() (space.Replica, error) { return space.Replica{Pooled: true}, nil })
	for _, want := range []bool{false, true} {
		disk := o.Join(func() uint64 { return 0 })
		if room := disk.Room(tib); disk.Divided() != want {
			t.Errorf("%d GiB of 1024: divided is %v", room/gib, !want)
		}
	}
}

func TestRetryReleasesOnlyBallastAndOnlyForAFullDisk(t *testing.T) {
	dir := t.TempDir()
	first := NewOwner(dir)
	foreign := filepath.Join(dir, ballastDir, "notes")
	if err := errors.Join(first.ballast.add(mib), first.ballast.add(mib), os.WriteFile(foreign, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	o := NewOwner(dir)
	for _, c := range []struct {
		failure error
		calls   int
	}{{unix.EIO, 1}, {unix.ENOSPC, 3}, {unix.ENOSPC, 1}} {
		calls := 0
		err := o.Retry(func() error {
			calls++
			return c.failure
		})
		if !errors.Is(err, c.failure) || calls != c.calls {
			t.Errorf("%v after %d calls, want %+v", err, calls, c)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(dir, ballastDir, "*")); len(left) != 1 || left[0] != foreign {
		t.Errorf("left: %q", left)
	}
}

func TestDatasetsBelongToTheirZFSPool(t *testing.T) {
	const mountinfo = `22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
40 22 0:41 / /tank rw shared:20 - zfs tank rw,xattr
41 40 0:42 / /tank/a\040-\040node rw - zfs tank/dfs/a\040node rw,xattr
42 22 0:420 /pool /srv rw shared:22 master:3 - zfs tank2/pool rw
`
	for minor, want := range map[uint32]string{41: "tank", 42: "tank", 420: "tank2", 4: ""} {
		if got, found := zfsPool(mountinfo, unix.Mkdev(0, minor)); got != want || found != (want != "") {
			t.Errorf("device 0:%d is in %q, want %q", minor, got, want)
		}
	}
}
