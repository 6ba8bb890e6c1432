package install

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dfs/host/systemd"
	"dfs/tests/support/expect"
)

const unitsDir = "/etc/systemd/system/"

func tieText(dir string) string { return strings.Join(systemd.TieLines(dir), "\n") + "\n" }

// addTies fills a root with ties under each name that dfs has written or advised. It returns the files of the owner.
func addTies(t *testing.T, root string) (owners map[string]string) {
	example := read(t, checkout+"/packaging/examples/with-dfs.conf")
	for path, text := range map[string]string{
		unitsDir + "docker.service.d/with-dfs-mnt-dfs.mount.conf": tieText("/mnt/dfs"),
		unitsDir + "docker.service.d/dfs-ready@mnt-dfs.conf":      tieText("/mnt/dfs"),
		unitsDir + "smbd.service.d/with-dfs.conf":                 example,
		unitsDir + "smbd.service.d/second copy.conf":              strings.ReplaceAll(example, "mnt-dfs", "srv-photos"),
		systemd.TieFile("snap.docker.dockerd", "/mnt/my files"):   tieText("/mnt/my files"),
	} {
		write(t, root+path, text)
	}
	wants := root + unitsDir + "dfs-ready@mnt-dfs.target.wants"
	check(t, os.Mkdir(wants, 0o755))
	check(t, os.Symlink("/lib/systemd/system/no-docker.service", wants+"/docker.service"))
	owners = map[string]string{}
	for name, text := range map[string]string{
		"docker.service.d/with-dfs.conf": "[Service]\nEnvironment=DFS=1\n",
		"docker.service.d/limit.conf":    "[Unit]\nStartLimitIntervalSec=0\n",
		"edited.service.d/with-dfs.conf": example + "[Service]\nUser=ann\n",
		"both.service.d/with-dfs.conf":   "[Unit]\nRequires=dfs-ready@mnt-dfs.target postgresql.service\n",
		"both.service.d/tab.conf":        "[Unit]\nRequires=dfs-ready@mnt-dfs.target\tnetwork-online.target\n",
	} {
		write(t, root+unitsDir+name, text)
		check(t, os.Chmod(root+unitsDir+name, 0o644))
		owners[unitsDir+name] = "-rw-r--r--"
	}
	return owners
}

func TestLeavingRemovesOnlyTheTies(t *testing.T) {
	for name, leave := range map[string]func(t *testing.T, root string) string{
		"purge": func(t *testing.T, root string) string {
			return run(t, checkout, "env", "DPKG_ROOT="+root, "sh", "packaging/debian/postrm", "purge")
		},
		"uninstall": func(t *testing.T, root string) string {
			return run(t, checkout, "env", "DESTDIR="+root, "packaging/install.sh", "uninstall")
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir() + "/with space"
			owners := addTies(t, root)
			expect.Contains(t, leave(t, root), "smbd.service", "edited.service.d/with-dfs.conf", "both.service.d/with-dfs.conf")
			compareTrees(t, listTree(t, root), owners)
			expect.Names(t, root+unitsDir, "both.service.d", "docker.service.d", "edited.service.d")
		})
		t.Run(name+" beside another installation", func(t *testing.T) {
			root := t.TempDir()
			addTies(t, root)
			prefix := map[string]string{"purge": "/usr/local", "uninstall": "/usr"}[name]
			write(t, root+prefix+"/lib/systemd/system/dfs-ready@.target", "")
			before := listTree(t, root)
			leave(t, root)
			compareTrees(t, listTree(t, root), before)
		})
	}
}

func TestUpgradeAndRemovalKeepTheTies(t *testing.T) {
	root := t.TempDir()
	addTies(t, root)
	before := listTree(t, root)
	for _, action := range []string{"upgrade", "remove"} {
		run(t, checkout, "env", "DPKG_ROOT="+root, "sh", "packaging/debian/postrm", action)
	}
	run(t, checkout, "env", "DESTDIR="+root, "PREFIX=/opt/dfs", "packaging/install.sh", "uninstall")
	compareTrees(t, listTree(t, root), before)
}

func TestGuidesNameTiesAsSetupDoes(t *testing.T) {
	form := regexp.MustCompile(`install .*with-dfs.conf.*|install .*service\.d.*`)
	found := map[string]bool{}
	for _, page := range expect.Value(filepath.Glob(checkout + "/docs/guides/*.md")) {
		for _, line := range form.FindAllString(strings.ReplaceAll(read(t, page), "\\\n", ""), -1) {
			found[line[strings.LastIndex(line, " ")+1:]] = true
		}
	}
	want := map[string]bool{systemd.TieFile("docker", "/mnt/dfs"): true, systemd.TieFile("smbd", "/mnt/dfs"): true,
		systemd.TieFile("nfs-ganesha", "/mnt/dfs"): true, systemd.TieFile("minidlna", "/mnt/dfs"): true}
	if !maps.Equal(found, want) {
		t.Errorf("the guides write %v; want %v", found, want)
	}
}
