package repository

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/pool/filemap"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

// rotMapPage changes one byte of an inode's first map page in a replica's block files.
func (d desk) rotMapPage(n *harness.Node, ino uint64) {
	block, found := make([]byte, slot.BlockSize), false
	for _, path := range d.glob(filepath.Join(n.Data, "blocks", "*.data")) {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		must(d.T, err)
		for at, end := f.Seek(0, unix.SEEK_DATA); end == nil; at, end = f.Seek(at+slot.BlockSize, unix.SEEK_DATA) {
			_, err := f.ReadAt(block, at)
			must(d.T, err)
			if p, err := filemap.Get(block, slot.Owner{Ino: ino}); err == nil && p.Mask != 0 {
				_, err = f.WriteAt([]byte{^block[9]}, at+9)
				must(d.T, err)
				found = true
			}
		}
		must(d.T, f.Close())
	}
	if !found {
		d.Fatalf("node %s has no map page of inode %d", n.ID, ino)
	}
}

// rotMaps restarts the cluster and the mount, with the files' maps damaged on all replicas.
func (d desk) rotMaps(names ...string) {
	var inos []uint64
	for _, name := range names {
		var st syscall.Stat_t
		must(d.T, syscall.Stat(d.mount.Path(name), &st))
		inos = append(inos, st.Ino)
	}
	for i := range uint64(100) { // several checkpoints, or the log would write the pages again
		harness.WriteRandom(d.T, d.mount.Path(fmt.Sprint("filler", i)), "filler", i, 60<<10)
	}
	d.mount.Unmount()
	d.cluster.WaitApplied()
	for _, n := range d.cluster.Nodes {
		n.Process().Stop()
		for _, ino := range inos {
			d.rotMapPage(n, ino)
		}
	}
	for _, n := range d.cluster.Nodes {
		n.Start()
	}
	d.cluster.WaitReady()
	d.mount.Start()
}

func TestDamagedMapCostsOnlyItsFile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const size = 2 << 20
	d := newDesk(t, harness.Options{Pool: &harness.Pool{}, Args: []string{"--checkpoint", "1M"}})
	const target = "repository"
	d.dfs(0, "", "backup", "init", target)
	d.dfs(0, "full", "backup", target)
	must(t, os.Mkdir(d.mount.Path("dir"), 0o755))
	for _, name := range []string{"dir/removed", "repaired", "sound"} {
		harness.WriteRandom(t, d.mount.Path(name), name, 1, size)
	}
	d.cluster.WaitPool("pooled data", func(p report.Pool) bool { return p.UsedBytes == 3*size })
	d.rotMaps("dir/removed", "repaired")

	d.dfs(1, "/dir/removed", "fsck")
	d.dfs(1, "/dir/removed", "pool", "status", "--lost")
	d.dfs(1, `"/dir/removed" is damaged`, "backup", target)
	d.dfs(1, "backup 3 is incomplete", "backup", target)
	d.dfs(0, "incomplete", "backup", "ls", target)
	d.dfs(1, "incomplete", "backup", "verify", target)
	d.dfs(1, "incomplete", "backup", "extract", target, "/repaired", target+".lost")
	d.dfs(0, "", "backup", "extract", "--at", "3", target, "/sound", target+".sound")
	smalldisk.Run(d.T, "cmp", d.mount.Path("sound"), filepath.Join(d.dir, target+".sound"))
	d.dfs(0, "", "backup", "prune", "--keep", "1", target)
	d.dfs(0, "", "backup", "extract", "--at", "1", target, "/", target+".first")
	fresh := desk{T: t, cluster: harness.Start(t, harness.Options{Nodes: 1}), dir: d.dir}
	fresh.cluster.WaitReady()
	fresh.dfs(1, `"/repaired" is damaged`, "restore", "repository")
	fresh.dfs(0, " 0 problems", "fsck")
	fresh.dfs(1, `"/repaired.dfs-partial" (inode`, "pool", "status", "--lost")

	must(t, os.Remove(d.mount.Path("dir/removed")))
	repairs := d.dfs(1, "--accept-loss PATH", "fsck", "--repair")
	repairs += d.dfs(0, "(/repaired)", "fsck", "--repair", "--accept-loss", "/repaired")
	for _, name := range regexp.MustCompile(`auto-before-repair-\S+`).FindAllString(repairs, -1) {
		d.dfs(0, "", "snapshot", "rm", name)
	}
	d.dfs(0, "incremental", "backup", target)
	d.dfs(0, "", "backup", "extract", target, "/", target+".last")
	d.wantTree(filepath.Join(d.dir, target+".last"))
	d.cluster.WaitPool("the lost slots to be freed", func(p report.Pool) bool { return p.UsedBytes == size })
	d.cluster.Check()
}
