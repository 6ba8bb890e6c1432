package machine

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

const fuseDevice = "/dev/fuse"

// The scripts for trial.
const (
	mountProc  = "mount -t proc none ."
	mountImage = "truncate -s 1M image; mkfs.ext4 -q -O ^has_journal image; mount -o loop,ro image ."
	// Like the tests, mountAsUser brings a device that everybody may open. fusermount3 sends the connection to descriptor 3.
	mountAsUser = `mknod -m 666 fuse c 10 229; mount --bind fuse /dev/fuse; mount -t tmpfs -o uid=65534 none /tmp
		_FUSE_COMMFD=3 setpriv --reuid 65534 --regid 65534 --clear-groups fusermount3 /tmp`
)

// trial is the feature that a shell script succeeds. The script has an empty directory, a socket as descriptor 3, and a
// mount namespace that takes its mounts away. cloneFlags gives it further namespaces.
func trial(what string, cloneFlags uintptr, script string) Feature {
	return func() error {
		return tryInDir(what, func(dir string) error {
			pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
			if err != nil {
				return err
			}
			socket, peer := os.NewFile(uintptr(pair[0]), "socket"), os.NewFile(uintptr(pair[1]), "peer")
			defer socket.Close()
			defer peer.Close()

			cmd := exec.Command("sh", "-ec", script)
			cmd.Dir = dir
			cmd.ExtraFiles = []*os.File{socket}
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: cloneFlags, Unshareflags: syscall.CLONE_NEWNS}
			out, err := cmd.CombinedOutput()
			if err == nil || len(out) == 0 {
				return err
			}
			// The report groups tests by their reason, so that must not have the directory's random name.
			firstLine, _, _ := strings.Cut(strings.ReplaceAll(string(out), dir, "."), "\n")
			return fmt.Errorf("%w: %s", err, firstLine)
		})
	}
}

// mountsFUSE is no trial, because mount(8) may look at its new mount, and would wait for a server.
func mountsFUSE() error {
	return tryInDir("the right to mount FUSE", func(dir string) error {
		conn, err := syscall.Open(fuseDevice, syscall.O_RDWR|syscall.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		err = syscall.Mount("none", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", conn))
		if err == nil {
			err = syscall.Unmount(dir, syscall.MNT_DETACH)
		}
		return cmp.Or(err, syscall.Close(conn))
	})
}

// tryInDir calls try with a temporary directory, and returns the error for a Feature.
func tryInDir(what string, try func(dir string) error) error {
	dir, err := os.MkdirTemp("", "dfs-trial-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }()
		err = try(dir)
	}
	if err != nil {
		return fmt.Errorf("needs %s (%w)", what, err)
	}
	return nil
}
