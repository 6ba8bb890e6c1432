package rot

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// smallDisk mounts a file system of so many MiB at a node's data directory.
func smallDisk(t *testing.T, n *harness.Node, mebibytes int) {
	t.Helper()
	machine.Need(t, machine.LoopDevices)
	image := filepath.Join(t.TempDir(), "disk")
	for _, cmd := range [][]string{{"truncate", "-s", fmt.Sprintf("%dM", mebibytes), image}, {"mkfs.ext4", "-q", image},
		{"mkdir", "-p", n.Data}, {"mount", "-o", "loop", image, n.Data}} {
		if out, err := exec.Command(cmd[0], cmd[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	t.Cleanup(func() {
		n.Kill()
		if err := syscall.Unmount(n.Data, 0); err != nil {
			t.Errorf("unmounting the small disk: %v", err)
		}
	})
}

// fill writes files of 1 MiB, each with an fsync, until one fails or enough says so. It returns what was acknowledged.
func fill(t *testing.T, m *harness.Mount, most int, enough func() bool) (want map[string]string, err error) {
	t.Helper()
	want = map[string]string{}
	data := make([]byte, 1<<20)
	for i := range most {
		if enough() {
			break
		}
		name := fmt.Sprintf("fill-%03d", i)
		copy(data, name)
		if err = writeSynced(m.Path(name), data); err != nil {
			_ = os.Remove(m.Path(name))
			return want, err
		}
		sum, err := harness.HashFile(m.Path(name))
		if err != nil {
			t.Fatal(err)
		}
		want[name] = sum
	}
	return want, nil
}

func writeSynced(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// smallLog keeps the log small, so that the blocks fill the disk.
var smallLog = []string{"--checkpoint", "16M", "--keep-log", "8M"}

// The smallest replica's disk bounds what the cluster admits: writers get ENOSPC before it is full, and every node goes on.
func TestFullStore(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Args: smallLog, Prepare: func(c *harness.Cluster) { smallDisk(t, c.Nodes[2], 450) }})
	m := c.Mount()
	want, err := fill(t, m, 450, func() bool { return false })
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the store ended with %v after %d MiB, want ENOSPC", err, len(want))
	}
	t.Logf("%d MiB fitted", len(want))
	for _, n := range c.Nodes {
		if n.Process().Exited() {
			t.Errorf("node %s ended:\n%s", n.ID, harness.Tail(n.Log, 5))
		}
	}
	c.Run("fsck", c.Addresses())
	removed := 0
	for name := range want {
		if removed++; removed > 20 {
			break
		}
		if err := os.Remove(m.Path(name)); err != nil {
			t.Fatalf("removing a file of a full store: %v", err)
		}
		delete(want, name)
	}
	m.Sync()
	harness.Eventually(t, patience, "space to come back", func() bool {
		_ = os.Remove(m.Path("again"))
		return writeSynced(m.Path("again"), make([]byte, 1<<20)) == nil
	})
	if err := os.Remove(m.Path("again")); err != nil {
		t.Fatal(err)
	}
	m.Unmount()
	harness.SameTree(t, "through a new mount", want, harness.Hashes(t, c.Mount().Dir))
	c.Check()
}

// The cluster is told to admit more than one node's disk holds: writers get ENOSPC, that node goes on, and nothing
// acknowledged is lost.
func TestFullDisk(t *testing.T) {
	tier.Long(t)
	var small *harness.Node
	c := harness.Start(t, harness.Options{Args: append([]string{"--capacity", "10G"}, smallLog...), Prepare: func(c *harness.Cluster) {
		small = c.Nodes[2]
		smallDisk(t, small, 400)
	}})
	m := c.Mount()
	want, err := fill(t, m, 600, small.Process().Exited)
	if !errors.Is(err, syscall.ENOSPC) || small.Process().Exited() {
		t.Fatalf("%v after %d MiB, want ENOSPC; the node said: %s", err, len(want), harness.Tail(small.Log, 1))
	}
	m.Unmount()
	harness.SameTree(t, "through a new mount", want, harness.Hashes(t, c.Mount().Dir))
	c.Run("fsck", c.Addresses())
}

// Whatever a full store holds can be removed, through the mount that filled it and through those that come later, a thin client among them.
func TestRemoveFromFullStore(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Args: []string{"--capacity", "400M", "--allow-ids", "all"}})
	m := c.Mount()
	mounts := []*harness.Mount{m}
	for i := range 3 {
		must(t, os.MkdirAll(m.Path(fmt.Sprint(i), "dir"), 0o755))
		for _, name := range []string{"small", "replaced", "other"} {
			must(t, os.WriteFile(m.Path(fmt.Sprint(i), name), []byte("content"), 0o644))
		}
	}
	large, err := os.Create(m.Path("large"))
	must(t, err)
	must(t, syscall.Fallocate(int(large.Fd()), 0, 0, 300<<20))
	must(t, large.Close())
	if _, err := fill(t, m, 400, func() bool { return false }); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the store ended with %v, want ENOSPC", err)
	}
	for i := 0; err == nil; i++ { // to the last block
		err = os.WriteFile(m.Path(fmt.Sprintf("last-%d", i)), []byte("x"), 0o644)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("small files ended with %v, want ENOSPC", err)
	}
	mounts = append(mounts, c.Mount(), c.Mount("--via"))
	for i, m := range mounts {
		dir := m.Path(fmt.Sprint(i))
		must(t, os.Remove(filepath.Join(dir, "dir")))
		must(t, os.Rename(filepath.Join(dir, "other"), filepath.Join(dir, "replaced")))
		must(t, os.Remove(filepath.Join(dir, "small")))
	}
	must(t, os.Truncate(mounts[1].Path("large"), 0))
	must(t, os.Remove(mounts[1].Path("large")))
	harness.Eventually(t, patience, "space to come back", func() bool {
		_ = os.Remove(m.Path("again"))
		return writeSynced(m.Path("again"), make([]byte, 100<<20)) == nil
	})
	c.Run("fsck", c.Addresses())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
