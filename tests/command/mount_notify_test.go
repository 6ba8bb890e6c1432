package command

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestNotifyForUsers lets a user watch a read-only view of a mount of fstab, and a mount of its own.
func TestNotifyForUsers(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.UserMounts, machine.Program("inotifywait"))
	const uid = 65534
	r := newMountRoom(t, "--insecure-listen")
	r.must(fmt.Sprintf("cd %s && mkdir home own shared photos && chown %d home own", r.dir, uid))
	r.must("cd " + r.dir + " && mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse && " + r.bin + " install-helpers")
	photos := path.Join("/home/shared", "Photos")
	folder := r.mnt + photos
	r.must(r.mount + " && mkdir -p -m 777 " + folder)
	defer r.must("umount " + r.mnt)
	expectEvent := func(dir, event string) {
		script := fmt.Sprintf("inotifywait -t 60 -e %s %s 2>&1 | { read line; read line; echo text >%s/%[1]s; cat; }",
			event, dir, folder)
		want(t, "an event in "+dir, r.as(uid, "", script), 0, strings.ToUpper(event)+`\S* `+event)
	}

	lines := r.cluster.Addresses() + ":/home/shared $PWD/shared dfs _netdev,nofail,notify 0 0\n" +
		"$PWD/shared/Photos $PWD/photos none _netdev,nofail,bind,ro 0 0"
	r.must(fmt.Sprintf(`cd %s && echo "%s" >fstab && mount -T fstab $PWD/shared && mount -T fstab $PWD/photos`, r.dir, lines))
	expectEvent(r.dir+"/photos", "close_write")
	want(t, "a write to the view", r.root("touch "+r.dir+"/photos/f"), 1, "Read-only")
	r.must("umount " + r.dir + "/photos " + r.dir + "/shared")

	want(t, "a user's mount", r.as(uid, "", "dfs mount -o notify "+r.cluster.Addresses()+" "+r.dir+"/own"), 0, "mounted at")
	expectEvent(r.dir+"/own"+photos, "create")
	want(t, "a user's unmount", r.as(uid, "", "dfs umount "+r.dir+"/own"), 0, "")
}
