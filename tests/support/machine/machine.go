// Package machine finds out what this machine lets tests do, and leaves out a test whose needs are not met.
package machine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// LeftOutTag precedes the reason in the output of a test or package that was left out. tests/tools/testrun lists
// these reasons at the end of a run, and counts them as failures with CI=true.
const LeftOutTag = "left out: "

// A Feature is something that a test needs. It returns nil if the machine has it, and otherwise an error that reads
// "needs …".
type Feature func() error

// The features of the kernel. Tests use all of them as root. Root in a container may have a device or a namespace, and
// yet lack the right to use it, so most of these are tried out.
var (
	Root              Feature = isRoot
	Mounts                    = all(Root, trial("the right to mount", 0, "mount -t tmpfs none ."))
	FUSE                      = all(Mounts, device("FUSE", fuseDevice), mountsFUSE)
	UserMounts                = all(FUSE, Program("fusermount3"), trial("mounts by users", 0, mountAsUser))
	LoopDevices               = all(Mounts, Program("losetup"), Program("mkfs.ext4"), trial("loop devices", 0, mountImage))
	SyncReachesMounts         = all(FUSE, LoopDevices, Linux(6, 18))
	XFS                       = all(LoopDevices, Program("mkfs.xfs"), fileSystem("xfs"))
	Btrfs                     = all(LoopDevices, Program("mkfs.btrfs"), fileSystem("btrfs"))
	Encryption                = all(LoopDevices, ext4Encryption)
	Namespaces                = all(Mounts, Program("ip"), trial("network namespaces", syscall.CLONE_NEWNET, "ip link set lo up"))
	TUN                       = all(Namespaces, trial("TUN devices", syscall.CLONE_NEWNET, "ip tuntap add mode tun"))
	Containers                = all(Namespaces, fileSystem("overlay"), trial("PID namespaces", syscall.CLONE_NEWPID, mountProc))
)

// Need leaves the test out unless the machine has all these features.
func Need(t testing.TB, features ...Feature) {
	t.Helper()
	if err := all(features...)(); err != nil {
		LeaveOut(t, err.Error())
	}
}

// LeaveOut skips a test that this machine cannot run. The reason reads "needs …".
func LeaveOut(t testing.TB, reason string) {
	t.Helper()
	t.Skip(LeftOutTag + reason)
}

// Program is the feature of having a program on the PATH.
func Program(name string) Feature {
	return func() error {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Errorf("needs the program %s", name)
		}
		return nil
	}
}

// Linux is the feature of running at least that version of the kernel.
func Linux(major, minor int) Feature {
	return func() error {
		release, _ := os.ReadFile("/proc/sys/kernel/osrelease") // an unknown version counts as old
		version := make([]int, 2)
		_, err := fmt.Sscanf(string(release), "%d.%d", &version[0], &version[1])
		if err != nil || slices.Compare(version, []int{major, minor}) < 0 {
			return fmt.Errorf("needs Linux %d.%d", major, minor)
		}
		return nil
	}
}

// all returns a feature that reports the first missing one of its parts. It checks them only once.
func all(parts ...Feature) Feature {
	return sync.OnceValue(func() error {
		for _, check := range parts {
			if err := check(); err != nil {
				return err
			}
		}
		return nil
	})
}

func isRoot() error {
	if os.Geteuid() != 0 {
		return errors.New("needs root")
	}
	return nil
}

func ext4Encryption() error {
	if _, err := os.Stat("/sys/fs/ext4/features/encryption"); err != nil {
		return errors.New("needs a kernel whose ext4 can encrypt")
	}
	return nil
}

func device(what, path string) Feature {
	return func() error {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return fmt.Errorf("needs %s (%w)", what, err)
		}
		return file.Close()
	}
}

// fileSystem accepts a driver that is loaded, or that the first mount will load.
func fileSystem(name string) Feature {
	return func() error {
		loaded, _ := os.ReadFile("/proc/filesystems")
		if strings.Contains(string(loaded), "\t"+name+"\n") {
			return nil
		}
		if exec.Command("modprobe", "--dry-run", name).Run() != nil {
			return fmt.Errorf("needs a kernel with %s", name)
		}
		return nil
	}
}
