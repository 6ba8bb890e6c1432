package salvage

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/standbydir"
	"dfs/fs/layout"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

// recordSlots gives the store a pool table in which the present slots are live.
func (f *fixture) recordSlots() {
	result, _ := f.state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures,
		Value: uint64(blockstore.FeatureCatalog | blockstore.FeatureSnapshots | blockstore.FeaturePool)})
	must(f.t, result.Err)
	tab := f.state.Pool()
	must(f.t, tab.Apply(table.Entry{Index: 1}, table.SetSettings{Copies: 2}, table.SetNode{ID: "a"}, table.SetNode{ID: "b"},
		table.SetDisk{ID: 1, Node: "a"}, table.SetDisk{ID: 2, Node: "b"},
		table.CreateSegment{Slots: slot.PerSegment, Disks: []slot.DiskID{1, 2}}))
	tab.Segments[0].Next = len(f.slots)
	tab.Segments[0].LiveBlocks = uint64(len(f.slots) * slot.PieceBlocks)
}

// makeStandby moves the store to a disk.
func (f *fixture) makeStandby(disk, name string) (path string) {
	path = filepath.Join(disk, name)
	must(f.t, os.Rename(f.path("store"), path))
	expect.WriteFile(f.t, filepath.Join(path, standbydir.Mark), "")
	return path
}

// saveWithStandby is save for a box that has lost its store. It also returns what the disks give without the standby.
func (f *fixture) saveWithStandby() (_ Options, standby string, nameless map[string]string) {
	opt := f.save()
	opt.Store = ""
	dest := f.t.TempDir()
	run(f.t, Options{Disks: opt.Disks, Dest: dest})
	nameless = map[string]string{}
	eachFile(f.t, dest+"/by-inode", func(path string) { nameless[filepath.Base(path)] = expect.ReadFile(f.t, path) })
	return opt, f.makeStandby(opt.Disks[1], "standby-1"), nameless
}

func warningsOf(r *Report) string { return strings.Join(r.Warnings, "\n") }

func TestDamagedStandbyCostsNoPoolData(t *testing.T) {
	const leftOut = "standby-1 is left out"
	for name, c := range map[string]struct {
		damage  func(f *fixture, standby string)
		warning string
		losses  []string
	}{
		"no blocks": {warning: leftOut, damage: func(f *fixture, dir string) { must(f.t, os.RemoveAll(dir+"/blocks")) }},
		"no map": {warning: leftOut, damage: func(f *fixture, dir string) {
			expect.WriteFile(f.t, dir+"/blocks/map.db", string(content("noise", 1<<16)))
		}},
		"no file system": {warning: leftOut, damage: func(f *fixture, dir string) {
			must(f.t, os.RemoveAll(dir))
			delete(f.blocks, layout.SuperAddr())
			f.saveStore()
			f.makeStandby(filepath.Split(dir))
		}},
		"chunk map": {losses: []string{"uncertain /", "missing /letter"}, damage: func(f *fixture, dir string) {
			f.rot(dir+"/blocks/map.db", append(binary.BigEndian.AppendUint64(nil, f.inodes[2].Ino), make([]byte, 8)...))
		}},
		"map into the pool": {losses: []string{"missing /film"}, damage: func(f *fixture, dir string) {
			f.rot(dir, f.blocks[layout.DataAddr(f.inodes[1].Ino, filemap.Base)][:32])
		}},
		"root": {losses: []string{"missing /"},
			damage: func(f *fixture, dir string) { f.rot(dir, f.root.Encode()[:32]) }},
		"inode": {losses: []string{"missing /film"},
			damage: func(f *fixture, dir string) { f.rot(dir, f.inodes[1].Encode()[:32]) }},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.pooled(f.root, "film", content("film", slot.PieceBytes))
			f.stored(f.root, "letter", 9000)
			f.recordSlots()
			opt, standby, _ := f.saveWithStandby()
			c.damage(f, standby)
			r := run(t, opt, c.losses...)
			expect.Contains(t, warningsOf(r), c.warning)
			if isLeftOut := c.warning == leftOut; r.ByInode != isLeftOut || (r.Standby == "") != isLeftOut {
				t.Errorf("the report is %+v", r)
			}
			found := expect.Value(filepath.Glob(f.path("dest/by-inode", fmt.Sprint(f.inodes[1].Ino, "*"))))
			if len(found) != 1 {
				t.Fatalf("by-inode has the film as %q", found)
			}
			expect.Content(t, found[0], f.want["film"])
		})
	}
}

func TestDataBehindTheStandbyHasNoName(t *testing.T) {
	f := newFixture(t)
	f.pooled(f.root, "same", content("same", 4096))
	grown := f.pooled(f.root, "grown", content("grown", slot.PieceBytes))
	f.addSlot(slot.Owner{Ino: 900}, content("removed", 4096))
	f.recordSlots()
	f.addSlot(slot.Owner{Ino: grown.Ino, Piece: 1}, content("end", 4096))
	f.addSlot(slot.Owner{Ino: 901}, content("new", 4096))
	opt, _, _ := f.saveWithStandby()
	for _, earlier := range []uint64{0, 5} {
		if r := run(t, opt); r.Whole != 5 || r.Earlier != earlier {
			t.Errorf("the report is %+v", r)
		}
		checkFiles(t, f.path("dest/files"), f.want)
		checkFiles(t, f.path("dest/by-inode"), map[string]string{
			fmt.Sprint(grown.Ino, ".bin"): f.want["grown"] + string(content("end", 4096)),
			"900.bin":                     string(content("removed", 4096)),
			"901.bin":                     string(content("new", 4096)),
		})
	}
}

