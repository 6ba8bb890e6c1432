package systemd

import (
	"context"
	"crypto/sha256"
	stderrors "errors"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile"
)

// AdoptRepository is AdoptDisk for a backup repository on the file system at mountPoint.
func AdoptRepository(ctx context.Context, dir, mountPoint string) (undo func() error, err error) {
	opened := opening(dir, mountPoint)
	var before unix.Stat_t
	if err := stderrors.Join(CheckDiskPath(opened), unix.Stat(dir, &before)); err != nil {
		return nil, err
	}
	// exFAT has no owners, and NFS may refuse root. The node's own trial decides whether it can write.
	given := GiveDataDir(ctx, dir) == nil
	return addDropIn(ctx, repositoryDropIn(dir), dropInText("a backup repository", opened), func() error {
		if err := giveBack(dir, &before); given {
			return err
		}
		return nil
	})
}

// HasAdoptedRepository reports whether AdoptRepository has run for dir on this system.
func HasAdoptedRepository(dir string) bool { return hostfile.Exists(repositoryDropIn(dir)) }

func repositoryDropIn(dir string) string {
	return fmt.Sprintf("%s/backup-%.8x.conf", filepath.Dir(dataDropIn), sha256.Sum256([]byte(dir)))
}
