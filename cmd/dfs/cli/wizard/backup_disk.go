package wizard

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"dfs/backup/target"
	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/host/systemd"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/base/hostfile/subdir"
)

// This file has the rules for a disk of backups: what setup proposes, and what it accepts.

// hostTypes reach the disks of a virtual machine's host.
var hostTypes = []string{"virtiofs", "9p"}

// proposeBackup returns a disk that is meant for backups, or the only spare one of a box without a pool, or nil.
func (w *wizard) proposeBackup() *volume.Volume {
	var withBackups, named, spare []*volume.Volume
	for _, v := range w.volumes {
		switch {
		case onVolume(v, usedBackupDir) != "" && w.config == nil: // those of an earlier cluster
		case hasRepository(filepath.Join(v.Point, subdir.VisibleBackup)):
			withBackups = append(withBackups, v)
		case isNamedForBackups(v) && !isTaken(v):
			named = append(named, v)
		}
	}
	if spares := w.spareDrives(nil); len(spares) == 1 && len(w.poolDirs()) == 0 {
		spare = spares
	}
	for _, v := range slices.Concat(withBackups, named, spare) {
		if _, err := w.backupDir(v.Point); err == nil {
			return v
		}
	}
	return nil
}

func isNamedForBackups(v *volume.Volume) bool {
	return strings.Contains(strings.ToLower(v.Point+" "+v.Label), "backup")
}

// checkWritable refuses a repository that the node could not write, although setup gives it the directory.
func (w *wizard) checkWritable(dir string) error {
	if err := checkReachable(dir); err != nil {
		return err
	}
	if v := w.volumeOf(dir); v != nil && v.HasOneOwner() && !systemd.MayWrite(v.MountOf(resolved(dir)).Point) {
		return refusal("the node's user may not write to %s: mount it with -o uid=%s", escape.ShellWord(v.Point), systemd.User)
	}
	return nil
}

// backupDir returns the repository's directory for the disk or the directory that the owner has named.
func (w *wizard) backupDir(path string) (string, error) {
	if !filepath.IsAbs(path) {
		return "", refusal("%q is no place for backups: give an absolute path, sftp://USER@HOST/PATH, s3://BUCKET/PREFIX or none", path)
	}
	dir, err := existing(path)
	if err != nil {
		return "", err
	}
	v, name := w.volumeOf(dir), escape.ShellWord(dir)
	if v != nil && v.IsSystem {
		return "", refusal("%s is on the system's file system: is its disk mounted?", name)
	}
	if m, _ := mountinfo.At(fstab.MountPointOf(dir)); v == nil && !target.IsShare(m) && !slices.Contains(hostTypes, m.Type) {
		return "", refusal("%s is neither on a disk of the list nor on a network share", name)
	}
	for _, own := range append(w.poolDirs(), w.storeDir()) {
		if u := w.volumeOf(own); v != nil && u != nil && v.SharesDrive(u) {
			return "", refusal("%s is on the same drive as %s, and would die with it", name, escape.ShellWord(own))
		}
	}
	if isInside(dir, cmp.Or(w.mountDir(), defaultMount)) {
		return "", refusal("%s is inside dfs, and would be lost with it", name)
	}
	dir = w.repositoryIn(dir)
	return dir, w.checkWritable(dir)
}

// repositoryIn hides a new repository only beside other files, because the owner must find it after a disaster.
func (w *wizard) repositoryIn(dir string) string {
	switch used := usedBackupDir(dir); {
	case used != "":
		return used
	case slices.Contains(subdir.Backup.Names(), filepath.Base(dir)):
		return dir
	case hasFiles(dir, subdir.VisibleBackup) || w.isShared(dir):
		return subdir.Backup.In(dir)
	case hasFiles(dir) || fstab.MountPointOf(dir) == dir:
		return filepath.Join(dir, subdir.VisibleBackup)
	}
	return dir
}
