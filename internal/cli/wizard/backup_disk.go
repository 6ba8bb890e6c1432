package wizard

import (
	"cmp"
	"path/filepath"
	"slices"

	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/cli/wizard/volume"
	"dfs/internal/ops/backup/target"
)

// This file has the rules for a disk of backups: what setup proposes, and what it accepts.

// hostTypes reach the disks of a virtual machine's host.
var hostTypes = []string{"virtiofs", "9p"}

// proposeBackup returns a disk that is meant for backups, or the only spare one of a box without a pool, or nil.
func (w *wizard) proposeBackup() *volume.Volume {
	hasBackups := func(v *volume.Volume) bool { return hasRepository(filepath.Join(v.Point, backupSubdir)) }
	if i := slices.IndexFunc(w.volumes, hasBackups); i >= 0 && w.config != nil {
		return w.volumes[i]
	}
	if spares := w.spareDrives(nil); len(spares) == 1 && len(w.poolDirs()) == 0 {
		return spares[0]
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
	if !hasRepository(dir) && filepath.Base(dir) != backupSubdir && (hasFiles(dir) || fstab.MountPointOf(dir) == dir) {
		dir = filepath.Join(dir, backupSubdir)
	}
	return dir, nil
}
