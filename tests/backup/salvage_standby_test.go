package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/blockstore/standbydir"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// copyAsStandby kills a node, and copies its store.
func copyAsStandby(t *testing.T, n *harness.Node, path string) {
	t.Helper()
	n.Kill()
	must(t, os.Mkdir(path, 0o700))
	smalldisk.Run(t, "cp", "-r", "--sparse=always", n.Data+"/node.json", n.Data+"/blocks", n.Data+"/raft", path)
	expect.WriteFile(t, filepath.Join(path, standbydir.Mark), "")
}

// contentsOf returns the hashes of the files in a directory, without their names.
func contentsOf(t *testing.T, dir string) (hashes []string) {
	t.Helper()
	for _, path := range expect.Value(filepath.Glob(dir + "/*")) {
		hashes = append(hashes, expect.Value(harness.HashFile(path)))
	}
	slices.Sort(hashes)
	return hashes
}

// TestSalvageFindsAStandby has standbys of three ages. The disks are too small for the box to make one itself.
func TestSalvageFindsAStandby(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	box, local := c.Nodes[0], t.TempDir()
	for range 2 {
		box.AddDisk(c.NewDisk(256 << 20))
	}
	c.Do(t, "pool", "enable", "--copies", "2", "--across", "disks", "--store-is-mirrored")
	old, newer, draft := box.Disks[0].Dir+"/standby-7", box.Disks[1].Dir+"/standby-1", box.Disks[1].Dir+"/standby-8.tmp"
	expect.WriteFile(t, local+"/letter", "words")
	c.Do(t, "cp", local+"/letter", "dfs:/letter")
	trees, aside := map[string]map[string]string{}, t.TempDir() // a running node would take the standbys over
	for i, standby := range []string{old, newer, draft} {
		name := []string{"first", "second", "third"}[i]
		if i > 0 {
			box.Start()
			c.WaitReady()
			c.WaitDisks(box)
		}
		harness.WriteRandom(t, local+"/"+name, name, uint64(i), 1<<20)
		c.Do(t, "cp", local+"/"+name, "dfs:/"+name)
		c.WaitPooled((i + 1) << 20)
		c.Do(t, "snapshot", "create", name)
		trees[standby] = harness.Hashes(t, local)
		copyAsStandby(t, box, filepath.Join(aside, filepath.Base(standby)))
	}
	for standby := range trees {
		smalldisk.Run(t, "cp", "-r", "--sparse=always", filepath.Join(aside, filepath.Base(standby)), standby)
	}
	remount := func(flags uintptr) {
		for _, d := range box.Disks {
			must(t, syscall.Mount("", d.Dir, "", syscall.MS_REMOUNT|flags, ""))
		}
	}
	command := func(args ...string) []string { return slices.Concat([]string{"salvage"}, box.DiskFlags(), args) }
	checkNameless := func(dest string, names ...string) {
		t.Helper()
		var want []string
		for _, name := range names {
			want = append(want, expect.Value(harness.HashFile(local+"/"+name)))
		}
		if got := contentsOf(t, dest+"/by-inode"); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("by-inode has %d files, which are not %q", len(got), names)
		}
	}

	remount(syscall.MS_RDONLY)
	dest := t.TempDir()
	code, out := c.Exit(command(dest)...)
	expect.Match(t, `the standby `+newer+`, as of 2.* \(\w+s ago\); dfs node adopt`, out)
	expect.Contains(t, out, "the names are from the standby "+newer, "by-inode has", "whole: 4 files")
	if code != 0 {
		t.Errorf("the exit code is %d: %s", code, out)
	}
	harness.SameTree(t, "the newer standby", trees[newer], harness.Hashes(t, dest+"/files"))
	checkNameless(dest, "third")
	c.Says(t, "from the standby "+newer, "salvage", "-n", "--disk", box.Disks[1].Dir, "--disk", box.Disks[0].Dir, dest)

	dest = t.TempDir()
	c.Do(t, command("--snapshot", "first", dest)...)
	harness.SameTree(t, "its snapshot", trees[old], harness.Hashes(t, dest+"/files"))
	checkNameless(dest)

	remount(0)
	must(t, os.Truncate(newer+"/blocks/map.db", 100))
	dest = t.TempDir()
	c.Do(t, command(dest)...)
	harness.SameTree(t, "the old standby", trees[old], harness.Hashes(t, dest+"/files"))
	checkNameless(dest, "second", "third")

	must(t, os.RemoveAll(old))
	if code, out := c.Exit(command("--path", "/first", t.TempDir())...); code != 2 {
		t.Errorf("--path without a standby exits with %d: %s", code, out)
	}

	must(t, os.Rename(draft, strings.TrimSuffix(draft, standbydir.DraftSuffix)))
	dest = t.TempDir()
	c.Do(t, command(dest)...)
	harness.SameTree(t, "a current standby", trees[draft], harness.Hashes(t, dest+"/files"))
	expect.Names(t, dest, "files", "salvage.json")
}
