package storage_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/storage"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/smalldisk"
)

func (r rig) names(dir string) string {
	names, err := filepath.Glob(dir + "/*")
	r.ok(err)
	return fmt.Sprint(names)
}

func TestBadDirectoriesAreRefused(t *testing.T) {
	own, full := smalldisk.New(t, "8m"), smalldisk.New(t, "1m")
	readOnly, other := smalldisk.New(t, "8m"), smalldisk.New(t, "8m")
	smalldisk.Fill(t, full)
	run(t, func(r rig) {
		r.ok(unix.Mount("", readOnly, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		for _, dir := range []string{own + "/1", own + "/2", other + "/bare", other + "/foreign",
			other + "/damaged", other + "/lost"} {
			r.ok(os.Mkdir(dir, 0o700))
		}
		for _, file := range []string{"/fstab", "/damaged/label.json", "/lost/0000000000000001-0-5.copy"} {
			r.ok(os.WriteFile(other+file, []byte("LABEL=x "+other+"/bare ext4 nofail 0 0\n"), 0o600))
		}
		foreign := rig{pooltest.NewCluster(&memoryLog{}), r.T}
		foreign.Cluster.Name = "foreign"
		foreign.nodeOn("x", nil, other+"/foreign").Close()
		a := r.nodeOn("a", disk.OS{Fstab: other + "/fstab"}, own+"/1")
		r.ok(os.CopyFS(other+"/clone", os.DirFS(own+"/1")))
		r.ok(os.Symlink(own+"/1", other+"/link"))
		for _, c := range []struct {
			path string
			kind errors.Kind
			text string
		}{
			{"relative", errors.KindInvalid, "must be absolute"},
			{other + "/absent", errors.KindNotExist, "does not exist"},
			{other + "/fstab", errors.KindNotDir, "not a directory"},
			{other + "/bare", errors.KindNoDevice, "nothing is mounted there; run: mount " + other + "/bare"},
			{other, errors.KindNotEmpty, "not empty"},
			{readOnly, errors.KindReadOnly, "read-only"},
			{full, errors.KindNoSpace, "is full"},
			{own + "/1/", errors.KindExist, "a disk of this node already"},
			{other + "/link", errors.KindBusy, "uses it already"},
			{own + "/2", errors.KindExist, "same file system"},
			{other + "/clone", errors.KindExist, "is a clone of disk " + a.id.String()},
			{other + "/foreign", errors.KindInvalid, "another cluster"},
			{other + "/damaged", errors.KindCorrupt, "label.json"},
			{other + "/lost", errors.KindCorrupt, "pool data but no label.json"},
		} {
			before := r.names(c.path)
			r.fails(r.add(a, c.path), c.kind, c.text)
			paths, _ := storage.Remembered(a.options.Data)
			if len(paths) != 1 || len(a.Reports()) != 1 || r.names(c.path) != before {
				r.Errorf("the refusal of %s has changed something", c.path)
			}
		}
		r.fails(storage.Check("", []string{own + "/2", full}), errors.KindNoSpace, "is full")
		_, err := storage.Open(storage.Options{Data: r.TempDir(), Disks: []string{own + "/2", full}, Cluster: r.Cluster})
		if r.fails(err, errors.KindNoSpace, "is full"); r.names(own+"/2") != "[]" {
			r.Error("a refused start has labelled a directory")
		}
		r.ok(r.add(r.nodeOn("b", nil), own+"/2")) // different nodes may share a file system
	})
}

func TestFollowingTheAdviceOnADiskWithoutALabelLosesNothing(t *testing.T) {
	const name, content = "/0000000000000001-0-5.copy", "the last copy"
	point := smalldisk.New(t, "8m")
	run(t, func(r rig) {
		r.ok(os.WriteFile(point+name, []byte(content), 0o600))
		a := r.nodeOn("a", nil)
		refusal := r.add(a, point)
		r.fails(refusal, errors.KindCorrupt, "lost+found")
		_, command, _ := strings.Cut(refusal.Error(), "has healed: ")
		r.ok(exec.Command("sh", "-c", command).Run())
		r.ok(r.add(a, point))
		if kept, err := os.ReadFile(point + "/aside-1" + name); string(kept) != content {
			r.Errorf("the old copy has %q: %v", kept, err)
		}
	})
}

func TestAnUnmountedDiskIsMissingAndNeverFormatted(t *testing.T) {
	device, point := smalldisk.New(t, "8m"), t.TempDir()
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) })
	run(t, func(r rig) {
		r.ok(unix.Mount(device, point, "", unix.MS_BIND, ""))
		a := r.nodeOn("a", nil, point)
		s := r.fill(a, r.node("b"))
		r.ok(unix.Unmount(point, unix.MNT_DETACH))
		for range 2 {
			r.reports(a, poolpb.Health_HEALTH_MISSING, "is not mounted")
			r.fails(r.add(a, point), errors.KindNotExist, "dfs disk forget "+a.id.String())
			a.Close()
			r.start(a)
		}
		r.ok(unix.Mount(device, point, "", unix.MS_BIND, ""))
		r.lacks(a, s)

		r.ok(r.Change(table.Forget{Disks: []slot.DiskID{a.id}}))
		if settle(); len(r.LastReport("a").Disks) != 0 {
			r.Error("the forgotten disk is still reported")
		}
		r.ok(unix.Unmount(point, 0))
		a.Close()
		if r.start(a); r.names(point) != "[]" || len(a.Reports()) != 0 {
			r.Error("the bare mount point was formatted")
		}
		r.ok(unix.Mount("none", point, "tmpfs", 0, "size=8m"))
		r.ok(r.add(a, point))
	})
}

