package fsimage_test

import (
	"maps"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// reports has the outcome for each user: the paths that it names as damaged, what it counts, and how it ends.
type reports map[string]string

var intact = reports{
	"backup": "", "backlog": "64 blocks due", "diff": "47 paths", "du": "43 files", "extract": "48 names",
	"restore": "47 paths", "salvage": "42 whole", "sessions": "/small/below, /wide/below",
}

// TestEachUserAtEachKindOfDamage lists what differs from the reports on an intact file system. The users differ for
// these reasons:
//
//   - Extract and salvage may have the last copy, so they name the damaged path and go on. Salvage has the inode table
//     at hand, so it also finds the files that have lost their names.
//   - A backup copies blocks without decoding them, so it copies a wrong block, for fsck to find. It skips only
//     lost contents of files, because zeros in any other block would not restore.
//   - Diff, du and restore fail at a damaged directory, because a part of a tree would give wrong sums or removals.
//     Restore skips a damaged file. Diff and du read neither the inode nor the contents of a new file.
//   - Diff and restore read metadata as a mount does: they wait for an intact replica, and so time out at a rotten block.
//   - Backlog and sessions give hints about a running replica, so they leave out what they cannot read.
func TestEachUserAtEachKindOfDamage(t *testing.T) {
	origin := newCluster(t)
	inode := func(path string) wal.Addr { return layout.InodeAddr(origin.inos[path]) }
	block := func(path string, n uint64) wal.Addr { return layout.DataAddr(origin.inos[path], n) }
	var xattr wal.Addr
	stored := expect.Value(layout.DecodeInode(origin.inos["/stored"], origin.disks[full].Block(inode("/stored"))))
	stored.XattrBlocks(func(first, _ uint64) { xattr = block("/stored", first) })
	lostMap := reports{"backup": "/pooled", "extract": "/pooled, 47 names, fails",
		"restore": "/pooled, 46 paths", "salvage": "missing /pooled, 42 whole"}
	lostBucket := reports{"diff": "fails", "du": "fails", "extract": "/wide, 7 names, fails",
		"restore": "fails", "salvage": "partial /wide, 42 whole", "sessions": "/small/below"}

	for _, row := range []struct {
		name string
		at   wal.Addr
		harm harm
		want reports
	}{
		{name: "rotten superblock", at: layout.SuperAddr(), want: reports{"backup": "fails", "salvage": "warns, 42 whole"}},
		{name: "rotten root inode", at: inode("/"), want: reports{
			"backup": "fails", "diff": "times out", "du": "fails", "extract": "0 names, fails",
			"restore": "times out", "salvage": "missing /, 42 whole", "sessions": ""}},
		{name: "rotten directory inode", at: inode("/wide"), want: reports{
			"backup": "fails", "diff": "times out", "du": "fails", "extract": "/wide, 6 names, fails",
			"restore": "times out", "salvage": "missing /wide, 42 whole", "sessions": "/small/below"}},
		{name: "wrong directory inode", at: inode("/wide"), harm: wrong, want: reports{
			"diff": "fails", "du": "fails", "extract": "/wide, 6 names, fails",
			"restore": "fails", "salvage": "missing /wide, 42 whole", "sessions": "/small/below"}},
		{name: "rotten directory block", at: block("/wide", 0), want: reports{
			"backup": "fails", "diff": "times out", "du": "fails", "extract": "/wide, 7 names, fails",
			"restore": "times out", "salvage": "partial /wide, 42 whole", "sessions": "/small/below"}},
		{name: "wrong directory block", at: block("/wide", 0), harm: wrong, want: lostBucket},
		{name: "zeroed directory block", at: block("/wide", 0), harm: zeroed, want: lostBucket},
		{name: "rotten file inode", at: inode("/stored"), want: reports{
			"backup": "fails", "backlog": "0 blocks due", "extract": "/stored, 47 names, fails",
			"restore": "times out", "salvage": "missing /stored, 41 whole"}},
		{name: "wrong file inode", at: inode("/stored"), harm: wrong, want: reports{
			"backlog": "0 blocks due", "extract": "/stored, 47 names, fails",
			"restore": "/stored, 46 paths", "salvage": "missing /stored, 41 whole"}},
		{name: "rotten map page", at: block("/pooled", filemap.Base), want: lostMap},
		{name: "wrong map page", at: block("/pooled", filemap.Base), harm: wrong, want: lostMap},
		{name: "rotten data block", at: block("/stored", 3), want: reports{
			"backup": "/stored", "extract": "/stored, 47 names, fails",
			"restore": "/stored, 46 paths", "salvage": "partial /stored, 41 whole"}},
		{name: "rotten attribute block", at: xattr, want: reports{
			"backup": "fails", "extract": "/stored, 47 names, fails",
			"restore": "times out", "salvage": "uncertain /stored, 41 whole"}},
		{name: "rotten link target", at: block("/link", 0), want: reports{
			"backup": "fails", "extract": "/link, 47 names, fails",
			"restore": "times out", "salvage": "missing /link, 41 whole"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			want := maps.Clone(intact)
			maps.Copy(want, row.want)
			origin.damaged(t, row.at, row.harm).check(want)
		})
	}
}

// Two directories are damaged, so that a walk which stops at the first fails in any order of the names.
func TestAWalkGoesOnBehindDamage(t *testing.T) {
	c := newCluster(t)
	c.disks[full].Flip(layout.InodeAddr(c.inos["/small"]))
	c.disks[full].Zero(layout.DataAddr(c.inos["/wide"], 0))
	wanted := map[uint64]bool{c.inos["/stored"]: true, c.inos["/wide/below"]: true}
	var met []string
	must(t, c.logical().Image(full).PathsOf(t.Context(), wanted,
		func(path string) { met = append(met, "found "+path) },
		func(path string, _ error) { met = append(met, "damaged "+path) }))
	slices.Sort(met)
	if want := []string{"damaged /small", "damaged /wide", "found /stored"}; !slices.Equal(met, want) {
		t.Errorf("the walk has met %q, want %q", met, want)
	}
	if len(wanted) != 1 || !wanted[c.inos["/wide/below"]] {
		t.Errorf("still wanted: %v, want only /wide/below", wanted)
	}
}

func TestResolveTakesAZeroedDirectoryBlockForDamage(t *testing.T) {
	c := newCluster(t)
	image := c.logical().Image(full)
	wide := expect.Value(image.Inode(t.Context(), c.inos["/wide"]))
	for bucket := range wide.Dir.Buckets { // a random seed decides which has the name
		c.disks[full].Zero(layout.DataAddr(wide.Ino, bucket))
	}
	root := expect.Value(image.Root(t.Context(), nil))
	if _, err := image.Resolve(t.Context(), root, "/wide/below"); !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("Resolve fails with %v, want KindCorrupt", err)
	}
}

// A backup must not guess how many blocks a damaged map had, if the inode that says so cannot be read either.
func TestADamagedMapIsNotPaddedWithoutItsInode(t *testing.T) {
	c := newCluster(t)
	ino := c.inos["/pooled"]
	c.disks[full].Rot(layout.DataAddr(ino, filemap.Base))
	c.disks[full].Rot(layout.InodeAddr(ino))
	store := c.logical()
	store.Skip = func(wal.Span) error { return nil }
	err := store.Changes(t.Context(), 0, full, nil, func(blockstore.Change) error { return nil })
	if !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("the listing ends with %v, want KindCorrupt", err)
	}
}
