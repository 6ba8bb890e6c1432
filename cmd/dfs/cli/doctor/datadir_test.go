package doctor

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/client/config"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

// diskFinding returns the first finding of the disk check that has the words, or nil.
func diskFinding(t *testing.T, s Subject, words string) *Finding {
	for _, f := range Run(t.Context(), s).Findings {
		if f.Check == "disk" && strings.Contains(f.Text, words) {
			return &f
		}
	}
	return nil
}

var mustSucceed = expect.NoError

func TestUnmountedDataDiskIsNotMeasured(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	settings := "cluster: [127.0.0.1:1]\nserver:\n  id: a\n  data: " + data + "\n"
	mustSucceed(t, os.WriteFile(filepath.Join(dir, "dfs.yaml"), []byte(settings), 0o600))
	node, err := config.Find(dir)
	mustSucceed(t, err)
	if f := diskFinding(t, Subject{Config: node}, "not mounted"); f == nil || f.Level != Problem ||
		strings.Contains(f.Next, "replace") {
		t.Errorf("an empty mount point: %+v, want a problem that needs no replacement", f)
	}
	if f := diskFinding(t, Subject{Config: node}, "a sync of"); f != nil {
		t.Errorf("the disk below the mount point was measured: %s", f.Text)
	}
	if diskFinding(t, Subject{Config: node, Data: t.TempDir()}, "a sync of") == nil {
		t.Error("an empty directory from --data was not measured")
	}
	_, err = raftstore.Incarnation(data, "a")
	mustSucceed(t, err)
	if diskFinding(t, Subject{Config: node}, "a sync of") == nil {
		t.Error("the node's disk was not measured")
	}
}

func TestCopyOnWriteAdviceWorks(t *testing.T) {
	s := Subject{Data: filepath.Join(smalldisk.Btrfs(t, "200M"), "a's data")}
	file := filepath.Join(s.Data, "blocks", "large.0000.data")
	mustSucceed(t, os.MkdirAll(filepath.Dir(file), 0o700))
	smalldisk.Run(t, "chattr", "+c", filepath.Dir(file))
	mustSucceed(t, os.WriteFile(file, []byte("blocks"), 0o600))
	f := diskFinding(t, s, "copy-on-write")
	if f == nil || f.Level != Warning {
		t.Fatalf("%+v, want a warning", f)
	}
	_, command, _ := strings.Cut(f.Next, "as root: ")

	lock, err := lockfile.Lock(filepath.Join(s.Data, "blocks", "lock"), 0o600)
	mustSucceed(t, err)
	if exec.Command("sh", "-c", command).Run() == nil {
		t.Error("the command replaced the files of a running node")
	}
	mustSucceed(t, lock.Close())

	smalldisk.Run(t, "sh", "-c", command)
	if data, err := os.ReadFile(file); string(data) != "blocks" || err != nil {
		t.Errorf("the converted file has %q, error %v", data, err)
	}
	if f := diskFinding(t, s, "copy-on-write"); f != nil {
		t.Errorf("after the command: %s", f.Text)
	}
}