func TestAReadOnlyDiskServesReads(t *testing.T) {
	dir := smalldisk.New(t, "8m")
	run(t, func(r rig) {
		a, b := r.nodeOn("a", nil, dir), r.node("b")
		s := r.fill(a, b)
		r.ok(unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		r.fails(r.put(a, ref(r.grant(1, a, b), 0)), errors.KindReadOnly, "read-only")
		r.fails(r.add(a, dir), errors.KindReadOnly, "read-only")
		r.reports(a, poolpb.Health_HEALTH_FAILED, "read-only")
		r.lacks(a, s)
		r.ok(unix.Mount("", dir, "", unix.MS_REMOUNT, ""))
		r.ok(r.add(a, dir))
		r.lacks(a, r.fill(a, b))
	})
}

func TestAFullDiskLeavesTheStoreATenth(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		a.Close()
		a.mounts[a.options.Data] = a.disk
		a.disk.SetRoom(99)
		r.start(a)
		s := r.grant(40, a, b)
		for n := range 29 { // of three pages each
			r.adopt(ref(s, n), a, b)
		}
		r.fails(r.put(a, ref(s, 29)), errors.KindNoSpace, "/d is full")
		if got := r.reports(a, poolpb.Health_HEALTH_OK, ""); !got.SharesStore || got.FreeBytes != slot.BlockSize {
			r.Error(got)
		}
		a.disk.RotBlock(block(ref(s, 1)))
		a.Damaged(a.id, s.Whole(), 1)
		r.lacks(a, s)
		r.free(ref(s, 0))
		settle()
		r.ok(r.put(a, ref(s, 29)))
	})
}

func TestAHangingDiskStopsNothingElse(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		a.mounts["/good"], a.mounts["/new"] = newDisk(), newDisk()
		r.ok(r.add(a, "/good"))
		good, s := &node{id: slot.DiskID(a.Reports()[1].Id)}, r.fill(a, b)
		a.mounts["/new"].Hang()
		defer a.mounts["/new"].Resume()
		r.fails(r.add(a, "/new"), errors.KindUnavailable, "/new hangs")

		a.disk.Hang()
		defer a.disk.Resume()
		r.fails(r.put(a, ref(r.grant(1, a, b), 0)), errors.KindUnavailable, "/d hangs")
		r.reports(a, poolpb.Health_HEALTH_HANGING, "/d hangs")
		r.lacks(good, r.fill(good, b))
		a.disk.Resume()
		r.reports(a, poolpb.Health_HEALTH_OK, "")

		a.disk.Hang()
		r.fails(r.read(a, ref(s, 0)), errors.KindUnavailable, "/d hangs")
		began := time.Now()
		if a.Close(); time.Since(began) > 3*time.Second {
			r.Errorf("stopping took %v", time.Since(began))
		}
		r.start(a)
		r.reports(a, poolpb.Health_HEALTH_HANGING, "/d hangs")
		r.lacks(good, r.fill(good, b))
		a.disk.Resume()
		r.lacks(a, s)
	})
}

func TestAFailingDiskTakesNoWrites(t *testing.T) {
	run(t, func(r rig) {
		a, b, c := r.node("a"), r.node("b"), r.node("c")
		s := r.fill(a, b)
		a.disk.ErrorsIn(1, 1)
		for range 2 {
			r.fails(r.put(a, ref(r.grant(1, a, b), 0)), errors.KindIO, "has failed")
		}
		r.reports(a, poolpb.Health_HEALTH_FAILED, "dfs disk add /d")
		b.Close()
		r.ok(r.Change(table.AddCopy{Segment: s, Disk: c.id}))
		r.lacks(c, s)
	})
}

func TestARefusedDiskIsLeftAlone(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		s := r.fill(a, b)
		r.EditReplies(func(reply *poolpb.ReportResponse) {
			reply.Refusals = []*poolpb.Refusal{{Disk: uint64(a.id), Reason: "a clone"}}
		})
		before := a.disk.Sum()
		r.free(ref(s, 0))
		r.reports(a, poolpb.Health_HEALTH_OK, "a clone")
		r.fails(r.add(a, "/d"), errors.KindInvalid, "a clone")
		if r.fails(r.read(a, ref(s, 1)), errors.KindUnavailable, "not in use"); a.disk.Sum() != before {
			r.Error("the disk has changed")
		}
		r.EditReplies(nil)
		if r.lacks(a, s); a.disk.CountBlock(block(ref(s, 0))) != 0 {
			r.Error("the disk has not caught up")
		}
	})
}

func TestADiskMovesToAnotherPathAndNode(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		s := r.fill(a, b)
		a.Close()
		b.Close()
		a.mounts["/d"], a.mounts["/e"] = newDisk(), a.disk
		r.start(a)
		r.Silent.Store(true)
		r.fails(r.add(a, "/e"), errors.KindUnavailable, "was not added")
		r.Silent.Store(false)
		r.reports(a, poolpb.Health_HEALTH_MISSING, "not mounted at /d")
		r.ok(r.add(a, "/e"))
		a.Close()
		r.start(a)
		if r.lacks(a, s); len(a.Reports()) != 1 {
			r.Error(a.Reports())
		}
		a.Close()
		r.lacks(r.nodeOn("c", a.mounts, "/e"), s)
	})
}
