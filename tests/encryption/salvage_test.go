package encryption

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// mountAsInTheGuide leaves the image as it is. The journal's replay goes to a copy, as for a failing disk.
func mountAsInTheGuide(t *testing.T, image harness.Image) (dir string) {
	t.Helper()
	dir, duplicate := t.TempDir(), filepath.Join(t.TempDir(), "image")
	smalldisk.Run(t, "cp", "--sparse=always", string(image), duplicate)
	device := strings.TrimSpace(testcluster.RunProgram(t, "losetup", "--find", "--show", duplicate))
	t.Cleanup(func() { smalldisk.Run(t, "losetup", "--detach", device) })
	smalldisk.Run(t, "mount", "-o", "ro", device, dir)
	t.Cleanup(func() { must(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// TestSalvageAfterAPowerCut has the README's cluster with the disks of two boxes in another machine.
func TestSalvageAfterAPowerCut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newEncryptedSite(t, roomy)
	s.a.run("dfs snapshot create before", "")
	before := harness.Hashes(t, s.files)
	s.write("small", randomBytes(2000))
	s.write("last", randomBytes(50_000))
	s.awaitIdle()
	s.a.run("dfs compare", "") // so every member has all of the log
	cutPower(s.nodes...)

	dest := t.TempDir()
	try := func(key string, args ...string) (string, error) {
		return testcluster.TryProgram(t, key, harness.Binary(t), append([]string{"salvage"}, args...)...)
	}
	salvage := func(args ...string) {
		t.Helper()
		_, err := try(s.key, args...)
		must(t, err)
	}
	disks := []string{mountAsInTheGuide(t, s.a.Disks[poolDisk]), mountAsInTheGuide(t, s.b.Disks[poolDisk]),
		mountAsInTheGuide(t, s.c.Disks[poolDisk])}
	for i, b := range s.nodes { // the box before b is missing
		flags := []string{"--store", mountAsInTheGuide(t, b.Disks[store]), "--disk", disks[i], "--disk", disks[(i+1)%3]}
		live, snapshot := fmt.Sprint(dest, "/live", i), fmt.Sprint(dest, "/snapshot", i)
		salvage(append(flags, live)...)
		harness.SameTree(t, "the live files", harness.Hashes(t, s.files), harness.Hashes(t, live+"/files"))
		salvage(append(flags, "--snapshot", "before", snapshot)...)
		harness.SameTree(t, "the snapshot", before, harness.Hashes(t, snapshot+"/files"))
	}

	wrongKey, _, err := vault.NewRecoveryKey()
	must(t, err)
	out, err := try(wrongKey, "--disk", disks[0], dest+"/unnamed")
	if _, statErr := os.Stat(dest + "/unnamed"); err == nil || statErr == nil || keyForm.MatchString(out) {
		t.Errorf("with a wrong key: %s", out)
	}
	expect.Contains(t, out, "not the recovery key")
	salvage("--disk", disks[0], "--disk", disks[2], dest+"/unnamed")
	found := expect.Value(filepath.Glob(dest + "/unnamed/by-inode/*"))
	if len(found) != 1 || expect.ReadFile(t, found[0]) != expect.ReadFile(t, s.files+"/large") {
		t.Errorf("without a store, %q is not the large file", found)
	}
}
