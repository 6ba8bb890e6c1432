package repository

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// desk runs commands in a directory of its own.
type desk struct {
	*testing.T
	cluster *harness.Cluster
	mount   *harness.Mount
	dir     string
	env     []string
	wrapper []string
}

// newDesk starts a cluster with one mount.
func newDesk(t *testing.T, opt harness.Options) desk {
	c := harness.Start(t, opt)
	return desk{T: t, cluster: c, mount: c.Mount(), dir: t.TempDir()}
}

func (d desk) command(args ...string) *exec.Cmd {
	args = slices.Concat(d.wrapper, []string{harness.Binary(d.T)}, args)
	cmd := exec.CommandContext(d.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = d.dir, slices.Concat(os.Environ(), d.env, []string{"DFS_CLUSTER=" + d.cluster.Addresses()})
	cmd.Env = append(cmd.Env, "XDG_STATE_HOME="+filepath.Join(d.dir, "..", "state"))
	if d.cluster.Config != "" {
		cmd.Env = append(cmd.Env, "DFS_CONFIG="+d.cluster.Config)
	}
	return cmd
}

// dfs requires an exit code and a text in the output.
func (d desk) dfs(code int, text string, args ...string) string {
	d.Helper()
	cmd := d.command(args...)
	b, err := cmd.CombinedOutput()
	out := string(b)
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(out, text) || strings.Contains(out, "Psst") {
		d.Fatalf("dfs %q: %v; want exit code %d, no secret, and %q in:\n%s", args, err, code, text, out)
	}
	return strings.TrimSpace(out)
}

func (d desk) glob(pattern string) []string {
	paths, err := filepath.Glob(pattern)
	must(d.T, err)
	return paths
}

func (d desk) await(what string, done func() bool) {
	d.Helper()
	harness.Eventually(d.T, time.Minute, what, done)
}

func (d desk) wantTree(dir string) {
	d.Helper()
	harness.SameTree(d.T, dir, harness.Hashes(d.T, d.mount.Dir), harness.Hashes(d.T, dir))
}

func TestCommands(t *testing.T) {
	t.Parallel()
	runSteps(t, map[string]func(desk){"bad arguments": badArguments, "released names": releasedNames,
		"bad disks": badDisks, "killed": killed, "inside the cluster": insideTheCluster,
		"unmounted before the first run": unmountedEarly, "another user's": anotherUsers,
		"directory": lifeCycleOn("directory")})
}

func TestCommandsOnServersAndExFAT(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runSteps(t, map[string]func(desk){"sftp": lifeCycleOn("sftp"), "s3": lifeCycleOn("s3"), "exFAT": exFAT})
}

// runSteps runs each step as a subtest. They share one cluster with some files.
func runSteps(t *testing.T, steps map[string]func(desk)) {
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Nodes: 1})
	m := c.Mount()
	must(t, os.Mkdir(m.Path("notes"), 0o755))
	harness.WriteRandom(t, m.Path("data"), "data", 1, 3<<20)
	for i := range 20 {
		must(t, os.WriteFile(m.Path(fmt.Sprint("notes/", i)), []byte(strings.Repeat("private", 100*i)), 0o644))
	}
	for _, name := range slices.Sorted(maps.Keys(steps)) {
		t.Run(name, func(t *testing.T) { steps[name](desk{T: t, cluster: c, mount: m, dir: t.TempDir()}) })
	}
}

func lifeCycleOn(server string) func(desk) {
	return func(d desk) {
		s := servers[server](d.T, d.TempDir())
		d.env = s.Environ()
		lifeCycle(d, s.URL("r"), s.Dir+"/r")
	}
}

// rot flips a bit in the middle of each large pack.
func rot(d desk, stored string) {
	for _, pack := range d.glob(stored + "/packs/*/*") {
		if b, _ := os.ReadFile(pack); len(b) > 1<<20 {
			b[len(b)/2] ^= 1
			must(d.T, os.WriteFile(pack, b, 0o600))
		}
	}
}

