package repository

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"

	"dfs/admin"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/client/backupjob"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// As from cron, no command of these tests has a terminal.

func TestDefaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runSteps(t, map[string]func(desk){"no new chain": noNewChain, "disk not mounted": neverOnAMountPoint,
		"job keeps its flags": jobKeepsItsFlags, "job asks": jobAsksBeforeItExpires,
		"autocheck keeps its flags": autocheckKeepsItsFlags, "notify keeps its flags": notifyKeepsItsFlags,
		"restore lists zeros": restoreListsZeros, "incomplete chain": incompleteChainListsZeros,
		"fire or theft": serverOnThisMachine, "mounted server": mountedServerNeedsAKey})
}

func noNewChain(d desk) {
	must(d.T, os.Mkdir(d.dir+"/empty", 0o700))
	for _, dir := range []string{"empty", "new/dfs"} {
		d.dfs(0, "created an unencrypted repository", "backup", dir)
		d.dfs(0, "/roots/", "backup", dir)
	}
	d.dfs(1, "is not empty", "backup", "new")
	d.dfs(0, "created an encrypted", "backup", "-r", d.dfs(0, "age1", "backup", "keygen", "key"), "secret")
	d.dfs(0, "intact", "backup", "verify", "-i", "key", "secret")
	if chains := d.glob(d.dir + "/*/*.dfsb"); len(chains) > 0 {
		d.Errorf("chains have begun: %v", chains)
	}
}

// mountedServerNeedsAKey mounts a local directory with the type of sshfs.
func mountedServerNeedsAKey(d desk) {
	dir := d.TempDir()
	root, err := fs.NewLoopbackRoot(d.TempDir())
	must(d.T, err)
	server, err := fs.Mount(dir, root, &fs.Options{DirectMount: true, Name: "sshfs", FsName: ":backups"})
	must(d.T, err)
	defer func() { must(d.T, server.Unmount()) }()
	d.dfs(2, "--no-encryption", "backup", "init", dir+"/r")
	d.dfs(2, "--no-encryption", "backup", dir+"/r")
	d.dfs(0, "created an unencrypted", "backup", "init", "--no-encryption", dir+"/r")
	d.job(0, "", "add old "+dir+"/r --at "+laterToday())
	defer d.job(0, "", "rm old")
	d.job(0, "good backup", "run old")
	d.dfs(0, "job old is not encrypted", "status")
}

// seeing returns a desk whose commands find source at path.
func (d desk) seeing(source, path string) desk {
	d.wrapper = []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" "$1" && shift && exec "$@"`, source, path}
	return d
}

func neverOnAMountPoint(d desk) {
	point, mnt := d.dir+"/usb", d.dir+"/mnt"
	must(d.T, os.Mkdir(point, 0o700))
	must(d.T, os.Mkdir(mnt, 0o700))
	must(d.T, os.Symlink(point, d.dir+"/link"))
	must(d.T, os.WriteFile(d.dir+"/fstab", []byte("LABEL=usb "+point+" ext4 nofail\n"), 0o644))
	listed := d.seeing(d.dir+"/fstab", fstab.SystemFile)
	for _, dir := range []string{"usb", "usb/dfs", "link/dfs"} {
		listed.dfs(1, "nothing is mounted there", "backup", dir)
		listed.dfs(1, "--no-mount-check", "backup", "init", dir)
	}
	if fstab.MountPointOf(mnt) == "/" {
		d.seeing(mnt, "/mnt").dfs(1, "on the system's disk", "backup", "/mnt/usb/dfs")
		d.seeing(mnt, "/mnt").dfs(1, "on the system's disk", "backup", "init", "/mnt/usb/dfs")
	}
	if made := append(d.glob(point+"/*"), d.glob(mnt+"/*")...); len(made) > 0 {
		d.Errorf("refused commands have made %v", made)
	}
	listed.dfs(0, "created", "backup", "init", "--no-mount-check", "usb/one")
	listed.dfs(0, "created", "backup", "--no-mount-check", "usb/two")
}

// addJob adds the job j until the step ends.
func (d desk) addJob(words string) {
	d.Helper()
	d.job(0, "", "add j "+words)
	d.Cleanup(func() { d.cluster.Run("backup", "job", "rm", "j") })
}

