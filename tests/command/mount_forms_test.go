package command

import (
	"fmt"
	"os"
	"testing"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func TestMountOverMount(t *testing.T) {
	r := newMountRoom(t)
	for _, below := range []string{"mount -t tmpfs none ", "mkdir " + r.dir + "/volume && mount --bind " + r.dir + "/volume "} {
		r.must(below + r.mnt)
		want(t, "over "+below, r.root(r.mount+"&& stat -f -c %t "+r.mnt), 0, "65735546") // FUSE_SUPER_MAGIC
		want(t, "once more", r.root(r.mount), 1, "already a dfs mount")
		r.must(r.bin + " umount " + r.mnt + " && umount " + r.mnt)
	}
}

func TestMountWithoutPrivilege(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.UserMounts)
	const uid = 65534
	r := newMountRoom(t, "--insecure-listen")
	r.must(fmt.Sprintf("cd %s && mkdir home && chown %d home mnt && mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse", r.dir, uid))
	r.must(r.bin + " install-helpers")
	mount := "dfs mount " + r.cluster.Addresses() + " " + r.mnt
	want(t, "without PATH", r.as(uid, "", "env -u PATH "+mount), 0, "mounted at")
	want(t, "umount(8) as a user", r.as(uid, "", "echo text >"+r.mnt+"/f && umount -v "+r.mnt), 0, "is flushed")
	want(t, "mounted again", r.as(uid, "", mount), 0, "mounted at")
	want(t, "umount(8) as root", r.root("umount "+r.mnt), 0, "^$")
	want(t, "in a user namespace", r.as(uid, "", `unshare -Urm sh -c "`+mount+" && ls "+r.mnt+" && dfs umount "+r.mnt+`"`), 0, "mounted at .*\nf\n")
}

func TestMountOptions(t *testing.T) {
	machine.Need(t, machine.LoopDevices) // for blkdev
	r := newMountRoom(t)
	r.must(r.bin + " install-helpers")
	source, fstab := r.cluster.Addresses(), r.dir+"/fstab"
	for _, options := range []string{"only-me,log-level=debug,cache=1.5M,quorum-wait=1min,wait=30", "blkdev"} {
		must(t, os.WriteFile(fstab, fmt.Appendf(nil, "%s %s dfs %s 0 0\n", source, r.mnt, options), 0o644))
		want(t, "mount -a with "+options, r.root("mount -a -T "+fstab+" && mount -a -T "+fstab), 0, "^$")
		want(t, "a remount without fstab", r.root("mount -o remount,ro "+r.mnt+" && findmnt -no OPTIONS "+r.mnt), 0, "^ro,")
		if options != "blkdev" {
			want(t, "only-me", r.root("findmnt -no OPTIONS "+r.mnt+" | grep allow_other"), 1, "^$")
		}
		want(t, "umount", r.root("umount -v "+r.mnt), 0, "is flushed")
	}
	byType := func(flags string) result { return r.root("mount -t dfs " + flags + " " + source + " " + r.mnt) }
	want(t, "a bad log level", byType("-o log-level=loud"), 2, "want debug, info, warn or error")
	want(t, "another namespace", byType(fmt.Sprint("-N ", r.pid)), 2, "nsenter")
	want(t, "a lease of a day", r.root("DFS_CLUSTER=dfs://"+source+", "+r.bin+" mount --lease 1d "+r.mnt), 0,
		"mounted at .*warning: the lease is 2m0s, not 24h0m0s: that is the cluster's maximum")
}
