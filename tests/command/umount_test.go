package command

import (
	"fmt"
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// mountRoom is a room with a cluster of one node, a mount point, and a /sbin, /var/log and /var/lib of its own.
type mountRoom struct {
	*room
	cluster *harness.Cluster
	mnt     string
	mount   string // the command that mounts at mnt; flags may follow
}

func newMountRoom(t *testing.T, nodeFlags ...string) *mountRoom {
	t.Helper()
	machine.Need(t, machine.FUSE)
	r := &mountRoom{cluster: harness.Start(t, harness.Options{Nodes: 1, Args: nodeFlags}), room: newRoom(t)}
	r.mnt = r.dir + "/mnt"
	r.mount = fmt.Sprintf("%s mount %s %s ", r.bin, r.cluster.Addresses(), r.mnt)
	r.must("cd " + r.dir + " && mkdir mnt sbin host-sbin && mount --bind /sbin host-sbin && " +
		"cp -as $PWD/host-sbin/. sbin && rm -f sbin/*mount*.dfs && mount --bind sbin /sbin && " +
		"mount -t tmpfs -o mode=755 none /var/log && mount -t tmpfs -o mode=755 none /var/lib")
	t.Cleanup(func() { r.root("umount -i -l " + r.mnt) })
	return r
}

// must runs a script as root. It has to succeed.
func (r *mountRoom) must(script string) string {
	r.t.Helper()
	res := r.root(script)
	if res.code != 0 {
		r.t.Fatalf("%s: exit %d\n%s%s", script, res.code, res.out, res.errors)
	}
	return res.out
}

// writeAndShutDown writes a file and unmounts by the path given. The end of umount(8) then kills the mount's process, as a
// shutdown does. The file must be in the cluster afterwards.
func (r *mountRoom) writeAndShutDown(name, path string) {
	r.t.Helper()
	script := fmt.Sprintf("%s && echo hi >%s/%s && exec umount %s", r.mount, r.mnt, name, path)
	r.must("cd " + r.dir + " && unshare -pf --mount-proc sh -c '" + script + "'")
	if got, err := r.cluster.Try("read", "/"+name); got != "hi\n" || err != nil {
		r.t.Errorf("after umount %s: %q, %v", path, got, err)
	}
}

func TestSystemUmountKeepsFiles(t *testing.T) {
	r := newMountRoom(t)
	r.mount += "--blkdev=false --lease 3s" // the reader waits out the lease of a killed mount
	r.writeAndShutDown("without-helper", r.mnt)
	want(t, "a mount without the helper", r.root(r.mount+" && umount "+r.mnt), 0,
		"warning: umount.8. .*/sbin/umount.fuse.dfs is missing: run `dfs install-helpers`")
	r.must(r.bin + " install-helpers")
	r.writeAndShutDown("absolute", r.mnt)
	r.writeAndShutDown("relative", "mnt")
	want(t, "a mount with the helper", r.root(r.mount), 0, "^mounted at [^\n]*\n$")
}

func TestSystemUmountReportsFailure(t *testing.T) {
	tier.Long(t)
	r := newMountRoom(t)
	r.must(r.bin + " install-helpers && " + r.mount + "--quorum-wait 500ms && echo one >" + r.mnt + "/f && sync " + r.mnt)
	want(t, "in use", r.root("cd "+r.mnt+" && umount "+r.mnt), 32, "is in use")
	want(t, "in use, with -r", r.root("cd "+r.mnt+" && umount -r "+r.mnt+" && findmnt -no OPTIONS "+r.mnt), 0, "^ro,")
	want(t, "another namespace", r.root(fmt.Sprintf("umount -N %d %s", r.pid, r.mnt)), 2, "nsenter")
	r.must("mount -o remount,rw " + r.mnt)
	r.cluster.Nodes[0].Kill()
	r.must("echo two >>" + r.mnt + "/f")
	want(t, "by an absolute path", r.root("umount "+r.mnt), 32, "is still mounted: flushing it failed.*umount -f")
	want(t, "by a relative path", r.root("cd "+r.dir+" && umount mnt"), 32, "is still mounted: flushing it failed")
	want(t, "by force", r.root("umount -f "+r.mnt), 32, "is detached, but flushing it failed")
	want(t, "the mount table", r.root("findmnt "+r.mnt), 1, "^$")
}

// TestIdleUmountWithoutMajority: the mounts would wait for ever, so an unmount that needs the cluster does not end.
func TestIdleUmountWithoutMajority(t *testing.T) {
	tier.Long(t)
	r := newMountRoom(t)
	r.must(r.bin + " install-helpers")
	unmounts := map[string]string{"command": r.bin + " umount ", "system": "umount ", "thin": "umount "}
	for name := range unmounts {
		dir, options := r.dir+"/"+name, "lease=1,quorum-wait=0"
		if name == "thin" {
			options += ",via"
		}
		t.Cleanup(func() { r.root("umount -i -l " + dir) })
		r.must(fmt.Sprintf("mkdir %s && mount -t dfs -o %s %s %[1]s", dir, options, r.cluster.Addresses()))
	}
	r.must("echo text >" + r.dir + "/system/f && sync " + r.dir + "/system")
	r.cluster.Nodes[0].Kill()
	r.must("for d in command system; do while timeout -s KILL 0.3 stat " + r.dir + "/$d; do sleep 0.1; done; done") // the leases end
	for name, unmount := range unmounts {
		want(t, name, r.root(unmount+r.dir+"/"+name), 0, "^$")
	}
}

func TestInstallHelpers(t *testing.T) {
	dir := t.TempDir()
	install := func(args ...string) result {
		return dfs(t, "", nil, append([]string{"install-helpers", "--dir", dir}, args...)...)
	}
	count := func() int {
		entries, err := os.ReadDir(dir)
		must(t, err)
		return len(entries)
	}
	want(t, "the first time", install(), 0, "/umount.fuse.dfs -> /")
	want(t, "again", install(), 0, "/mount.dfs -> /")
	want(t, "removal", install("--remove"), 0, "removed .*/umount.fuse.dfs")
	if n := count(); n != 0 {
		t.Errorf("%d files are left", n)
	}
	must(t, os.WriteFile(dir+"/umount.dfs", nil, 0o755))
	want(t, "a file in the way", install(), 1, "umount.dfs exists and is not a symbolic link")
	want(t, "its removal", install("--remove"), 1, "not a symbolic link")
	if n := count(); n != 1 {
		t.Errorf("a refused command left %d files, want 1", n)
	}
}

// TestSyncCommand uses the type fuse.dfs, which sync(2) does not reach.
func TestSyncCommand(t *testing.T) {
	tier.Long(t)
	r := newMountRoom(t)
	sync, view := r.bin+" sync ", r.dir+"/view"
	want(t, "without the mount", r.root(sync+r.mnt), 1, "is not in a dfs mount")
	want(t, "a missing directory", r.root(sync+view), 1, "no such file")
	r.must(r.mount + "--blkdev=false --quorum-wait 2s")
	r.must(fmt.Sprintf("mkdir %s/d %s && mount --bind %[1]s/d %[2]s && echo one >%[1]s/f", r.mnt, view))
	defer r.must("umount -i -l " + view)
	dirs := []string{r.mnt, view}
	for _, dir := range dirs {
		want(t, "with the node, "+dir, r.root(sync+dir), 0, "^$")
	}
	r.cluster.Nodes[0].Kill()
	r.must("echo two >>" + r.mnt + "/f")
	for _, dir := range dirs {
		want(t, "without the node, "+dir, r.root(sync+dir), 1, "not all changes are durable")
	}
	r.cluster.Nodes[0].Start()
}