func TestStandbyThatOpensIsTaken(t *testing.T) {
	f := newHousehold(t)
	opt, standby, nameless := f.saveWithStandby()
	must(t, os.Mkdir(opt.Disks[0]+"/standby-2", 0o700))
	opt.DryRun = true
	planned := run(t, opt)
	opt.DryRun = false
	r := run(t, opt)
	if r.Standby != standby || r.ByInode || r.Whole != planned.Whole {
		t.Errorf("the report is %+v, and that of the dry run %+v", r, planned)
	}
	expect.Contains(t, warningsOf(r), "standby-2 is left out", standby+", of unknown age", "dfs node adopt")
	checkFiles(t, f.path("dest/files"), f.want)
	checkFiles(t, f.path("dest/by-inode"), nameless)
}

func TestDraftIsNoStandby(t *testing.T) {
	f := newHousehold(t)
	opt, standby, nameless := f.saveWithStandby()
	must(t, os.Rename(standby, standby+standbydir.DraftSuffix))
	run(t, opt)
	expect.Names(t, opt.Dest, "by-inode", "salvage.json")
	checkFiles(t, f.path("dest/by-inode"), nameless)

	must(t, os.Rename(standby+standbydir.DraftSuffix, standby))
	if r := run(t, opt); r.Earlier != uint64(len(nameless)) {
		t.Errorf("the run with the standby has not continued the one without: %+v", r)
	}
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestStandbyOfAnotherCluster(t *testing.T) {
	f := newHousehold(t)
	f.saveStore()
	opt := Options{Disks: []string{f.saveDisk("disk", diskSpec{cluster: "another"})}, Dest: f.path("dest")}
	f.makeStandby(opt.Disks[0], "standby-1")
	expect.Contains(t, warningsOf(run(t, opt)), "is left out", "belongs to cluster another")
	expect.Names(t, opt.Dest, "by-inode", "salvage.json")
}

func TestGivenStoreCountsUnlessItDoesNotOpen(t *testing.T) {
	f := newHousehold(t)
	opt, standby, _ := f.saveWithStandby()
	inStandby := maps.Clone(f.want)
	f.stored(f.root, "later", 10)
	f.saveStore()
	opt.Store = f.path("store")
	if r := run(t, opt); r.Standby != "" {
		t.Errorf("the report is %+v", r)
	}
	checkFiles(t, f.path("dest/files"), f.want)

	opt.Dest = t.TempDir()
	device := f.openDevice()
	_, err := Run(t.Context(), opt)
	expect.Error(t, err, errors.KindBusy, "a running node uses")
	must(t, device.Close())

	expect.WriteFile(t, opt.Store+"/blocks/map.db", string(content("noise", 1<<16)))
	expect.Contains(t, warningsOf(run(t, opt)), "a standby takes its place: cannot read the store in "+opt.Store, standby)
	checkFiles(t, opt.Dest+"/files", inStandby)

	must(t, os.RemoveAll(standby+"/blocks"))
	_, err = Run(t.Context(), opt)
	expect.Error(t, err, errors.KindCorrupt, "cannot read the store in "+opt.Store)
}

func TestPathInAStandby(t *testing.T) {
	f := newHousehold(t)
	opt, _, _ := f.saveWithStandby()
	opt.Path = "/papers/note"
	run(t, opt)
	expect.Names(t, opt.Dest, "files", "salvage.json")
	checkFiles(t, f.path("dest/files"), map[string]string{"papers/note": f.want["papers/note"]})
	opt.Path = "/"
	run(t, opt)
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestInterruptWhileAStandbyOpens(t *testing.T) {
	f := newHousehold(t)
	opt, standby, _ := f.saveWithStandby()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Run(ctx, opt)
	expect.Error(t, err, errors.KindInterrupted, "the same command continues")
	must(t, os.Rename(standby, f.path("store")))
	must(t, f.openDevice().Close()) // so the run has released its lock
}

func TestStandbyOnAnEncryptedDisk(t *testing.T) {
	dir, _ := smalldisk.Encryptable(t, "64M")
	f := newHousehold(t)
	f.saveStore()
	key, recipient, err := vault.NewRecoveryKey()
	must(t, err)
	v, plain := vault.At(dir), f.saveDisk("whole", diskSpec{})
	f.makeStandby(plain, "standby-1")
	must(t, v.Create(recipient, func(draft string, _ fscrypt.Key) error {
		smalldisk.Run(t, "cp", "-r", "--sparse=always", plain+"/.", draft)
		return nil
	}))
	before := stamps(t, dir)
	must(t, fscrypt.RemoveKey(dir, expect.Value(v.ID())))

	r := run(t, Options{Disks: []string{dir}, Dest: f.path("dest"), Key: func() (string, error) { return key, nil }})
	expect.Contains(t, r.Standby, v.Inner()+"/standby-1")
	checkFiles(t, f.path("dest/files"), f.want)
	if state := expect.Value(v.State()); state != vault.Locked {
		t.Errorf("the disk stays %s", state)
	}
	must(t, fscrypt.AddKey(dir, expect.Value(v.KeyFor(key))))
	if !maps.Equal(before, stamps(t, dir)) {
		t.Error("the disk has changed")
	}
}
