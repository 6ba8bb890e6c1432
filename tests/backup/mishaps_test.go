package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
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
		{"no local path", noLocalPath},
		{"forgotten recipient", forgottenRecipient},
		{"disk not mounted", diskNotMounted},
		{"no room beside a chain", noRoomBesideAChain},
		{"killed switch", killedSwitch},
		{"first backup fails", firstBackupFails},
		{"destination refuses files", destinationRefusesFiles},
		{"directory inside the cluster", directoryInsideTheCluster}, // last, because it adds data
	} {
		t.Run(step.name, func(t *testing.T) { step.run(desk{t, c, m, t.TempDir()}) })
	}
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

func diskNotMounted(d desk) {
	usb := smalldisk.New(d.T, "8m")
	must(d.T, os.Symlink(usb, d.dir+"/usb"))
	testcluster.AddToChain(d.T, d.cluster.Try, usb+"/dfs")
	d.dfs(0, "full", "backup", "usb/dfs")
	must(d.T, unix.Unmount(usb, unix.MNT_DETACH))
	snapshots := func() int { return strings.Count(d.dfs(0, "", "snapshot", "ls"), "\n") }
	before := snapshots()
	d.dfs(1, "was on the mount point "+usb+" and held a repository last time", "backup", "usb/dfs")
	d.dfs(1, "--moved", "backup", "--full", d.dir+"/usb/dfs/")
	d.wantNames(usb, "")
	if snapshots() != before {
		d.Error("a refused run left a snapshot")
	}
	must(d.T, unix.Mount("none", usb, "tmpfs", 0, "size=8m")) // disks may take turns
	testcluster.AddToChain(d.T, d.cluster.Try, usb+"/dfs")
	d.dfs(0, "full", "backup", "usb/dfs")
	must(d.T, unix.Unmount(usb, unix.MNT_DETACH))
	d.dfs(0, "full", "backup", "--moved", "usb/dfs")
	d.dfs(0, "incremental", "backup", "usb/dfs")
}

func firstBackupFails(d desk) {
	disk := smalldisk.New(d.T, "3m")
	d.wantAbsent(d.dfs(0, "", "status"), unfinished)
	d.dfs(1, "is full", "backup", disk)
	d.dfs(4, unfinished, "status", "--strict")
	must(d.T, unix.Mount("none", disk, "tmpfs", unix.MS_REMOUNT, "size=8m"))
	d.dfs(0, "full backup", "backup", disk)
	d.wantAbsent(d.dfs(0, "", "status"), unfinished)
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
	d.dfs(0, warning, "backup", d.mount.Path("backups"))
	must(d.T, os.Chmod(d.mount.Dir, 0o777)) // a thin client's root is squashed
	d.dfs(0, warning, "backup", d.cluster.Mount("--via").Path("more"))
}
