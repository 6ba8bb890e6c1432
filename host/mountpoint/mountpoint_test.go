package mountpoint

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

func TestListed(t *testing.T) {
	file := t.TempDir() + "/fstab"
	expect.WriteFile(t, file, `none /no/my\040files/ dfs _netdev,nofail 0 0
none /no/mine fuse.dfs noauto,user
none /no/a-b/inner dfs _netdev
none relative dfs
#none /no/comment dfs _netdev
host:/ /no/other nfs _netdev
`)
	want := []Point{
		{Dir: "/no/my files", Unit: `no-my\x20files.mount`},
		{Dir: "/no/mine", Unit: "no-mine.mount", OnDemand: true, ByUsers: true},
		{Dir: "/no/a-b", Unit: `dfs-mount@no-a\x2db.service`},
	}
	if got := listed(file, []string{"/no/a-b"}); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestListedResolvesLinks(t *testing.T) {
	dir := t.TempDir()
	expect.NoError(t, os.Symlink("/no/var/home", dir+"/home"))
	expect.WriteFile(t, dir+"/fstab", "none "+dir+"/home/dfs dfs _netdev\nnone /no/var/home/dfs/inner dfs _netdev\n")
	want := []Point{{Dir: "/no/var/home/dfs", Unit: "no-var-home-dfs.mount"}}
	if got := listed(dir+"/fstab", nil); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// disk is a file system of a test's own, so that a failure leaves no immutable directory behind.
type disk string

func (d disk) point(name string) Point { return Point{Dir: string(d) + "/" + name, Unit: "unit"} }

func (d disk) protect(t *testing.T, points ...Point) {
	t.Helper()
	expect.NoError(t, Protect(string(d)+"/links", func() []Point { return points }))
}

func wantImmutable(t *testing.T, p Point) {
	t.Helper()
	if err := os.Mkdir(p.Dir+"/photos", 0o755); !errors.Is(err, unix.EPERM) {
		t.Errorf("mkdir in %s: %v, want EPERM", p.Dir, err)
	}
}

func wantState(t *testing.T, want State) {
	t.Helper()
	if got := inspect(want.Point, true); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestProtect(t *testing.T) {
	machine.Need(t, machine.Mounts, machine.LoopDevices, machine.FUSE)
	dir, _ := smalldisk.Ext4(t, "16M", "extent")
	d := disk(dir)
	t.Run("listed and then removed", d.testRemoval)
	t.Run("stray files", d.testStrayFiles)
	t.Run("directories of others", d.testOthers)
	t.Run("below a dead mount", d.testDeadMount)
}

func (d disk) testRemoval(t *testing.T) {
	kept, removed := d.point("new/kept"), d.point("new/removed")
	d.protect(t, kept, removed)
	wantImmutable(t, removed)
	d.protect(t, kept)
	expect.NoError(t, os.Remove(removed.Dir))
	wantImmutable(t, kept)
}

func (d disk) testStrayFiles(t *testing.T) {
	p := d.point("stray")
	expect.NoError(t, os.Mkdir(p.Dir, 0o755))
	expect.WriteFile(t, p.Dir+"/photo", "kept")
	d.protect(t, p)
	wantState(t, State{Point: p, Stray: "photo", Writable: true})
	expect.NoError(t, os.Rename(p.Dir, p.Dir+".old"))
	d.protect(t, p)
	wantImmutable(t, p)
	expect.Content(t, p.Dir+".old/photo", "kept")
}

func (d disk) testOthers(t *testing.T) {
	owners, users, moved := d.point("owner/mnt"), d.point("user"), d.point("moved/mnt")
	users.ByUsers = true
	expect.NoError(t, os.MkdirAll(owners.Dir, 0o755))
	expect.NoError(t, os.Mkdir(users.Dir, 0o755))
	smalldisk.Run(t, "chattr", "+i", owners.Dir)
	d.protect(t, owners, users, moved)
	expect.NoError(t, os.Remove(users.Dir))

	parent := d.point("moved").Dir
	expect.NoError(t, os.Rename(parent, parent+".old"))
	expect.NoError(t, os.Symlink("owner", parent))
	d.protect(t)
	wantImmutable(t, owners)
}

func (d disk) testDeadMount(t *testing.T) {
	p := d.point("dead")
	expect.NoError(t, os.Mkdir(p.Dir, 0o755))
	if expect.Value(AwaitDeath(t.Context(), p.Dir)) {
		t.Error("a bare directory counts as a dead mount")
	}
	device := expect.Value(unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0))
	expect.NoError(t, unix.Mount("none", p.Dir, "fuse.dfs", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device)))
	defer func() {
		expect.NoError(t, unix.Unmount(p.Dir, unix.MNT_DETACH))
		wantImmutable(t, p)
	}()
	expect.NoError(t, unix.Close(device))
	d.protect(t, p)
	wantState(t, State{Point: p, Mounted: true, Dead: true})
	if !expect.Value(AwaitDeath(t.Context(), p.Dir)) {
		t.Error("the dead mount was not noticed")
	}
}