func lifeCycle(d desk, url, stored string) {
	recipient, other := d.dfs(0, "age1", "backup", "keygen", "key"), d.dfs(0, "age1", "backup", "keygen", "other")
	if url != stored {
		d.dfs(1, "dfs backup init", "backup", url)
		d.dfs(2, "--no-encryption", "backup", "init", url)
	}
	d.dfs(0, "an encrypted", "backup", "init", "-r", recipient, url)
	d.dfs(1, "already", "backup", "init", "-r", other, url)
	d.dfs(1, "are fixed", "backup", "-r", other, url)
	d.dfs(0, "full backup", "backup", url)
	rot(d, stored)
	d.dfs(1, "1 of 1 backups are damaged", "backup", "verify", url)
	d.dfs(1, `data"`, "backup", "extract", "-i", "key", url, "/", "partial")
	d.dfs(1, "nothing is removed", "backup", "prune", "--keep", "1", url)
	must(d.T, os.WriteFile(d.mount.Path("changed"), []byte(url), 0o644))
	d.dfs(0, "repairing", "backup", url)
	d.dfs(0, "damaged, encrypted", "backup", "ls", url)
	d.dfs(1, "wrong key", "backup", "mount", "-i", "other", url, d.TempDir())
	browse(d, url)
	d.dfs(0, "", "backup", "prune", "--keep-daily", "1", url) // backup 1 is not a day old
	d.dfs(0, "would remove backup 1", "backup", "prune", "-n", "--keep", "1", url)
	d.dfs(0, "removed backup 1", "backup", "prune", "--keep", "1", url)
	d.dfs(1, "wrong key", "backup", "verify", "-i", "other", url)
	d.dfs(0, "backup 2 of snapshot", "backup", "verify", "-i", "key", url)
	d.dfs(0, "", "backup", "extract", "-i", "key", "--at", "2", url, "/", "out")
	d.wantTree(d.dir + "/out")

	d.cluster = harness.Start(d.T, harness.Options{Nodes: 1})
	d.dfs(1, "--identity", "restore", url)
	d.dfs(1, "wrong key", "restore", "-i", "other", url)
	if url == stored {
		rot(d, stored)
		d.dfs(1, `"/data" is damaged`, "restore", "-i", "key", url)
	} else {
		d.dfs(0, "restored", "restore", "-i", "key", url)
		d.wantTree(d.cluster.Mount().Dir)
	}
	d.cluster.Check()
	d.dfs(0, "of another cluster, so this run reads", "backup", url)
}

func browse(d desk, url string) {
	dir := d.TempDir()
	cmd := d.command("backup", "mount", "-i", "key", url, dir)
	cmd.Stderr = d.Output()
	must(d.T, cmd.Start())
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	d.await("the mount", func() bool { return len(d.glob(dir+"/0*")) == 2 })
	backups := d.glob(dir + "/*")
	d.wantTree(backups[1])
	smalldisk.Run(d.T, "sync", dir)
	if _, err := os.ReadFile(backups[0] + "/data"); err == nil || !strings.Contains(err.Error(), "input/output") {
		d.Errorf("reading a damaged file: %v", err)
	}
	if err := unix.Mkdir(backups[1]+"/new", 0o755); err != unix.EROFS {
		d.Errorf("mkdir in a backup: %v", err)
	}
	if url[0] == '/' {
		d.dfs(0, "", "umount", dir)
	} else {
		must(d.T, cmd.Process.Signal(syscall.SIGINT))
	}
	if err := cmd.Wait(); err != nil || fuse.Mounted(dir) {
		d.Errorf("the mount has not ended cleanly: %v", err)
	}
}

func badArguments(d desk) {
	d.dfs(0, "unencrypted", "backup", "init", "r")
	d.dfs(1, "is not empty", "backup", "init", ".")
	d.dfs(1, "no finished backup", "backup", "verify", "r")
	d.dfs(1, "no snapshot", "backup", "--snapshot", "absent", "r")
	for args, text := range map[string]string{
		"init -": "pipe", "init host:path": "sftp://", "init -r x new": "age public key", "init": "usage",
		"--limit-rate 1 r": "at least", "--limit-rate fast r": "such as 2M", "--limit-rate 1 new": "at least",
		"prune r": "--keep", "prune --keep 1 --keep-daily -1 r": "negative", "prune --keep-daily 1 .": "needs a repository",
		"verify --percent 101 r": "0 to 100",
	} {
		d.dfs(2, text, strings.Fields("backup "+args)...)
	}
	if made := d.glob(d.dir + "/*"); len(made) != 1 {
		d.Errorf("refused commands have made %v", made)
	}
}

