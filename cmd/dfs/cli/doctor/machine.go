package doctor

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/fileserver/mounting"
)

// machine checks what a mount needs of the operating system.
type machine struct {
	root   string // of the system's files
	isRoot bool   // the caller is
	isNode bool
}

func (m machine) path(name string) string { return filepath.Join(m.root, name) }

// cannotMount is the level of a finding that prevents mounts. A node works without them.
func (m machine) cannotMount() Level {
	if m.isNode {
		return Warning
	}
	return Problem
}

func (m machine) checkKernel(c check) {
	text, err := os.ReadFile(m.path("proc/sys/kernel/osrelease"))
	if err != nil {
		c.add(m.cannotMount(), "mounts need /proc: "+err.Error(), "mount -t proc proc /proc")
		return
	}
	release, version := strings.TrimSpace(string(text)), make([]int, 2)
	const upgrade = "upgrade to Linux 6.9 or later"
	switch _, err := fmt.Sscanf(release, "%d.%d", &version[0], &version[1]); {
	case err != nil:
		c.add(Skipped, fmt.Sprintf("the kernel's version %q has an unknown form", release), "")
	case slices.Compare(version, []int{5, 14}) < 0:
		c.add(m.cannotMount(), "Linux "+release+" is older than 5.14: locks, ACLs and caches of mounts may be wrong", upgrade)
	case slices.Compare(version, []int{6, 9}) < 0:
		c.add(Warning, "Linux "+release+" may lack FUSE features for caching names and for shared mappings",
			upgrade+"; a mount logs what is missing when it starts")
	default:
		c.ok("Linux %s", release)
	}
}

func (m machine) checkFUSE(c check) {
	device, err := os.OpenFile(m.path("dev/fuse"), os.O_RDWR, 0)
	switch {
	case os.IsPermission(err):
		c.add(m.cannotMount(), "mounts cannot start: "+err.Error(), "chmod 666 /dev/fuse; in a container, pass --device /dev/fuse")
		return
	case err != nil:
		c.add(m.cannotMount(), "mounts cannot start: "+err.Error(), "modprobe fuse; in a container, pass --device /dev/fuse")
		return
	}
	_ = device.Close() // nothing was written
	switch {
	case !m.isRoot:
		m.checkFusermount(c)
	case m.lacksSysAdmin():
		c.add(m.cannotMount(), "mounts cannot start: root lacks CAP_SYS_ADMIN", "in a container, pass --cap-add SYS_ADMIN")
	default:
		c.ok("/dev/fuse opens, and root may mount")
	}
}

func (m machine) lacksSysAdmin() bool {
	status, _ := os.ReadFile(m.path("proc/self/status")) // checkKernel reports a missing /proc
	_, rest, _ := strings.Cut(string(status), "CapEff:")
	var capabilities uint64
	_, err := fmt.Sscanf(rest, "%x", &capabilities)
	return err == nil && capabilities&(1<<unix.CAP_SYS_ADMIN) == 0
}

func (m machine) checkFusermount(c check) {
	path, err := exec.LookPath("fusermount3")
	if err != nil {
		path, err = exec.LookPath("fusermount")
	}
	if err != nil {
		c.add(m.cannotMount(), "only root can mount: fusermount3 is missing", "install the package fuse3")
		return
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&os.ModeSetuid == 0 {
		c.add(Warning, path+" is not set-user-ID, so probably only root can mount", "reinstall the package fuse3")
		return
	}
	c.ok("/dev/fuse opens, and users mount through %s", path)
}

func (m machine) checkHelpers(c check) {
	var missing []string
	for _, name := range slices.Concat(mounting.MountHelpers, mounting.UmountHelpers) {
		if info, err := os.Stat(m.path(filepath.Join(mounting.HelperDir, name))); err != nil || info.Mode()&0o111 == 0 {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		c.ok("the helpers of mount(8) and umount(8) are in %s", mounting.HelperDir)
		return
	}
	which := strings.Join(missing, ", ")
	if len(missing) == len(mounting.MountHelpers)+len(mounting.UmountHelpers) {
		which = "the helpers"
	}
	c.add(Warning, fmt.Sprintf("%s lacks %s: fstab entries may fail, and a shutdown may not wait for unwritten data",
		mounting.HelperDir, which), "run dfs install-helpers as root")
}

const syncClock = "run a time service (timedatectl set-ntp true, or chrony)"

func checkTimeSync(c check) {
	var clock unix.Timex // without modes, adjtimex only reads
	switch _, err := unix.Adjtimex(&clock); {
	case err != nil:
		c.add(Skipped, "the kernel does not say whether the clock is synchronized: "+err.Error(), "")
	case clock.Status&unix.STA_UNSYNC != 0:
		c.add(Warning, "this machine's clock is not synchronized; file times and certificates depend on it", syncClock)
	default:
		c.ok("this machine's clock is synchronized")
	}
}
