package command

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/mountinfo"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestDefaultMountSyncs kills the mount after each call that must flush. Its loop device must not stay behind.
func TestDefaultMountSyncs(t *testing.T) {
	machine.Need(t, machine.SyncReachesMounts)
	c := harness.Start(t, harness.Options{Nodes: 1})
	content := strings.Repeat("x", 1<<20)
	for name, flush := range map[string]func(dir string){
		"syncfs": func(dir string) {
			root, err := os.Open(dir)
			must(t, err)
			defer root.Close()
			must(t, unix.Syncfs(int(root.Fd())))
		},
		"umount": func(dir string) { must(t, unix.Unmount(dir, 0)) },
	} {
		m := c.Mount("--lease", "3s")
		var root unix.Stat_t
		must(t, unix.Stat(m.Dir, &root))
		generation := fmt.Sprintf("/sys/dev/block/%d:%d/diskseq", unix.Major(root.Dev), unix.Minor(root.Dev))
		attached := expect.ReadFile(t, generation)
		expect.WriteFile(t, m.Path(name), content)
		flush(m.Dir)
		m.Kill()
		if got, err := c.Try("read", "/"+name); got != content || err != nil {
			t.Errorf("after %s, %d bytes are left (error: %v)", name, len(got), err)
		}
		harness.Eventually(t, time.Minute, "the loop device to be detached", func() bool {
			return expect.ReadFile(t, generation) != attached
		})
	}
}

func TestMountTypes(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	c := harness.Start(t, harness.Options{Nodes: 1})
	for options, kind := range map[string]string{
		"defaults": mountinfo.TypeBlock, "ro,blkdev": mountinfo.TypeBlock,
		"blkdev=false": mountinfo.TypePlain, "ro": mountinfo.TypePlain, "via": mountinfo.TypePlain,
	} {
		if entry, _ := mountinfo.At(c.Mount("-o", options).Dir); entry.Type != kind {
			t.Errorf("with %s, the type is %s", options, entry.Type)
		}
	}
}

func TestMountWithoutLoopDevice(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	r := newMountRoom(t)
	r.must("mount --bind /dev/null /dev/loop-control")
	want(t, "with blkdev", r.root(r.mount+"-o blkdev"), 1, "needs a loop device")
	r.must(r.mount + "--log " + r.dir + "/log")
	want(t, "the type", r.root("findmnt -no FSTYPE "+r.mnt), 0, `^fuse.dfs\n$`)
	want(t, "the log", r.root("cat "+r.dir+"/log"), 0, `sync\(2\) and umount\(2\) do not wait.*loop device`)
	r.must("echo text >" + r.mnt + "/f && " + r.bin + " umount " + r.mnt)
}

// TestSourceWithDirectory: mount -a recognises a mount by its source, which must not become the loop device.
func TestSourceWithDirectory(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	r := newMountRoom(t)
	r.must(r.bin + " install-helpers && " + r.mount + "&& mkdir -p " + r.mnt + "/a/b && umount " + r.mnt)
	source, fstab := r.cluster.Addresses()+":/a/b", r.dir+"/fstab"
	for _, slash := range []string{"", "/"} {
		must(t, os.WriteFile(fstab, fmt.Appendf(nil, "%s%s %s dfs _netdev 0 0\n", source, slash, r.mnt), 0o644))
		want(t, "mount -a twice", r.root("mount -a -T "+fstab+" && mount -a -T "+fstab), 0, "^$")
		want(t, "the table", r.root("findmnt -rno SOURCE,FSTYPE "+r.mnt), 0, "^"+source+" fuseblk.dfs\n$")
		want(t, "a remount", r.root("mount -o remount,ro "+r.mnt), 0, "^$")
		want(t, "umount", r.root("umount -v "+r.mnt), 0, "is flushed")
	}
}

// TestImageOnMount has the mount below a loop device, whose file is open for writing during the mount's own sync.
func TestImageOnMount(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	r := newMountRoom(t)
	attach := "mount -o loop " + r.mnt + "/image " + r.dir + "/inner"
	t.Cleanup(func() { r.root("umount -l " + r.dir + "/inner") })
	r.must(r.mount + "&& mkdir " + r.dir + "/inner && mkfs.ext4 -q " + r.mnt + "/image 16M && " + attach)
	r.must(fmt.Sprintf("cd %s && for i in $(seq 20); do echo $i >inner/f; sync -f inner & sync -f mnt || exit; done; wait", r.dir))
	r.must("umount " + r.dir + "/inner && " + r.bin + " umount " + r.mnt)
	harness.Eventually(t, time.Minute, "a new mount", func() bool { return r.root(r.mount).code == 0 })
	want(t, "the image's file", r.root(attach+" && cat "+r.dir+"/inner/f"), 0, `^20\n$`)
}
