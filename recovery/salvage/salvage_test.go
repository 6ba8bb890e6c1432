package salvage

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/fs/layout"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/recovery/salvage/source"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

// newHousehold has a file of each kind of storage.
func newHousehold(t *testing.T) *fixture {
	f := newFixture(t)
	papers := f.mkdir(f.root, "papers")
	f.stored(papers, "papers/note", 100)
	f.stored(papers, "papers/letter", 20_000)
	film := f.pooled(f.root, "film", content("film", 2*slot.PieceBytes+5000))
	film.Nlink++
	f.link(papers, "film again", film)
	f.want["papers/film again"] = f.want["film"]
	return f
}

// stamps describes the files below dir by what any write would change.
func stamps(t *testing.T, dirs ...string) map[string]string {
	all := map[string]string{}
	for _, dir := range dirs {
		eachFile(t, dir, func(path string) {
			stat := expect.Value(os.Stat(path)).Sys().(*syscall.Stat_t)
			all[path] = fmt.Sprint(stat.Ino, stat.Size, stat.Ctim)
		})
	}
	return all
}

func TestAnyTwoOfThreeDisksGiveAll(t *testing.T) {
	f := newHousehold(t)
	all := f.save()
	before := stamps(t, append([]string{all.Store}, all.Disks...)...)
	for missing := range all.Disks {
		opt := all
		opt.Disks, opt.Dest = slices.Delete(slices.Clone(all.Disks), missing, missing+1), t.TempDir()
		opt.DryRun = true
		planned := run(t, opt)
		expect.Names(t, opt.Dest)
		opt.DryRun = false
		r := run(t, opt)
		checkFiles(t, opt.Dest+"/files", f.want)
		expect.Names(t, opt.Dest, "files", "salvage.json")
		size := uint64(len(f.want["film"]) + 20_100)
		if r.Whole != 4 || r.Directories != 2 || r.WholeBytes != size || planned.Whole != 4 || planned.WholeBytes != size {
			t.Errorf("the report is %+v, and that of the dry run %+v", r, planned)
		}
		film, again := expect.Value(os.Stat(opt.Dest+"/files/film")), expect.Value(os.Stat(opt.Dest+"/files/papers/film again"))
		papers := expect.Value(os.Stat(opt.Dest + "/files/papers"))
		if !os.SameFile(film, again) || film.Mode() != 0o640 || !papers.ModTime().Equal(modified.Time()) {
			t.Errorf("the attributes are not kept: %+v, %+v", film, papers)
		}
	}
	if !maps.Equal(before, stamps(t, append([]string{all.Store}, all.Disks...)...)) {
		t.Error("a source has changed")
	}
}

