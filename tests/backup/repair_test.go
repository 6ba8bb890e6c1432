package backup

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/fs/layout"
	"dfs/internal/net/cluster"
	"dfs/lockserver"
	"dfs/node/maintenance"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
	"dfs/wal"
)

func inodeOf(t *testing.T, path string) uint64 {
	info, err := os.Stat(path)
	must(t, err)
	return info.Sys().(*syscall.Stat_t).Ino
}

// destroyInode overwrites the start of an inode beyond recognition.
func destroyInode(t *testing.T, c *testcluster.Cluster, path string) {
	ino := inodeOf(t, path)
	overwrite(t, c, ino, layout.InodeAddr(ino), 0, strings.Repeat("junk", 4))
}

// overwrite changes a block on every replica under the lock of ino, as a defective writer would.
func overwrite(t *testing.T, c *testcluster.Cluster, ino uint64, a wal.Addr, off uint32, data string) {
	cl, err := cluster.Dial(strings.Split(c.Addresses(), ","), cluster.Options{})
	must(t, err)
	defer cl.Close()
	s, err := maintenance.Open(t.Context(), cl, "test", nil)
	must(t, err)
	defer s.Close()
	must(t, s.Clerk.Acquire(t.Context(), lockserver.Request{ID: lockserver.LockID(ino), Mode: lockserver.Exclusive}))
	defer s.Clerk.Unpin(lockserver.LockID(ino))
	var op wal.Op
	op.Ranges = []wal.Range{{Addr: a, Off: off, Data: []byte(data)}}
	_, err = s.Log.Commit(&op)
	must(t, err)
	must(t, s.Log.Flush(t.Context(), 0))
}

func TestRepairAndTemporarySnapshots(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: true, NoPool: true})
	m := c.Mount()
	must(t, os.MkdirAll(m.Path("lost/child"), 0o755))
	sum := harness.WriteRandom(t, m.Path("lost/child/file"), "file", 1, 2<<20)

	// The backup blocks on a pipe that nobody reads, and is killed there.
	backup := command(t, c, "backup", "-")
	pipe, err := backup.StdoutPipe()
	must(t, err)
	must(t, backup.Start())
	_, err = pipe.Read(make([]byte, 1))
	must(t, err)
	wantText(t, c.Run("snapshot", "ls"), "temporary-backup-")
	must(t, backup.Process.Kill())
	_ = backup.Wait() // reports the signal
	harness.Eventually(t, time.Minute, "the temporary snapshot to go", func() bool {
		return !strings.Contains(c.Run("snapshot", "ls"), "temporary-")
	})

	wantText(t, c.Run("fsck", "--repair"), " 0 problems")
	destroyInode(t, c, m.Path("lost"))
	advice := regexp.QuoteMeta("dfs fsck -c " + c.Addresses() + " --repair can")
	c.Refuses(t, advice, "fsck", "--node", c.WaitLeader().ID) // a leader cannot be held
	out := c.Run("fsck", "--repair")
	wantText(t, out, `removed the name "lost"`)
	wantText(t, out, " 0 problems")
	found := harness.Hashes(t, m.Dir)
	for path, got := range found {
		if !strings.HasPrefix(path, "lost+found/#") || got != sum {
			t.Errorf("%s has hash %s", path, got)
		}
	}
	snapshots := strings.Split(strings.TrimSpace(c.Run("snapshot", "ls")), "\n")
	if len(found) != 1 || len(snapshots) != 2 {
		t.Fatalf("files %v, snapshots %q", found, snapshots)
	}
	c.Refuses(t, "bad inode", "fsck", "--snapshot", strings.Fields(snapshots[1])[0])
	c.Check()

	c.Followers()[0].Kill()
	c.Refuses(t, "may have good copies", "fsck", "--repair")
}