func jobKeepsItsFlags(d desk) {
	d.dfs(0, "", "backup", "init", "r")
	d.addJob("r --every 2d --keep-daily 7 --keep-weekly 4 --limit-rate 2M --read-back new --allow-foreign --at " + laterToday())
	want := d.onlyJob().Settings
	change := func(flags string) {
		d.Helper()
		d.job(0, "", "add j r "+flags)
		if got := d.onlyJob().Settings; !reflect.DeepEqual(got, want) {
			d.Fatalf("after %q the job has %+v, want %+v", flags, got, want)
		}
	}
	change("")
	want.Keep.Daily = 14
	change("--keep-daily 14")
	want.BytesPerSecond, want.ReadBack, want.AllowForeign = 0, backupjob.ReadBackAll, false
	change("--limit-rate none --read-back all --allow-foreign=false")
	want.Keep = backupjob.Retention{}
	change("--keep-daily 0 --keep-weekly 0")
	want.At = ""
	change("--at none")
}

func jobAsksBeforeItExpires(d desk) {
	d.dfs(0, "", "backup", "init", "r")
	d.addJob("r --at " + laterToday())
	for _, flags := range []string{"--keep-daily 7 --keep-weekly 4", "--keep-daily 6", "--keep-weekly 0 --keep-daily 9"} {
		before := d.onlyJob()
		d.job(2, "--yes", "add j r "+flags)
		if d.onlyJob().ID != before.ID {
			d.Fatalf("%s was refused, and has changed the job", flags)
		}
		d.job(0, "", "add j r --yes "+flags)
		d.job(0, "", "add j r "+flags)
	}
}

func autocheckKeepsItsFlags(d desk) {
	at := laterToday()
	d.dfs(0, "every 30d at "+at, "autocheck", "--every", "30d", "--at", at)
	d.dfs(0, "every 20d at "+at, "autocheck", "--every", "20d")
	d.dfs(0, "every 20d at "+at, "autocheck", "--at", at)
	d.dfs(0, "every 20d\n", "autocheck", "--at", "none")
	d.dfs(0, "off", "autocheck", "--off")
	d.dfs(0, "every 7d at "+at, "autocheck", "--at", at)
	d.dfs(0, "every 36h\n", "autocheck", "--every", "36h")
	d.dfs(0, "off", "autocheck", "--off")
}

func notifyKeepsItsFlags(d desk) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	d.dfs(0, "", "notify", "add", "--heartbeat", "--after", "2h", server.URL)
	id := strings.Fields(d.dfs(0, "heartbeat target", "notify", "add", server.URL))[2]
	defer d.dfs(0, "", "notify", "rm", strings.TrimSuffix(id, ":"))
	d.dfs(0, "7200s", "notify", "ls")
	d.dfs(1, "dfs notify rm", "notify", "add", "--heartbeat=false", server.URL)
}

// withNewCluster returns a desk for an empty cluster.
func (d desk) withNewCluster(opt harness.Options) desk {
	d.cluster = harness.Start(d.T, opt)
	d.cluster.WaitReady()
	return d
}

// wantOnlyZeroed requires that the cluster names this file, and no other, as having lost data.
func (d desk) wantOnlyZeroed(path string) {
	d.Helper()
	if out := d.dfs(1, `"`+path+`" (inode`, "pool", "status", "--lost"); strings.Count(out, "(inode") != 1 {
		d.Errorf("other files are listed:\n%s", out)
	}
	d.dfs(0, "have zeros in place of lost data", "fsck")
	d.await("the warning", func() bool {
		out, _ := d.command("status", "--strict", "--json").Output()
		return strings.Contains(string(out), string(admin.WarnZeroed))
	})
}

