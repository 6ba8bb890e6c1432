package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/testing/smalldisk"
	"dfs/internal/testing/testcluster"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// desk runs commands in an empty directory, against a cluster that holds 2 MiB.
type desk struct {
	*testing.T
	cluster *testcluster.Cluster
	mount   *harness.Mount
	dir     string
}

// dfs requires an exit code and a text in the output.
func (d desk) dfs(code int, text string, args ...string) string {
	d.Helper()
	cmd := command(d.T, d.cluster, args...)
	cmd.Dir = d.dir
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		d.Fatalf("dfs %q: %v; want exit code %d and %q in:\n%s", args, err, code, text, out)
	}
	return string(out)
}

func (d desk) wantNames(dir, want string) {
	d.Helper()
	entries, err := os.ReadDir(dir)
	must(d.T, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got := strings.Join(names, " "); got != want {
		d.Fatalf("%s has %q, want %q", dir, got, want)
	}
}

func (d desk) wantAbsent(got, text string) {
	d.Helper()
	if strings.Contains(got, text) {
		d.Fatalf("%q in:\n%s", text, got)
	}
}

func TestMishaps(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true})
	m := c.Mount()
	harness.WriteRandom(t, m.Path("data"), "data", 1, 2<<20)
	for _, step := range []struct {
		name string
		run  func(desk)
	}{
		{"prune after damage", pruneAfterDamage},
		{"a chain is no repository", chainIsNoRepository},
		{"no local path", noLocalPath},
		{"forgotten recipient", forgottenRecipient},
		{"disk not mounted", diskNotMounted},
		{"full backup fills the disk", fullBackupFillsTheDisk},
		{"first backup fails", firstBackupFails},
		{"destination refuses files", destinationRefusesFiles},
		{"directory inside the cluster", directoryInsideTheCluster}, // last, because it adds data
	} {
		t.Run(step.name, func(t *testing.T) { step.run(desk{t, c, m, t.TempDir()}) })
	}
}

func chainIsNoRepository(d desk) {
	testcluster.BeginChain(d.T, d.dir+"/usb")
	d.dfs(0, "000001.dfsb: full", "backup", "usb")
	d.dfs(0, "000002.dfsb: incremental", "backup", "usb")
	for words, code := range map[string]int{"job add nightly usb": 1, "init usb": 1, "mount usb .": 1, "prune --keep-daily 7 usb": 2} {
		d.dfs(code, "usb holds a chain of backups", strings.Fields("backup "+words)...)
	}
}

func pruneAfterDamage(d desk) {
	testcluster.BeginChain(d.T, d.dir)
	d.dfs(0, "", "backup", ".")
	d.dfs(0, "", "backup", "--full", ".")
	f, err := os.OpenFile(d.dir+"/000002.dfsb", os.O_WRONLY, 0)
	must(d.T, err)
	_, err = f.WriteAt(make([]byte, 4096), 1<<19)
	must(d.T, err)
	must(d.T, f.Close())
	d.dfs(1, "000002.dfsb is damaged", "backup", "prune", "--keep", "1", ".")
	d.wantNames(d.dir, "000001.dfsb 000001.passed-fsck 000002.damaged 000002.dfsb 000002.passed-fsck directory.json")
	d.dfs(0, "", "backup", "--full", ".")
	d.dfs(0, "removed", "backup", "prune", "--keep", "1", ".")
	d.wantNames(d.dir, "000003.dfsb 000003.passed-fsck directory.json")
}

func noLocalPath(d desk) {
	for dir, cause := range map[string]string{
		"ftp://host/x": "URL", "sftp://me:SECRET@host/x": "URL", "host:path": "another machine",
		"me@host:/path": "another machine", `\\host\share`: "another machine", "~/x": "full path",
		"status": "./status", "schedule": "./schedule", "verfy": "./verfy",
		"AGE-SECRET-KEY-1" + strings.Repeat("Q", 58): "private key",
	} {
		d.wantAbsent(d.dfs(2, cause, "backup", dir), "SECRET")
	}
	d.wantNames(d.dir, "")
	for _, dir := range []string{"./status", "status", "./host:path", "host:path", "./s3://bucket/x", "usb"} {
		d.dfs(0, "/roots/", "backup", dir)
	}
	d.dfs(0, "/roots/", "backup", "dfs://"+d.cluster.Addresses(), "backups")
	for _, words := range []string{"backup", "backup verify", "restore"} {
		d.dfs(2, "URL", append(strings.Fields(words), "ftp://host/x")...)
	}
}

func forgottenRecipient(d desk) {
	testcluster.BeginChain(d.T, d.dir)
	recipient := strings.TrimSpace(d.dfs(0, "age1", "backup", "keygen", "key"))
	d.dfs(0, "", "backup", "-r", recipient, ".")
	for _, flag := range []string{"--full", "--json", "--no-encryption"} {
		d.dfs(1, "--full --no-encryption", "backup", flag, ".")
	}
	d.dfs(2, "exclude each other", "backup", "--full", "--no-encryption", "-r", recipient, ".")
	d.wantNames(d.dir, "000001.dfsb 000001.passed-fsck directory.json key")
	d.dfs(0, "full", "backup", "--full", "--no-encryption", ".")
	d.dfs(0, "incremental", "backup", ".")
}

