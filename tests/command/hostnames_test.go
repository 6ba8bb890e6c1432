package command

import (
	"fmt"
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// newRoomWithHosts is a room whose resolver knows only boxa, the loopback address. The room has dfs and mount.dfs in
// its directory, an empty mount point mnt, and its own /var/log and /var/lib.
func newRoomWithHosts(t *testing.T) *room {
	t.Helper()
	r := newRoom(t)
	want(t, "preparing the room", r.inDir(`echo 127.0.0.1 boxa >hosts; echo hosts: files >nsswitch.conf
		for f in hosts nsswitch.conf; do mount --bind $f /etc/$f; done
		for d in /var/log /var/lib; do mount -t tmpfs none $d; done
		mkdir mnt; ln -s `+r.bin+` dfs; ln -s dfs mount.dfs`), 0, "^$")
	return r
}

// inDir runs a script in the room's directory, which is also first in PATH. The first failure ends the script.
func (r *room) inDir(script string) result {
	r.t.Helper()
	return r.root(fmt.Sprintf("set -e; unset DFS_CLUSTER; cd %s; PATH=$PWD:$PATH; %s", r.dir, script))
}

func TestUnknownHostIsNamed(t *testing.T) {
	r := newRoomWithHosts(t)
	for _, command := range []string{
		"timeout 20 dfs ls", // less than the default of --wait
		"dfs ls --wait 1s", "dfs status", "dfs node ls --wait 1s", "dfs fsck", "dfs scrub", "dfs compare",
		"dfs mount --wait 1s mnt", "dfs mount -o via --wait 1s mnt",
	} {
		want(t, command, r.inDir(command+" -c boxz:7470,boxy:7470"), 3, "unknown host .*boxy.*: check the spelling.*/etc/hosts")
	}
}

// The node listens on the default port, which is free because these tests have a network namespace of their own.
func TestEveryCommandTakesValuesAsTyped(t *testing.T) {
	machine.Need(t, machine.FUSE)
	r := newRoomWithHosts(t)
	want(t, "a link-local address", r.inDir("ip addr replace fe80::1/64 dev lo nodad"), 0, "^$")
	log := r.dir + "/node.log"
	node := harness.StartProcess(t, log, "nsenter", fmt.Sprintf("--mount=/proc/%d/ns/mnt", r.pid), r.bin, "server", "--id", "a",
		"--data", r.dir+"/data", "--listen", "::", "--insecure-listen", "--advertise", "dfs://BOXA", "--bootstrap", "a=boxa,",
		"--capacity", "1.5G", "--checkpoint", "0.25G", "--keep-log", "1.5M", "--allow-ids", "0 1000-2000")
	t.Cleanup(func() {
		r.inDir("umount -l mnt") // still mounted only after a failure
		node.Kill()
		if text, err := os.ReadFile(log); tier.Unsuccessful(t) {
			t.Logf("the node's log: %s %v", text, err)
		}
	})
	want(t, "the first write", r.inDir("echo text | dfs write boxa dfs:/f"), 0, "^$")
	if t.Failed() {
		t.FailNow()
	}
	const andRead = " >/dev/null; cat mnt/f; dfs umount --wait 1min mnt"
	commands := map[string]string{
		`dfs read $C /f`: "^text\n$", `dfs status $C`: "a +(?i:boxa):7470 ", `dfs node ls --wait 30 $C`: "a +(?i:boxa):7470 ",
		`dfs mount $C --cache 1.5M --wait 1min --lease 10 --stuck-after 1d mnt` + andRead: "^text\n",
	}
	check := func(setup string) {
		t.Helper()
		for command, says := range commands {
			want(t, setup+"; "+command, r.inDir(setup+"; "+command), 0, says)
		}
	}
	check(`export DFS_CLUSTER='dfs://BOXA 127.0.0.1,'`)
	check(`set -f; C='[fe80::1%lo]'`)
	commands["dfs fsck $C"], commands["dfs scrub $C"], commands["dfs compare $C"] = " 0 problems", "", "identical"
	check(`C='-c boxa'`)
	for _, mount := range []string{
		"mount.dfs dfs://BOXA, mnt -o cache=1.5M,lease=10,wait=1min,quorum-wait=1d,stuck-after=1h30min",
		"mount.dfs none mnt -o via=BOXA,via=fe80::1%lo", "dfs mount --via 'boxa 127.0.0.1' mnt",
	} {
		want(t, mount, r.inDir(mount+andRead), 0, "^text\n")
	}
	want(t, "an id of the range", r.inDir("umask 0; dfs mkdir boxa --mode 777 /tmp; "+
		"setpriv --reuid 1500 --regid 2000 --clear-groups dfs open boxa --flags w,creat /tmp/f"), 0, "owner   1500:2000\n")
}
