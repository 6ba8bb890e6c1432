package release

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

// salvageCase is an archive, and some of its directories as flags.
type salvageCase struct {
	archive, flags string
	check          func(t *testing.T, dir string)
	hasEarly       bool // the snapshot of writeLargeFiles
}

func salvageCases(tree []string) []salvageCase {
	hasTree := func(t *testing.T, dir string) { checkTree(t, tree, dir) }
	cases := []salvageCase{
		{archive: "0.2/site", flags: "--store a/data", check: hasTree, hasEarly: true},
		{archive: "0.3/site", flags: "--store a/data --disk disk-store", check: hasTree, hasEarly: true},
		{archive: "0.4/parity", flags: "--store a/data --disk disk-a --disk disk-store", check: hasTree, hasEarly: true},
		{archive: "0.4/parity", flags: "--store b/data --disk disk-b --disk disk-c", check: hasTree, hasEarly: true},
		{archive: "0.4/conversion", flags: "--store a/data --disk disk-a --disk disk-b", check: hasTree, hasEarly: true},
		{archive: "0.4/household", flags: "--store a/data", check: func(t *testing.T, dir string) {
			for path, size := range homeFiles {
				checkFile(t, filepath.Join(dir, "home", path), pattern(path, size))
			}
		}},
		{archive: "0.5/page", flags: "--store a/data", check: func(t *testing.T, dir string) {
			expect.Content(t, filepath.Join(dir, "home", replacedFile), "newer")
		}},
		{archive: "0.6/absence", flags: "--store node-a", check: func(t *testing.T, dir string) {
			expect.Content(t, filepath.Join(dir, "shared"), "second")
		}},
		{archive: "0.7/one-box", flags: "--store a/data --disk disk-3 --disk disk-4", check: checkEarlyFiles, hasEarly: true},
		{archive: "0.8/standby", flags: "--store a/data --disk disk-1 --disk disk-2", check: hasTree, hasEarly: true},
		{archive: "0.8/standby", flags: "--disk disk-2 --disk disk-3", check: hasTree, hasEarly: true},
		{archive: "0.8/old-store", flags: "--store newer/data --disk disk-1 --disk disk-2", check: hasTree, hasEarly: true},
		{archive: "0.9/links", flags: "--disk disk-2 --disk disk-3", check: func(t *testing.T, dir string) {
			checkFile(t, filepath.Join(dir, film), linkedContents(film))
		}},
	}
	for _, f := range fixtures {
		cases = append(cases, salvageCase{archive: "0.1/" + f.name, flags: "--store node-b", check: hasTree})
	}
	return cases
}

// TestSalvagesReleasedData reads each archive from a read-only mount.
func TestSalvagesReleasedData(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Mounts)
	t.Parallel()
	for _, c := range salvageCases(expectedTree(t)) {
		t.Run(c.archive, func(t *testing.T) {
			s, dest := newSite(t, harness.Binary(t)), t.TempDir()
			unpack(t, filepath.Join("testdata", c.archive+".tar.xz"), s.dir)
			smalldisk.Run(t, "mount", "--bind", "-o", "ro", s.dir, s.dir)
			t.Cleanup(func() { must(t, syscall.Unmount(s.dir, syscall.MNT_DETACH)) })
			s.run(fmt.Sprintf("salvage %s %s/live", c.flags, dest))
			c.check(t, dest+"/live/files")
			if c.hasEarly {
				s.run(fmt.Sprintf("salvage %s --snapshot early %s/early", c.flags, dest))
				checkEarlyFiles(t, dest+"/early/files")
			}
		})
	}
}

func TestSalvagesReleasedEncryption(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Encryption)
	t.Parallel()
	s := newSite(t, harness.Binary(t))
	unpack(t, encryptedArchive, s.dir)
	for _, name := range []string{"store-a", "disk-b"} {
		smalldisk.Run(t, "mount", "-o", "loop,ro", s.path(name+".img"), s.path(name))
		t.Cleanup(func() { must(t, syscall.Unmount(s.path(name), syscall.MNT_DETACH)) })
	}
	s.runWithInput("salvage --store store-a --disk disk-b dest", string(s.read(recoveryKeyFile)))
	for name, size := range encryptedFiles {
		checkFile(t, s.path("dest/files/"+name), pattern(name, size))
	}
	out, err := s.tryWithInput("salvage --store store-a --path /stored again", passphrase)
	if err != nil || !strings.Contains(out, "whole: 1 files") {
		t.Errorf("with the passphrase: %s (%v)", out, err)
	}
}
