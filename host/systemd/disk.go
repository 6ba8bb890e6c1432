package systemd

import (
	"context"
	"crypto/sha256"
	stderrors "errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
)

// diskDropIn returns the file that lets a pool disk through the unit's sandbox.
func diskDropIn(dir string) string {
	return fmt.Sprintf("%s/disk-%.8x.conf", filepath.Dir(dataDropIn), sha256.Sum256([]byte(dir)))
}

func diskDropInText(dir string) string { return dropInText("a pool disk", dir) }

// dropInText orders the node after the disk's mount without requiring it, so the node starts without the disk.
func dropInText(purpose, dir string) string {
	// Unlike BindPaths, ReadWritePaths does not pin a disk that the host unmounts. But it cannot show a hidden directory.
	setting := "ReadWritePaths"
	if isHidden(dir) {
		setting = "BindPaths"
	}
	var mounts []string
	for above := dir; above != "/"; above = filepath.Dir(above) {
		mounts = append(mounts, unit.UnitNamePathEscape(above)+".mount")
	}
	return fmt.Sprintf("# Written by dfs: %s.\n[Unit]\nAfter=%s\n\n[Service]\n%s=\"-%s\"\n",
		purpose, strings.Join(mounts, " "), setting, strings.ReplaceAll(dir, "%", "%%"))
}

// isHidden reports whether the sandbox replaces a directory above path by an empty one.
func isHidden(path string) bool {
	return slices.ContainsFunc([]string{"/home", "/root", "/run/user", "/tmp", "/var/tmp"},
		func(hidden string) bool { return strings.HasPrefix(path+"/", hidden+"/") })
}

// opening returns the path to let through the sandbox for dir. That is the whole disk if possible: opening a directory
// of a disk makes a mount inside that disk, which then stays in use after the host unmounts it.
func opening(dir, mountPoint string) string {
	usedBySystem := slices.Contains([]string{"/", "/boot", "/etc", "/opt", "/run", "/usr", "/var", "/var/lib"}, mountPoint)
	if usedBySystem || isHidden(dir) || isHidden(mountPoint) {
		return dir
	}
	return mountPoint
}

// CheckDiskPath reports whether a unit file can name dir.
func CheckDiskPath(dir string) error {
	if !fitsUnitFile(dir) {
		return errors.New(errors.KindInvalid, "systemd cannot use the disk %q: give an absolute path without "+
			"quotes, colons or backslashes, such as /srv/disk1", dir)
	}
	return nil
}

// HasDisk reports whether AdoptDisk or ExpectDisk has been called for dir.
func HasDisk(dir string) bool { return hostfile.Exists(diskDropIn(dir)) }

// OwnsDisk is HasDisk for a directory that still belongs to the node's user. Another disk at that path does not.
func OwnsDisk(dir string) bool {
	var disk, keys unix.Stat_t
	return HasDisk(dir) && unix.Stat(dir, &disk) == nil && unix.Stat(CredentialsDir, &keys) == nil && disk.Uid == keys.Uid
}

// AdoptDisk gives dir and all that is in it to the node's user, and lets dir through the sandbox from the next start.
// mountPoint is that of dir's file system.
func AdoptDisk(ctx context.Context, dir, mountPoint string) (undo func() error, err error) {
	opened := opening(dir, mountPoint)
	if err := CheckDiskPath(opened); err != nil {
		return nil, err
	}
	var before unix.Stat_t
	if err := unix.Stat(dir, &before); err != nil {
		return nil, errors.New(errors.KindOf(err), "the disk %s: %w", dir, err)
	}
	if err := GiveDataDir(ctx, dir); err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot give %s to the user %s: %w", dir, User, err)
	}
	return addDropIn(ctx, diskDropIn(dir), diskDropInText(opened), func() error { return giveBack(dir, &before) })
}

// ExpectDisk lets a disk that is not mounted through the sandbox. Its empty mount point stays closed to the node.
func ExpectDisk(ctx context.Context, dir string) error {
	if HasDisk(dir) {
		return nil
	}
	_, err := addDropIn(ctx, diskDropIn(dir), diskDropInText(dir), func() error { return nil })
	return err
}

func giveBack(dir string, before *unix.Stat_t) error {
	return stderrors.Join(giveTree(dir, int(before.Uid), int(before.Gid)), unix.Chmod(dir, before.Mode&0o7777))
}

// addDropIn writes a drop-in. Its undo, and a failure, also call restoreOwner.
func addDropIn(ctx context.Context, file, text string, restoreOwner func() error) (undo func() error, err error) {
	_, err = os.Stat(file)
	known := err == nil
	undo = func() error {
		err := restoreOwner()
		if known {
			return err
		}
		return stderrors.Join(err, os.RemoveAll(file), run(context.WithoutCancel(ctx), "systemctl", "daemon-reload"))
	}
	if err = os.MkdirAll(filepath.Dir(file), 0o755); err == nil {
		text = thisMachine(ctx, slog.New(slog.DiscardHandler)).fit(text)
		err = durable.Replace(file, []byte(text), 0o644)
	}
	if err == nil {
		err = run(ctx, "systemctl", "daemon-reload")
	}
	if err != nil {
		return nil, stderrors.Join(err, undo())
	}
	return undo, nil
}

// ExposeDisk makes an adopted disk writable for the running node. That takes a restart, unless the disk was mounted
// after the node's start. systemctl bind would need none, but its mount would keep the disk busy after an unmount.
func ExposeDisk(ctx context.Context, dir string) error {
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property", "MainPID", Unit).Output()
	pid := strings.TrimSpace(string(out))
	if err != nil || pid == "0" {
		return errors.New(errors.KindUnavailable, "the node does not run: start it with systemctl start %s", Unit)
	}
	inside := filepath.Join("/proc", pid, "root", dir)
	var ours, its unix.Stat_t
	if unix.Stat(dir, &ours) == nil && unix.Stat(inside, &its) == nil && ours.Dev == its.Dev && ours.Ino == its.Ino &&
		unix.Access(inside, unix.W_OK) == nil {
		return nil
	}
	return run(ctx, "systemctl", "restart", Unit)
}