func diskNotMounted(d desk) {
	usb := smalldisk.New(d.T, "8m")
	must(d.T, os.Symlink(usb, d.dir+"/usb"))
	testcluster.BeginChain(d.T, usb+"/dfs")
	d.dfs(0, "full", "backup", "usb/dfs")
	must(d.T, unix.Unmount(usb, unix.MNT_DETACH))
	snapshots := func() int { return strings.Count(d.dfs(0, "", "snapshot", "ls"), "\n") }
	before := snapshots()
	d.dfs(1, "was on the mount point "+usb+" last time", "backup", "usb/dfs")
	d.dfs(1, "--moved", "backup", "--full", d.dir+"/usb/dfs/")
	d.wantNames(usb, "")
	if snapshots() != before {
		d.Error("a refused run left a snapshot")
	}
	must(d.T, unix.Mount("none", usb, "tmpfs", 0, "size=8m")) // disks may take turns
	testcluster.BeginChain(d.T, usb+"/dfs")
	d.dfs(0, "full", "backup", "usb/dfs")
	must(d.T, unix.Unmount(usb, unix.MNT_DETACH))
	d.dfs(0, "full", "backup", "--moved", "usb/dfs")
	d.dfs(0, "incremental", "backup", "usb/dfs")
}

func fullBackupFillsTheDisk(d desk) {
	disk := smalldisk.New(d.T, "3m")
	testcluster.BeginChain(d.T, disk)
	d.dfs(0, "", "backup", disk)
	for range 2 {
		d.dfs(1, "is full", "backup", "--full", disk)
	}
	must(d.T, os.WriteFile(d.mount.Path("later"), nil, 0o644))
	wantText(d.T, d.dfs(0, "the old chain continues", "backup", disk), "000002.dfsb: incremental")
	d.wantNames(disk, "000001.dfsb 000001.passed-fsck 000002.dfsb 000002.passed-fsck directory.json")
	d.dfs(0, "", "backup", "extract", disk, "/", "out")
	harness.SameTree(d.T, "extracted", harness.Hashes(d.T, d.mount.Dir), harness.Hashes(d.T, d.dir+"/out"))
}

func firstBackupFails(d desk) {
	const warning = "has not finished"
	disk := smalldisk.New(d.T, "1m")
	testcluster.BeginChain(d.T, disk)
	d.wantAbsent(d.dfs(0, "", "status"), warning)
	d.dfs(1, "is full", "backup", disk)
	d.dfs(4, warning, "status", "--strict")
	must(d.T, unix.Mount("none", disk, "tmpfs", unix.MS_REMOUNT, "size=8m"))
	d.dfs(0, "resuming", "backup", disk)
	d.wantAbsent(d.dfs(0, "", "status"), warning)
}

// newDisk mounts a new file system of 16 MiB.
func (d desk) newDisk(mkfs, kind string) string {
	image, dir := filepath.Join(d.dir, kind), d.TempDir()
	smalldisk.Run(d.T, "truncate", "--size=16M", image)
	smalldisk.Run(d.T, mkfs, image)
	smalldisk.Run(d.T, "mount", "-t", kind, "-o", "loop", image, dir)
	d.Cleanup(func() { smalldisk.Run(d.T, "umount", dir) })
	return dir
}

func destinationRefusesFiles(d desk) {
	folder := d.mount.Path("folder")
	must(d.T, os.Mkdir(folder, 0o755))
	must(d.T, os.Symlink("last", folder+"/link"))
	for _, name := range []string{"at 12:30.txt", "huge", "last"} {
		must(d.T, os.WriteFile(folder+"/"+name, []byte(name), 0o640))
	}
	must(d.T, os.Truncate(folder+"/huge", 1<<50))
	d.dfs(0, "", "backup", "r")

	ext4 := d.newDisk("mkfs.ext4", "ext4")
	d.dfs(1, `"folder/huge" is left out`, "backup", "extract", "r", "/folder", ext4)
	d.wantNames(ext4+"/folder", "at 12:30.txt last link")

	exfat := d.newDisk("mkfs.exfat", "exfat-fuse")
	out := d.dfs(1, "refused 2 of the paths", "backup", "extract", "r", "/folder", exfat)
	for _, name := range []string{"huge", "link"} {
		wantText(d.T, out, `"folder/`+name+`" is left out`)
	}
	wantText(d.T, out, `"folder/at 12:30.txt" is saved as "at 12_30.txt"`)
	d.wantNames(exfat+"/folder", "at 12_30.txt last")
	if data, err := os.ReadFile(exfat + "/folder/last"); string(data) != "last" {
		d.Errorf("the last file has %q: %v", data, err)
	}
}

func directoryInsideTheCluster(d desk) {
	const warning = "inside a mount of the cluster that it backs up"
	other := harness.Start(d.T, harness.Options{Nodes: 1})
	d.wantAbsent(d.dfs(0, "", "backup", other.Mount().Path("backups")), warning)
	testcluster.BeginChain(d.T, d.mount.Path("backups"))
	d.dfs(0, warning, "backup", d.mount.Path("backups"))
	must(d.T, os.Chmod(d.mount.Dir, 0o777)) // a thin client's root is squashed
	d.dfs(0, warning, "backup", d.cluster.Mount("--via").Path("more"))
}
