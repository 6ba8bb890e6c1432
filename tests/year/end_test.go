package year

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/wal"
)

// checkData reads every file, snapshot and backup. The mount is new, so nothing comes from a cache.
func (y *year) checkData() {
	m := y.Mount()
	harness.SameTree(y.t, "the live files", y.files.tree(), y.hashes(m.Dir))
	listed, err := os.ReadDir(m.Path(".dfs/snapshots"))
	must(y.t, err)
	if len(listed) != len(y.nights.snapshots) {
		y.t.Fatalf("the snapshots are %v, want %v", listed, slices.Sorted(maps.Keys(y.nights.snapshots)))
	}
	for name, want := range y.nights.snapshots {
		harness.SameTree(y.t, "snapshot "+name, want, y.hashes(m.Path(".dfs/snapshots", name)))
	}
	m.Unmount()
	y.checkBackups()
	y.Check()
}

func (y *year) checkBackups() {
	listed := testcluster.Query[[]backup](y.t, y.Cluster, "backup", "ls", y.nights.repository)
	if len(listed) != backupsKept {
		y.t.Fatalf("prune should keep %d backups, and has kept %v", backupsKept, listed)
	}
	for number, want := range y.nights.backups {
		dir := filepath.Join(y.Dir, "extracted")
		y.Run("backup", "extract", "--at", fmt.Sprint(number), y.nights.repository, "/", dir)
		harness.SameTree(y.t, fmt.Sprint("backup ", number), want, y.hashes(dir))
		must(y.t, os.RemoveAll(dir))
	}
}

// removeEverything checks that the store, the pool, the disks and df are empty without files and snapshots.
func (y *year) removeEverything() {
	entries, err := os.ReadDir(y.desk.Dir)
	must(y.t, err)
	for _, entry := range entries {
		must(y.t, os.RemoveAll(y.desk.Path(entry.Name())))
	}
	y.nights.removeSnapshots(slices.Sorted(maps.Keys(y.nights.snapshots))...)
	y.await(y.checkEmpty)
	y.Check()
}

func (y *year) checkEmpty() error {
	const leftMax = mib // for the root directory, or a disk's label and the heads of its open segments
	status := y.mustStatus()
	inStore := status.Leader.Space.UsedBlocks * wal.BlockSize
	if inStore > leftMax || status.Pool.UsedBytes > 0 {
		return fmt.Errorf("without files, the store holds %d bytes and the pool %d", inStore, status.Pool.UsedBytes)
	}
	for _, d := range y.drives {
		left, err := allocated(d.Dir)
		if err != nil {
			return err
		}
		if left > leftMax {
			return fmt.Errorf("without files, the %s disk at %s holds %d bytes", d.kind, d.Dir, left)
		}
	}
	if df := harness.DF(y.t, y.desk.Dir); df.Avail < y.empty.Avail-y.slack() {
		return fmt.Errorf("without files, df shows %+v; a year ago it showed %+v", df, y.empty)
	}
	return y.checkStoreDisks()
}

// checkStoreDisks compares the members' block files with the store's use. A member may keep some freed space, for reuse
// and until its next checkpoint.
func (y *year) checkStoreDisks() error {
	used := int64(y.mustStatus().Leader.Space.UsedBlocks * wal.BlockSize)
	for _, n := range y.Nodes {
		taken, err := allocated(filepath.Join(n.Data, "blocks"))
		if err != nil {
			return err
		}
		if taken > used+storeMedia[n.ID].bytes/4 {
			return fmt.Errorf("the store holds %d KiB, but its files on node %s take %d", used/kib, n.ID, taken/kib)
		}
	}
	return nil
}

// allocated returns the space that the regular files below dir take.
func allocated(dir string) (bytes int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	return bytes, err
}
