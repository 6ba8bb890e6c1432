package systemd

import (
	"context"
	"crypto/sha256"
	stderrors "errors"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// repositoryOpening returns the path to let through the sandbox. That is the whole disk unless the system uses it:
// opening a directory of a disk makes a mount inside that disk, which then stays in use after the host unmounts it.
func repositoryOpening(dir, mountPoint string) string {
	system := []string{"/", "/boot", "/etc", "/home", "/opt", "/root", "/run", "/tmp", "/usr", "/var", "/var/lib", "/var/tmp"}
	if slices.Contains(system, mountPoint) {
		return dir
	}
	return mountPoint
}

// AdoptRepository is AdoptDisk for a backup repository on the file system at mountPoint.
func AdoptRepository(ctx context.Context, dir, mountPoint string) (undo func() error, err error) {
	opening := repositoryOpening(dir, mountPoint)
	var before unix.Stat_t
	if err := stderrors.Join(CheckDiskPath(opening), unix.Stat(dir, &before)); err != nil {
		return nil, err
	}
	// exFAT has no owners, and NFS may refuse root. The node's own trial decides whether it can write.
	given := GiveDataDir(ctx, dir) == nil
	file := fmt.Sprintf("%s/backup-%.8x.conf", filepath.Dir(dataDropIn), sha256.Sum256([]byte(dir)))
	return addDropIn(ctx, file, dropInText("a backup repository", opening), func() error {
		if err := giveBack(dir, &before); given {
			return err
		}
		return nil
	})
}
