package space

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/vocab/lockstate"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// fillToTheLastBlock writes files of 1 MiB, which are named by their numbers, and then empty ones.
func fillToTheLastBlock(t *testing.T, m *harness.Mount) {
	t.Helper()
	number := 0
	for _, size := range []int{1 << 20, 0} {
		var err error
		for ; err == nil && number < 1000; number++ {
			err = os.WriteFile(m.Path(fmt.Sprint(number)), bytes.Repeat([]byte{byte(number + 1)}, size), 0o644)
		}
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("after %d files: %v", number, err)
		}
	}
	m.Sync()
}

// bothBackups is a chain and a repository.
type bothBackups struct {
	t   *testing.T
	c   *testcluster.Cluster
	dir string
}

func newBothBackups(t *testing.T, c *testcluster.Cluster) bothBackups {
	b := bothBackups{t, c, t.TempDir()}
	c.Run("backup", "init", filepath.Join(b.dir, "repository"))
	return b
}

// run backs up to both, and returns the larger growth in bytes.
func (b bothBackups) run() (growth int64) {
	before := b.size()
	testcluster.AddToChain(b.t, b.c.Try, filepath.Join(b.dir, "chain"))
	between := b.size()
	b.c.Run("backup", filepath.Join(b.dir, "repository"))
	return max(between-before, b.size()-between)
}

func (b bothBackups) size() (total int64) {
	must(b.t, filepath.Walk(b.dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			total += info.Size()
		}
		return err
	}))
	return total
}

func (b bothBackups) verify(want map[string]string) {
	for _, name := range []string{"chain", "repository"} {
		harness.SameTree(b.t, name, want, b.c.BackupHashes(b.t, filepath.Join(b.dir, name)))
	}
}

func TestFullStoreWithBackupsMovesToANewPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{NodeFlags: []string{"--capacity", "16M"}, NoPool: true})
	m, backups := c.Mount(), newBothBackups(t, c)
	harness.WriteRandom(t, m.Path("film"), "film", 1, 8<<20)
	fillToTheLastBlock(t, m)
	want := harness.Hashes(t, m.Dir)
	backups.run()
	jobTarget := filepath.Join(t.TempDir(), "job")
	c.Run("backup", "init", jobTarget)
	c.Run("backup", "job", "add", "nightly", jobTarget, "--node", c.Nodes[0].ID)
	c.Run("backup", "job", "run", "nightly")
	c.EnablePool(harness.Pool{})
	c.WaitPooled(14 << 20)
	c.WaitIdle()
	if growth := backups.run(); growth > 1<<20 {
		t.Errorf("a backup after the move has %d bytes", growth)
	}
	c.Run("backup", "job", "run", "nightly")
	backups.verify(want)
	harness.Eventually(t, time.Minute, "room in the store", func() bool {
		return os.WriteFile(m.Path("new"), make([]byte, 8<<20), 0o644) == nil
	})
}

func TestRemovalsFromAHeldStoreAboveItsCapacityFlag(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NodeFlags: []string{"--capacity", "300M"}, NoPool: true})
	m := c.Mount()
	large, err := os.Create(m.Path("large")) // is freed in steps
	must(t, err)
	must(t, unix.Fallocate(int(large.Fd()), 0, 0, 295<<20))
	must(t, large.Close())
	fillToTheLastBlock(t, m)
	c.Run("snapshot", "create", "all")
	m.Unmount()
	c.Nodes[0].Kill()
	c.Nodes[0].StartWith("--capacity", "100M")
	c.WaitReady()

	full, thin := c.Mount(), c.Mount("-o", "via")
	must(t, os.Remove(full.Path("0")))
	must(t, os.Remove(thin.Path("1")))
	must(t, os.Truncate(thin.Path("2"), 0))
	must(t, os.Remove(full.Path("large")))
	harness.Eventually(t, time.Minute, "the snapshot alone to hold the large file", func() bool {
		type freed struct {
			Bytes int64 `json:"store_bytes"`
		}
		return testcluster.Query[freed](t, c, "snapshot", "space", "all").Bytes >= 295<<20
	})
}

func TestSmallChangesCostLittleInThePoolAndInBackups(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const pieces, pieceBytes = 128, 256 << 10
	c := testcluster.Start(t, testcluster.Options{Copies: 2})
	m, backups := c.Mount(), newBothBackups(t, c)
	eachPiece := func(name string, change func(f *os.File, at int64) error) {
		f, err := os.OpenFile(m.Path(name), os.O_RDWR, 0)
		must(t, err)
		for piece := range int64(pieces) {
			must(t, change(f, piece*pieceBytes))
		}
		must(t, errors.Join(f.Sync(), f.Close()))
	}
	harness.WriteRandom(t, m.Path("image"), "image", 1, pieces*pieceBytes)
	c.WaitIdle()
	backups.run()
	eachPiece("image", func(f *os.File, at int64) error {
		_, err := f.WriteAt(bytes.Repeat([]byte{1}, 4096), at+8192)
		return err
	})
	harness.WriteRandom(t, m.Path("punched"), "punched", 2, pieces*pieceBytes)
	c.WaitIdle()
	eachPiece("punched", func(f *os.File, at int64) error {
		return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at+4096, pieceBytes-4096)
	})
	want := harness.Hashes(t, m.Dir)
	m.Kill()
	var sessions []lockstate.Session
	must(t, json.Unmarshal([]byte(c.Run("session", "ls", "--json")), &sessions))
	for _, s := range sessions {
		if s.MountPoint == m.Dir { // the leader moves no file that an absent mount has locked
			c.Run("session", "evict", fmt.Sprint(s.ID))
		}
	}
	c.WaitPool("the punched slots to be freed", func(p report.Pool) bool { return p.UsedBytes <= pieces*pieceBytes+2<<20 })
	if growth := backups.run(); growth > 2<<20 {
		t.Errorf("the backup has %d bytes", growth)
	}
	backups.verify(want)
}