func restoreListsZeros(d desk) {
	for _, dir := range []string{"rotten", "sound"} {
		d.dfs(0, "", "backup", "init", dir)
		d.dfs(0, "", "backup", dir)
	}
	rot(d, d.dir+"/rotten")
	original, err := os.Stat(d.mount.Path("data"))
	must(d.T, err)
	for name, opt := range map[string]harness.Options{"store": {Nodes: 1}, "pool": {Pool: &harness.Pool{}}} {
		fresh := d.withNewCluster(opt)
		fresh.dfs(1, `"/data" is damaged`, "restore", "rotten")
		fresh.wantOnlyZeroed("/data.dfs-partial")
		m := fresh.cluster.Mount()
		if now, err := os.Stat(m.Path("data.dfs-partial")); err != nil || !now.ModTime().Equal(original.ModTime()) {
			d.Errorf("the file has another mtime: %v, %v", now, err)
		}

		fresh.dfs(0, "", "backup", name)
		fresh.dfs(0, `"data.dfs-partial" has zeros in place of lost data`, "backup", "extract", name, "/data.dfs-partial", d.TempDir())

		fresh.dfs(0, "", "restore", "--lost", "sound")
		smalldisk.Run(d.T, "cmp", d.mount.Path("data"), m.Path("data"))
		fresh.dfs(0, "no file has lost data", "pool", "status", "--lost")
		fresh.cluster.Check()
	}
}

func incompleteChainListsZeros(d desk) {
	content := strings.Repeat("x", 8<<10) + string(make([]byte, 8<<10))
	must(d.T, os.WriteFile(d.mount.Path("half"), []byte(content), 0o644))
	defer func() { must(d.T, os.Remove(d.mount.Path("half"))) }()
	testcluster.AddToChain(d.T, d.cluster.Try, d.dir+"/chain")
	must(d.T, os.WriteFile(filepath.Join(d.dir, "chain", "000001.incomplete"), nil, 0o600))
	fresh := d.withNewCluster(harness.Options{Nodes: 1})
	fresh.dfs(0, "", "restore", "--at", "1", "chain")
	fresh.wantOnlyZeroed("/half.dfs-partial")
	fresh.dfs(0, `to "half"`, "fsck", "--accept-loss", "/half")
}

func serverOnThisMachine(d desk) {
	for _, kind := range []string{"sftp", "s3"} {
		d = d.withNewCluster(harness.Options{Nodes: 1}) // the snapshots of other backups would make the line unknown
		d.dfs(0, "", "ls", "/")                         // creates the file system
		server := servers[kind](d.T, d.TempDir())
		d.env = server.Environ()
		d.dfs(0, "", "backup", "init", "--no-encryption", server.URL("r"))
		d.job(0, "", "add j "+server.URL("r")+" --at "+laterToday())
		d.job(0, "good backup", "run j")
		d.dfs(0, "fire or theft     no: no backup leaves its box", "status")
	}
}

func TestAnEncryptedClusterWritesNoPlainBackupUnasked(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Encrypted: true, Nodes: 1, NoPool: true})
	c.Run("mkdir", "/photos")
	d := desk{T: t, cluster: c.Cluster, dir: t.TempDir()}
	onBox := desk{T: t, cluster: c.Cluster, dir: d.dir, wrapper: []string{"env", "DFS_CONFIG=" + c.Nodes[0].Config}}
	const flag = "--no-encryption"
	d.dfs(2, flag, "backup", "plain")
	d.dfs(2, flag, "backup", "-")
	onBox.dfs(2, flag, "backup", "init", "plain")
	if made := d.glob(d.dir + "/*"); len(made) > 0 {
		t.Errorf("refused commands have made %v", made)
	}
	onBox.dfs(0, "", "backup", "init", flag, "plain")
	d.dfs(2, flag, "backup", "plain")
	d.dfs(0, "", "backup", flag, "plain")
	testcluster.AddToChain(t, c.Try, d.dir+"/chain", flag)
	d.dfs(2, flag, "backup", "chain")
	d.dfs(0, "chain/roots/", "backup", flag, "chain")

	d.job(1, flag, "add j plain")
	d.job(0, "", "add j plain "+flag+" --at "+laterToday())
	d.job(0, "", "add j plain --every 2d")
	d.job(0, "good backup", "run j")
	d.dfs(0, "backup job j is not encrypted", "status")

	d.dfs(0, "", "backup", "-r", d.dfs(0, "age1", "backup", "keygen", "key"), "secret")
	d.dfs(0, "", "backup", "secret")
	d.job(0, "", "add second secret --at "+laterToday())
}