func TestPathSelectsATree(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	opt.Path = "papers/note"
	run(t, opt)
	checkFiles(t, f.path("dest/files"), map[string]string{"papers/note": f.want["papers/note"]})
	opt.Path = "/"
	if r := run(t, opt); r.Earlier != 1 {
		t.Errorf("%d files are from the earlier run", r.Earlier)
	}
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestRotInDifferentRowsLosesNothing(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	f.rot(opt.Disks[0], f.blockOf("film", 0))
	f.rot(opt.Disks[1], f.blockOf("film", 3))
	f.rot(opt.Disks[0], []byte("dfsH")) // the first slot's head
	f.rot(opt.Disks[2], []byte("dfsH"))
	run(t, opt)
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestDamageCostsOnlyItsBlocks(t *testing.T) {
	f := newHousehold(t)
	long := strings.Repeat("n", layout.NameMax)
	f.stored(f.root, long, 9000)
	f.stored(f.root, "film"+PartialSuffix, 10)
	opt := f.save()
	opt.Disks = opt.Disks[:2]
	f.rot(opt.Disks[1], f.blockOf("film", 65))
	f.rot(opt.Store, f.blockOf("papers/letter", 4))
	f.rot(opt.Store, f.blockOf(long, 1))
	r := run(t, opt, "partial /film", "partial /"+long, "partial /papers/film again", "partial /papers/letter")
	if l := r.NotWhole[3]; l.LostBytes != 3616 || !slices.Equal(l.Ranges, []Range{{16384, 3616}}) || r.Whole != 2 {
		t.Errorf("the report is %+v", r)
	}
	checkFiles(t, f.path("dest/files"), map[string]string{
		"papers/note":                       f.want["papers/note"],
		"papers/letter" + PartialSuffix:     withHoles(f.want["papers/letter"], 4),
		"papers/film again" + PartialSuffix: withHoles(f.want["film"], 65),
		"film" + PartialSuffix:              f.want["film"+PartialSuffix],
		r.NotWhole[0].SavedAs:               withHoles(f.want["film"], 65),
		r.NotWhole[1].SavedAs:               withHoles(f.want[long], 1),
	})
}

func TestLaterRunsAddToAPartialFile(t *testing.T) {
	f := newFixture(t)
	f.pooled(f.root, "film", content("film", 20_000))
	all := f.save()
	opt := all
	opt.Disks = nil
	run(t, opt, "missing /film")
	checkFiles(t, f.path("dest/files"), nil)
	opt.Disks, opt.DryRun = all.Disks[:1], true
	if l := run(t, opt, "partial /film").NotWhole[0]; l.LostBytes != 8192 {
		t.Errorf("the dry run expects %+v", l)
	}
	opt.DryRun = false
	run(t, opt, "partial /film")
	checkFiles(t, f.path("dest/files"), map[string]string{"film" + PartialSuffix: withHoles(f.want["film"], 1, 3)})
	opt.Disks = all.Disks[1:2] // the first disk has died meanwhile
	run(t, opt, "partial /film")
	checkFiles(t, f.path("dest/files"), map[string]string{"film" + PartialSuffix: f.want["film"]})
	run(t, all)
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestChangedFilesInDestAreKept(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	run(t, opt)
	f.want["papers/note"] = strings.Repeat("x", 100)
	expect.WriteFile(t, f.path("dest/files/papers/note"), f.want["papers/note"])
	expect.Contains(t, run(t, opt, "missing /papers/note").NotWhole[0].Reason, "another file")
	checkFiles(t, f.path("dest/files"), f.want)
}

// TestAbsentBlocksAreNoHoles has an inode that is ahead of the readable log.
func TestAbsentBlocksAreNoHoles(t *testing.T) {
	f := newFixture(t)
	vdisk{f, f.stored(f.root, "ahead", 20_000).Ino}.Free(2)
	sparse := f.stored(f.root, "sparse", 20_000)
	vdisk{f, sparse.Ino}.Free(2)
	vdisk{f, sparse.Ino}.Put(1<<30, padded(nil)) // as after fallocate with FALLOC_FL_KEEP_SIZE
	run(t, f.save(), "partial /ahead")
	checkFiles(t, f.path("dest/files"),
		map[string]string{"ahead" + PartialSuffix: withHoles(f.want["ahead"], 2), "sparse": withHoles(f.want["sparse"], 2)})
}

func TestDamagedMapAndAttribute(t *testing.T) {
	f := newFixture(t)
	film := f.pooled(f.root, "film", content("film", slot.PieceBytes+100))
	f.blocks[layout.DataAddr(film.Ino, 1<<49)][40] ^= 1 // the second pointer
	tagged, value := f.stored(f.root, "tagged", 10), content("value", 5000)
	must(t, tagged.XattrSet(vdisk{f, tagged.Ino}, "user.tag", value, 0))
	opt := f.save()
	f.rot(opt.Store, value[:32])
	run(t, opt, "partial /film", "uncertain /tagged")
	checkFiles(t, f.path("dest/files"),
		map[string]string{"film" + PartialSuffix: withHoles(f.want["film"], 64), "tagged": f.want["tagged"]})
}

func TestFilesOutliveTheirNames(t *testing.T) {
	f := newFixture(t)
	many := f.mkdir(f.root, "many")
	for i := range 60 {
		f.stored(many, fmt.Sprint("many/", strings.Repeat("n", 200), i), 10)
	}
	lost := f.mkdir(f.root, "lost")
	below := f.mkdir(lost, "below")
	f.stored(below, "file", 50)
	opt := f.save()
	f.rot(opt.Store, lost.Encode()[:32])
	f.rot(opt.Store, f.blocks[layout.DataAddr(many.Ino, 0)][:32])
	r := run(t, opt, "missing /lost", "partial /many")
	expect.Content(t, f.path("dest/by-inode", fmt.Sprint(below.Ino), "file"), f.want["file"])
	named := len(expect.Value(os.ReadDir(f.path("dest/files/many"))))
	if r.Whole != 61 || named == 0 || named == 60 {
		t.Errorf("%d files keep their names: %+v", named, r)
	}
}

func TestDamagedFilesOfTheStore(t *testing.T) {
	f := newFixture(t)
	f.stored(f.root, "whole", 9000)
	unmapped := f.stored(f.root, "unmapped", 9000)
	opt := f.save()
	key := binary.BigEndian.AppendUint64(nil, unmapped.Ino)
	f.rot(f.path("store/blocks/map.db"), append(key, make([]byte, 8)...))
	must(t, os.Truncate(f.path("store/blocks/large.0000.data"), 64<<10)) // within the window of the inodes
	run(t, opt, "uncertain /", "missing /unmapped")
	checkFiles(t, f.path("dest/files"), map[string]string{"whole": f.want["whole"]})

	must(t, os.RemoveAll(opt.Store))
	f.saveStore()
	_, err := Run(t.Context(), opt)
	expect.Error(t, err, errors.KindForeign, "has a copy of the damaged store")
}

func TestStoredNameLeavesNoDirectory(t *testing.T) {
	f := newFixture(t)
	in := f.stored(f.root, "..!..!x", 10)
	f.root.Inline = []byte(strings.ReplaceAll(string(f.root.Inline), "!", "/"))
	run(t, f.save(), "partial /", "missing /../../x")
	expect.Names(t, f.dir, "dest", "disk0", "disk1", "disk2", "store")
	checkFiles(t, f.path("dest/by-inode"), map[string]string{fmt.Sprint(in.Ino): f.want["..!..!x"]})
}

func TestLinkInDestIsNotFollowed(t *testing.T) {
	f, outside := newHousehold(t), t.TempDir()
	opt := f.save()
	opt.Path = "/film"
	run(t, opt)
	must(t, os.Symlink(outside, f.path("dest/files/papers")))
	opt.Path = "/papers"
	run(t, opt, "missing /papers")
	expect.Names(t, outside)
}

// Another user could otherwise run its set-id programs, or have left a link for root to write through.
func TestOpenDestIsClosed(t *testing.T) {
	f := newHousehold(t)
	opt, victim := f.save(), f.path("victim")
	expect.WriteFile(t, victim, "kept")
	must(t, os.Mkdir(opt.Dest, 0o755))
	must(t, os.Symlink(victim, f.path("dest/"+originName+".tmp")))
	run(t, opt)
	expect.Content(t, victim, "kept")
	if mode := expect.Value(os.Stat(opt.Dest)).Mode().Perm(); mode != 0o700 {
		t.Errorf("DEST has the mode %o", mode)
	}
}

func TestDestPassesNoACLOn(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	must(t, os.Mkdir(opt.Dest, 0o700))
	// The version, and then the entries of the owner, user 7, the group, the mask and the others.
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x07\x00\xff\xff\xff\xff" + "\x02\x00\x07\x00\x07\x00\x00\x00" +
		"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x07\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"
	if err := unix.Setxattr(opt.Dest, layout.XattrACLDefault, []byte(acl), 0); err != nil {
		machine.LeaveOut(t, "needs a temporary directory with ACLs")
	}
	run(t, opt)
	for _, path := range []string{"dest/files", "dest/files/papers", "dest/files/film"} {
		if _, err := unix.Getxattr(f.path(path), layout.XattrACLAccess, nil); err != unix.ENODATA {
			t.Errorf("%s has inherited an ACL (%v)", path, err)
		}
	}
}

func TestInterruptedRunContinues(t *testing.T) {
	f := newFixture(t)
	for i := range 100 {
		f.stored(f.root, fmt.Sprint(i), 4096)
	}
	opt := f.save()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	opt.Reporter.Progress = func(done, _ uint64) {
		if done == 50*4096 {
			cancel()
		}
	}
	first, err := Run(ctx, opt)
	expect.Error(t, err, errors.KindInterrupted, "the same command continues")
	if first.Finished || first.Whole == 0 || first.Whole == 100 {
		t.Fatalf("the report is %+v", first)
	}
	must(t, os.Mkdir(f.path("dest/unfinished"), 0o700)) // as after a kill
	expect.WriteFile(t, f.path("dest/unfinished/1"), "a draft")
	var read uint64
	opt.Reporter.Progress = func(done, _ uint64) { read = done }
	if r := run(t, opt); r.Earlier != first.Whole || r.Whole != 100 || read != (100-first.Whole)*4096 {
		t.Errorf("after %d files, the second run has read %d bytes: %+v", first.Whole, read, r)
	}
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestFullDestKeepsNoTornFile(t *testing.T) {
	small := smalldisk.New(t, "400k")
	f := newHousehold(t)
	opt := f.save()
	opt.Dest = small
	r, err := Run(t.Context(), opt)
	expect.Error(t, err, errors.KindNoSpace, "is full; make room")
	if r.Finished {
		t.Errorf("the report is %+v", r)
	}
	eachFile(t, small+"/files", func(path string) {
		expect.Content(t, path, f.want[strings.TrimPrefix(path, small+"/files/")])
	})
	must(t, unix.Mount("", small, "", unix.MS_REMOUNT, "size=2m"))
	run(t, opt)
	checkFiles(t, small+"/files", f.want)
}

func TestWithoutAStore(t *testing.T) {
	f := newFixture(t)
	photo := "\xff\xd8\xff" + string(content("photo", slot.PieceBytes+5000))
	f.addSlot(slot.Owner{Ino: 20, Piece: 1}, []byte(photo[slot.PieceBytes:]))
	f.addSlot(slot.Owner{Ino: 21}, []byte(strings.Repeat("old\n", 1024)))
	f.addSlot(slot.Owner{Ino: 20}, []byte(photo[:slot.PieceBytes]))
	f.addSlot(slot.Owner{Ino: 21}, []byte(strings.Repeat("new\n", 1024)))
	f.addSlot(slot.Owner{Ino: 22, Piece: 1}, content("end", 4096))
	all := f.save()
	opt := Options{Disks: all.Disks[1:], Dest: all.Dest}
	f.rot(opt.Disks[0], []byte("dE")) // the head stands in for a summary's entry
	f.rot(opt.Disks[1], []byte("dE"))
	for _, earlier := range []uint64{0, 1} {
		r := run(t, opt, "uncertain by-inode/21.txt", "partial by-inode/22.bin")
		expect.Contains(t, r.Warnings[0], "sizes are rounded", "mix versions")
		if !r.ByInode || r.Whole != 1 || r.Earlier != earlier {
			t.Errorf("the report is %+v", r)
		}
		checkFiles(t, f.path("dest/by-inode"), map[string]string{
			"20.jpg":                 photo + string(make([]byte, 8192-5003)),
			"21.txt":                 strings.Repeat("new\n", 1024),
			"22.bin" + PartialSuffix: string(make([]byte, slot.PieceBytes)) + string(content("end", 4096)),
		})
	}
	opt.Disks = all.Disks
	_, err := Run(t.Context(), opt)
	expect.Error(t, err, errors.KindForeign, "name a new directory")
}

func TestGapKeepsWhatAnEarlierRunHas(t *testing.T) {
	f := newFixture(t)
	first, last := content("first", slot.PieceBytes), content("last", 4096)
	f.addSlot(slot.Owner{Ino: 20}, first)
	f.addSlot(slot.Owner{Ino: 20, Piece: 1}, content("middle", slot.PieceBytes))
	f.addSlot(slot.Owner{Ino: 20, Piece: 3}, last)
	opt := Options{Disks: []string{f.saveDisk("disk", diskSpec{})}, Dest: f.path("dest")}
	run(t, opt, "partial by-inode/20.bin")
	want := expect.ReadFile(t, f.path("dest/by-inode/20.bin"+PartialSuffix))
	pooled := expect.Value(disk.Open(t.Context(), disk.OS{}, opt.Disks[0], ""))
	must(t, pooled.Punch(t.Context(), segment.Whole(), slot.SetOf(1)))
	pooled.Close()
	if l := run(t, opt, "partial by-inode/20.bin").NotWhole[0]; l.LostBytes != 2*slot.PieceBytes {
		t.Errorf("the loss is %+v", l)
	}
	checkFiles(t, f.path("dest/by-inode"), map[string]string{"20.bin" + PartialSuffix: want})
}

func TestDisksFromBeforeAndAfterARecovery(t *testing.T) {
	f, other := newHousehold(t), newFixture(t)
	other.inodes = slices.Clone(f.inodes[:4]) // so that the film has the same number
	other.pooled(other.root, "film", content("another film", slot.PieceBytes))
	later := diskSpec{cluster: "new", shard: slot.ShardOf(width, 1), id: slot.Stamp{Timeline: 1}}
	old := f.saveDisk("old", diskSpec{cluster: "old", shard: slot.ShardOf(width, 0)})
	_, err := Run(t.Context(), Options{Disks: []string{old, other.saveDisk("new", later)}, Dest: f.path("dest")})
	expect.Error(t, err, errors.KindForeign, "each cluster's disks")
	if r := run(t, Options{Disks: []string{old, f.saveDisk("new", later)}, Dest: f.path("dest")}); r.Whole != 1 {
		t.Errorf("the report is %+v", r)
	}
}

func TestStaleClones(t *testing.T) {
	f := newFixture(t)
	f.pooled(f.root, "old", content("old", 9000))
	clone := f.saveDisk("clone", diskSpec{})
	f.pooled(f.root, "new", content("new", 9000))
	opt := f.save()
	current := f.saveDisk("current", diskSpec{})
	expect.WriteFile(t, clone+"/label.json", expect.ReadFile(t, current+"/label.json"))
	f.rot(current, f.blockOf("old", 1))
	opt.Disks = []string{clone, current, current + "/"}
	if r := run(t, opt); len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "clone of the other") {
		t.Errorf("the warnings are %q", r.Warnings)
	}
	checkFiles(t, f.path("dest/files"), f.want)

	opt.Disks = []string{f.saveDisk("ahead", diskSpec{id: slot.Stamp{Index: checkpointIndex + 1}})}
	expect.Contains(t, strings.Join(run(t, opt).Warnings, "\n"), "is therefore stale")
}

func TestRefusalsLeaveNoDest(t *testing.T) {
	f := newHousehold(t)
	good := f.save()
	foreign := f.saveDisk("foreign", diskSpec{cluster: "another"})
	must(t, os.Symlink(good.Disks[0], f.path("link")))
	for _, c := range []struct {
		change func(*Options)
		kind   errors.Kind
		text   string
	}{
		{func(o *Options) { o.Disks = []string{foreign} }, errors.KindForeign, "belongs to cluster another"},
		{func(o *Options) { o.Store, o.Disks = "", []string{good.Disks[0], foreign} }, errors.KindForeign, "another"},
		{func(o *Options) { o.Store = good.Disks[0] }, errors.KindInvalid, "give it with --disk"},
		{func(o *Options) { o.Store = t.TempDir() }, errors.KindNotExist, "has no store"},
		{func(o *Options) { o.Disks = []string{t.TempDir()} }, errors.KindNotExist, "is no pool disk"},
		{func(o *Options) { o.Disks = []string{foreign + "/label.json"} }, errors.KindNotDir, "mount a device"},
		{func(o *Options) { o.Store, o.Disks = "", nil }, errors.KindInvalid, "--store"},
		{func(o *Options) { o.Store, o.Path = "", "/film" }, errors.KindInvalid, "need --store"},
		{func(o *Options) { o.Path = "/papers/none" }, errors.KindNotExist, "there is no /papers/none"},
		{func(o *Options) { o.Path = "/film/x" }, errors.KindNotDir, "not a directory"},
		{func(o *Options) { o.Snapshot = "monday" }, errors.KindNotExist, `no snapshot "monday"; it has: none`},
		{func(o *Options) { o.Dest = f.path("link/dest") }, errors.KindInvalid, "must not be written"},
		{func(o *Options) { o.Dest = good.Store + "/blocks/dest" }, errors.KindInvalid, "must not be written"},
		{func(o *Options) { o.Dest = f.dir }, errors.KindNotEmpty, "no earlier salvage"},
		{func(o *Options) { o.Dest = f.path("no/dest") }, errors.KindNotExist, "cannot make"},
	} {
		opt := good
		c.change(&opt)
		_, err := Run(t.Context(), opt)
		expect.Error(t, err, c.kind, c.text)
	}
	expect.Names(t, f.dir, "disk0", "disk1", "disk2", "foreign", "link", "store")
}

func TestDirectoriesInUse(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	refused := func(text string) {
		t.Helper()
		_, err := Run(t.Context(), opt)
		expect.Error(t, err, errors.KindBusy, text)
	}
	device := f.openDevice()
	refused("a running node uses " + opt.Store)
	must(t, device.Close())
	pooled := expect.Value(disk.Open(t.Context(), disk.OS{}, opt.Disks[1], ""))
	refused("a running node uses " + opt.Disks[1])
	pooled.Close()
	must(t, os.Mkdir(opt.Dest, 0o700))
	lock := expect.Value(lockfile.LockDir(opt.Dest))
	refused("another dfs salvage")
	must(t, lock.Close())
}

func TestEncryptedDisk(t *testing.T) {
	dir, _ := smalldisk.Encryptable(t, "32M")
	f := newHousehold(t)
	opt := f.save()
	key, recipient, err := vault.NewRecoveryKey()
	must(t, err)
	wrongKey, _, err := vault.NewRecoveryKey()
	must(t, err)
	v, plain := vault.At(dir), f.saveDisk("whole", diskSpec{})
	must(t, v.Create(recipient, func(draft string, _ fscrypt.Key) error { return os.CopyFS(draft, os.DirFS(plain)) }))
	expect.WriteFile(t, v.Inner()+"/key", "damaged") // dfs unlock would replace it
	before := stamps(t, dir)
	must(t, fscrypt.RemoveKey(dir, expect.Value(v.ID())))

	opt.Disks, opt.Key = []string{dir}, func() (string, error) { return wrongKey, nil }
	_, err = Run(t.Context(), opt)
	expect.Error(t, err, errors.KindAccess, "not the recovery key")
	opt.Key = func() (string, error) { return key, nil }
	run(t, opt)
	checkFiles(t, f.path("dest/files"), f.want)
	if state := expect.Value(v.State()); state != vault.Locked {
		t.Errorf("the disk stays %s", state)
	}
	must(t, fscrypt.AddKey(dir, expect.Value(v.KeyFor(key))))
	if !maps.Equal(before, stamps(t, dir)) {
		t.Error("the disk has changed")
	}
}

func TestDecryptedCopyWithoutALabel(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	must(t, os.Mkdir(f.path("copy"), 0o700))
	must(t, os.Rename(opt.Disks[0], f.path("copy/encrypted")))
	must(t, os.Remove(opt.Disks[1]+"/label.json"))
	opt.Disks = []string{f.path("copy"), opt.Disks[1]}
	expect.Contains(t, strings.Join(run(t, opt).Warnings, "\n"), "label of "+opt.Disks[1]+" is unreadable")
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestCopyThatCannotBeOpened(t *testing.T) {
	f := newHousehold(t)
	opt := f.save()
	shard := expect.Value(filepath.Glob(opt.Disks[0] + "/*.shard"))[0]
	must(t, os.Remove(shard))
	must(t, os.Symlink(shard, shard))
	expect.Contains(t, strings.Join(run(t, opt).Warnings, "\n"), "some files in "+opt.Disks[0]+" cannot be opened")
}

// TestSeveralBatches has a hard link into a directory that an earlier batch has finished.
func TestSeveralBatches(t *testing.T) {
	f := newFixture(t)
	first := f.stored(f.mkdir(f.root, "first"), "first/file", 10)
	for i := range 2 * batchDirs {
		f.mkdir(f.root, fmt.Sprint(i))
	}
	first.Nlink++
	f.link(f.mkdir(f.root, "last"), "link", first)
	f.want["last/link"] = f.want["first/file"]
	if r := run(t, f.save()); r.Directories != 2*batchDirs+3 || len(r.Warnings) > 0 {
		t.Errorf("the report is %+v", r)
	}
	checkFiles(t, f.path("dest/files"), f.want)
}

func TestNamesWaitForTheSync(t *testing.T) {
	d := expect.Value(openDest(t.TempDir(), origin{}, false))
	defer d.closeDirs()
	must(t, d.top.self.Close()) // so the sync fails
	err := d.fill(t.Context(), func(_ context.Context, emit func(step) error) error {
		return emit(step{afterSync: func(context.Context) error { return errors.Of(errors.KindExist) }})
	})
	expect.Error(t, err, errors.KindBadHandle, "syncfs")
}

func TestDamagedLogIsALoss(t *testing.T) {
	log := cutplan.Summary{Obstacle: errors.New(errors.KindCorrupt, "log entry 8 is damaged"),
		Kept: cutplan.Position{Index: 7, Time: time.Unix(1e9, 0)}, Newest: cutplan.Position{Index: 20}}
	tally := newTally(Options{})
	tally.describe(&source.Store{State: blockstore.NewState(), Log: log}, blockstore.Snapshot{})
	losses := fmt.Sprint(tally.finish(true).NotWhole)
	expect.Match(t, `/ .*uncertain log entry 8 .* to 20 are left out.* after 2001-09-09`, losses)
}

func TestRangesAreBounded(t *testing.T) {
	var l Loss
	for i := range uint64(1000) {
		l.addRange(Range{20 * i, 5})
		l.addRange(Range{20*i + 5, 5})
	}
	if last := l.Ranges[rangesMax-1]; len(l.Ranges) != rangesMax || l.Ranges[0] != (Range{0, 10}) ||
		last.Offset+last.Length != 19990 || l.LostBytes != 10000 {
		t.Errorf("%+v", l)
	}
}

func TestExtensions(t *testing.T) {
	for first, want := range map[string]string{
		"\x00\x00\x00\x18ftypheic": ".heic", "\x00\x00\x00\x18ftypisom": ".mp4", "%PDF-1.7": ".pdf",
		"Grüße\n\xc3": ".txt", "text\x00": ".bin", "\xc3text": ".bin", "": ".bin",
	} {
		if got := extensionOf([]byte(first)); got != want {
			t.Errorf("%q gives %s, want %s", first, got, want)
		}
	}
}

func TestGoldenOrigin(t *testing.T) {
	o := origin{Cluster: "c", Snapshot: "monday", View: 7, DamagedStore: "a at entry 9", Disks: []string{"d"},
		Began: time.Unix(1e9, 0).UTC()}
	golden.Check(t, "origin-v1.hex", expect.Value(o.encode()))
}
