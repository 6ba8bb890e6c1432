package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
)

func TestMain(m *testing.M) { harness.Main(m) }

var must = expect.NoError

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Fatalf("no %q in:\n%s", want, got)
	}
}

// command prepares a dfs process whose input or output the test connects.
func command(t *testing.T, c *testcluster.Cluster, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), args...)
	cmd.Env = append(os.Environ(), "DFS_CLUSTER="+c.Addresses())
	return cmd
}

type backupReport struct {
	Full     bool   `json:"full"`
	Read     int64  `json:"bytes_read"`
	Written  int64  `json:"bytes_written"`
	Snapshot string `json:"snapshot"`
}

func backUp(t *testing.T, c *testcluster.Cluster, args ...string) backupReport {
	t.Helper()
	return testcluster.Query[backupReport](t, c, append([]string{"backup"}, args...)...)
}

// work fills a directory of each mount, without syncing the small files.
func work(t *testing.T, mounts []*harness.Mount) {
	for i, m := range mounts {
		dir := m.Path(fmt.Sprint("user", i))
		must(t, os.MkdirAll(dir+"/notes", 0o755))
		harness.WriteRandom(t, dir+"/data", dir, 1, 4<<20)
		for k := range 30 {
			must(t, os.WriteFile(fmt.Sprint(dir, "/notes/", k), bytes.Repeat([]byte{byte(i + k)}, 300*k), 0o644))
		}
	}
}

func undelete(t *testing.T, c *testcluster.Cluster, mounts []*harness.Mount) {
	c.Run("snapshot", "create", "before")
	want := harness.Hashes(t, mounts[0].Dir)
	must(t, os.RemoveAll(mounts[1].Path("user2")))
	must(t, os.WriteFile(mounts[2].Path("odd\x1b[2J\n\xff"), nil, 0o644))
	diff := c.Run("snapshot", "diff", "before")
	wantText(t, diff, "+ /odd\\x1b[2J\\n\\xff\n- /user2/\n- /user2/data\n")
	var rows []struct {
		Change, Type string
		Exact        []byte `json:"path_base64"`
	}
	must(t, json.Unmarshal([]byte(c.Run("snapshot", "diff", "--json", "before")), &rows))
	if len(rows) != 34 || string(rows[0].Exact) != "/odd\x1b[2J\n\xff" || rows[1].Change != "removed" || rows[1].Type != "directory" {
		t.Fatalf("the diff has %d rows: %+v", len(rows), rows)
	}
	must(t, os.Remove(mounts[2].Path("odd\x1b[2J\n\xff")))
	smalldisk.Run(t, "cp", "-a", mounts[0].Path(".dfs/snapshots/before/user2"), mounts[0].Dir)
	harness.SameTree(t, "after the copy", want, harness.Hashes(t, mounts[2].Dir))
}

func TestStory(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	old := testcluster.Start(t, testcluster.Options{Plain: true, NoPool: true, Mounts: 3})
	mounts := old.Mounts
	work(t, mounts)
	undelete(t, old, mounts)

	dir, key := filepath.Join(t.TempDir(), "backups"), filepath.Join(t.TempDir(), "key")
	recipient := strings.TrimSpace(old.Run("backup", "keygen", key))
	chain := filepath.Join(t.TempDir(), "chain")
	full := backUp(t, old, "-r", recipient, dir)
	firstFile, _ := testcluster.AddToChain(t, old.Try, chain, "-r", recipient)
	first := harness.Hashes(t, mounts[0].Dir)
	f, err := os.OpenFile(mounts[1].Path("user0/data"), os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(bytes.Repeat([]byte("edit"), 30<<10), 1<<20)
	must(t, err)
	second := backUp(t, old, "-r", recipient, dir)
	must(t, f.Close())
	must(t, os.RemoveAll(mounts[2].Path("user1/notes")))
	must(t, os.Rename(mounts[0].Path("user2"), mounts[0].Path("renamed")))
	third := backUp(t, old, "-r", recipient, dir)
	_, snapshot := testcluster.AddToChain(t, old.Try, chain, "-r", recipient)
	if !full.Full || second.Full || third.Full || second.Read*100 > full.Read*3 || full.Written < 12<<20 {
		t.Fatalf("backups %+v, %+v, %+v", full, second, third)
	}
	if list := old.Run("snapshot", "ls"); strings.Count(list, "\n") != 4 || !strings.Contains(list, third.Snapshot) {
		t.Errorf("snapshots:\n%s", list)
	}
	want := harness.Hashes(t, mounts[0].Dir)
	old.CheckNoErrorLogged()
	old.Refuses(t, "the cluster is not empty", "restore", "-i", key, dir)
	for _, m := range mounts {
		m.Unmount()
	}
	for _, n := range append([]*harness.Node(nil), old.Nodes...) {
		old.Forget(n)
		must(t, os.RemoveAll(n.Data))
	}

	fresh := testcluster.Start(t, testcluster.Options{Plain: true, NoPool: true})
	wantText(t, fresh.Run("backup", "verify", "-i", key, dir), "backup 3 of snapshot "+third.Snapshot+" is intact")
	wantText(t, fresh.Run("backup", "verify", "-i", key, chain), "000002.dfsb: the incremental backup of snapshot "+snapshot+" is intact")
	for _, from := range []string{dir, chain} {
		harness.SameTree(t, "extracted from the first backup", first, fresh.BackupHashes(t, "-i", key, "--at", "1", from))
	}
	interruptRestore(t, fresh, key, firstFile)
	fresh.Run("restore", "-i", key, chain)
	wantText(t, fresh.Run("ls", "/"), "renamed")
	restored := fresh.Mount()
	harness.SameTree(t, "restored", want, harness.Hashes(t, restored.Dir))
	must(t, os.WriteFile(restored.Path("new"), []byte("new"), 0o644))
	fresh.Check()
}

// interruptRestore lets a node's file service make and cache a file system, then feeds a restore half a backup.
func interruptRestore(t *testing.T, c *testcluster.Cluster, key, file string) {
	c.Run("ls", "/")
	whole, err := os.ReadFile(file)
	must(t, err)
	restore := command(t, c, "restore", "-i", key, "-")
	var messages bytes.Buffer
	restore.Stderr = &messages
	pipe, err := restore.StdinPipe()
	must(t, err)
	must(t, restore.Start())
	_, err = pipe.Write(whole[:len(whole)/2])
	must(t, err)
	harness.Eventually(t, time.Minute, "the restore to begin", func() bool {
		out, _ := c.Try("fsck") // fails while the restore is unfinished
		return strings.Contains(out, "unfinished restore")
	})
	must(t, pipe.Close())
	if restore.Wait() == nil {
		t.Fatal("half a backup was restored")
	}
	wantText(t, messages.String(), "truncated")
	c.Refuses(t, "unfinished restore", "mount", c.Addresses(), t.TempDir())
}