func releasedNames(d desk) {
	recipient := d.dfs(0, "age1", "backup", "keygen", "key")
	for _, name := range []string{"init", "mount", "job"} {
		testcluster.AddToChain(d.T, d.cluster.Try, filepath.Join(d.dir, name), "-r", recipient)
		d.dfs(0, name+"/roots/000001", "backup", "--json", "-r", recipient, name)
		d.dfs(0, name+"/roots/000002", "backup", "-r", recipient, name)
	}
	d.dfs(2, "unknown flag", "backup", "init", "--full", "r")
	d.dfs(0, "created", "backup", "init", "r")
	d.dfs(0, "LAST GOOD", "backup", "job", "ls")
	d.dfs(0, "month/roots/", "backup", "month")
}

func badDisks(d desk) {
	disk := smalldisk.New(d.T, "10m")
	r := disk + "/r"
	d.dfs(0, "", "backup", "init", r)
	limited := d
	limited.wrapper = []string{"prlimit", "--fsize=1000000"}
	limited.dfs(1, "limits the size of files", "backup", r)
	d.dfs(0, "", "backup", r)
	d.dfs(0, "", "backup", "--full", r)
	d.dfs(1, "is full", "backup", "--full", r)
	if os.WriteFile(disk+"/filler", make([]byte, 10<<20), 0o600) == nil {
		d.Fatal("the disk is not full")
	}
	d.dfs(0, "removed backup 1", "backup", "prune", "--keep", "1", r)
	d.dfs(0, "incremental", "backup", r)
	must(d.T, unix.Mount("none", disk, "tmpfs", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	d.dfs(1, "is read-only", "backup", r)
	d.dfs(0, "not recorded", "backup", "verify", r)
	d.dfs(0, "", "backup", "extract", r, "/", "out")
	d.wantTree(d.dir + "/out")
	must(d.T, unix.Unmount(disk, unix.MNT_DETACH))
	d.dir = d.TempDir() + "/other" // a user without the mark of dfs backup init
	must(d.T, os.Mkdir(d.dir, 0o700))
	d.dfs(1, "held a repository", "backup", r)
	if made := d.glob(disk + "/*"); len(made) > 0 {
		d.Errorf("a run without its disk has made %v", made)
	}
}

func insideTheCluster(d desk) {
	r := d.mount.Path("r")
	d.dfs(0, "", "backup", "init", r)
	d.dfs(0, "inside a mount of the cluster", "backup", r)
	must(d.T, os.RemoveAll(r))
}

func exFAT(d desk) {
	image, dir := d.dir+"/image", d.TempDir()
	smalldisk.Run(d.T, "truncate", "--size=32M", image)
	smalldisk.Run(d.T, "mkfs.exfat", image)
	smalldisk.Run(d.T, "mount", "-t", "exfat-fuse", "-o", "loop", image, dir)
	defer smalldisk.Run(d.T, "umount", dir)
	for _, words := range []string{"init", "", "--full", "prune --keep 1", "verify"} {
		d.dfs(0, "", append(strings.Fields("backup "+words), dir)...)
	}
}

func killed(d desk) {
	unfinished := func() bool { return len(d.glob(d.dir+"/r/packs/*/*.tmp")) > 0 }
	d.dfs(0, "", "backup", "init", "r")
	slow := d.command("backup", "--limit-rate", "16K", "r")
	must(d.T, slow.Start())
	d.await("an upload", unfinished)
	d.dfs(1, fmt.Sprint("in use by a backup, process ", slow.Process.Pid), "backup", "prune", "--keep", "1", "r")
	must(d.T, slow.Process.Kill())
	_ = slow.Wait()
	d.dfs(0, "full backup", "backup", "r")
	d.dfs(0, "intact", "backup", "verify", "r")
	if unfinished() || len(d.glob(d.dir+"/r/locks/*")) > 0 {
		d.Error("the killed run has left files behind")
	}
}
