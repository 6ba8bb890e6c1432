package wizard

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"dfs/backup/repo"
	"dfs/backup/target"
	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/subdir"
	"dfs/pool/disk"
)

// This file has the rules for the store and the pool disks: what setup proposes, and what it accepts.

const lostAndFound = "lost+found"

// storePoints are where the manual mounts the store's disk.
var storePoints = []string{"/srv/dfs", "/var/lib/dfs"}

func refusal(format string, args ...any) error {
	return errors.New(errors.KindInvalid, format, args...)
}

// hasFiles reports whether a directory has more than an empty lost+found and the given names.
func hasFiles(dir string, except ...string) bool {
	entries, err := os.ReadDir(dir)
	isOther := func(e os.DirEntry) bool {
		return !slices.Contains(except, e.Name()) && (e.Name() != lostAndFound || hasRecoveredFiles(dir))
	}
	return err != nil && !os.IsNotExist(err) || slices.ContainsFunc(entries, isOther)
}

func hasRecoveredFiles(dir string) bool { return !isEmpty(filepath.Join(dir, lostAndFound)) }

// hasOtherFiles is for a pool disk that is new, so all that its file system has is the owner's.
func hasOtherFiles(v *volume.Volume) bool {
	return len(pointsWithFiles(v)) > 0 && onVolume(v, usedPoolDir) == ""
}

func pointsWithFiles(v *volume.Volume) []string {
	return slices.DeleteFunc(v.Points(), func(point string) bool { return !hasFiles(point, subdir.Pool.Name) })
}

// onVolume returns the first directory that find returns for a mount point of v, or "".
func onVolume(v *volume.Volume, find func(point string) string) (dir string) {
	for _, point := range v.Points() {
		dir = cmp.Or(dir, find(point))
	}
	return dir
}

// usedPoolDir returns the pool disk of any cluster that dir is or has, or "".
func usedPoolDir(dir string) string {
	for _, path := range subdir.Pool.Places(dir) {
		if _, err := disk.PeekLabel(path); err == nil {
			return path
		}
	}
	return ""
}

// usedStoreDir is usedPoolDir for a store.
func usedStoreDir(dir string) string {
	for _, path := range subdir.Store.Places(dir) {
		if setup.DataStateOf(path) == setup.DataStore {
			return path
		}
	}
	return ""
}

// usedBackupDir is usedPoolDir for a repository.
func usedBackupDir(dir string) string {
	for _, path := range subdir.Backup.Places(dir) {
		if hasRepository(path) {
			return path
		}
	}
	return ""
}

func hasRepository(dir string) bool { return repo.At(target.Address{Path: subdir.Backup.Follow(dir)}) }

func (w *wizard) volumeOf(path string) *volume.Volume {
	if !filepath.IsAbs(path) { // such as a URL
		return nil
	}
	return volume.Find(w.volumes, path)
}

func (w *wizard) storeDir() string {
	if w.config != nil {
		return w.config.DataDir()
	}
	return cmp.Or(w.Node.Data, systemd.DataDir)
}

// poolDirs returns the pool disks that the node has after the plan.
func (w *wizard) poolDirs() []string { return append(w.ownDisks(), w.newDisks()...) }

func (w *wizard) newDisks() []string {
	return slices.DeleteFunc(slices.Clone(w.Node.Disks), func(dir string) bool { return slices.Contains(w.ownDisks(), dir) })
}

// isSpare reports whether setup may propose a file system without being asked to.
func (w *wizard) isSpare(v *volume.Volume) bool {
	isBuiltIn := v.Kind == volume.HardDisk || v.Kind == volume.SSD
	hasDFS := onVolume(v, usedPoolDir) != "" || onVolume(v, usedStoreDir) != ""
	isForBackups := onVolume(v, usedBackupDir) != "" || w.getsBackups(v) || isNamedForBackups(v)
	return v.SuitsNode() && !v.IsSystem && !isTaken(v) && isBuiltIn && !hasDFS && !isForBackups
}

// isTaken reports whether another program needs the whole file system. SnapRAID's parity grows until its disk is full.
func isTaken(v *volume.Volume) bool {
	return v.IsTaken || hostfile.Exists(filepath.Join(v.Point, "snapraid.parity"))
}

// isShared reports whether other programs may use an empty directory: it is a branch of a union, or the mount that setup
// has picked among several. dfs then takes a subdirectory, because it closes its directories to other users.
func (w *wizard) isShared(dir string) bool {
	v, dir := w.volumeOf(dir), resolved(dir)
	if v == nil {
		return false
	}
	isBranch := slices.ContainsFunc(v.Branches, func(b volume.Branch) bool { return b.Dir == dir })
	return isBranch || len(v.Mounts) > 1 && hostfile.Same(dir, v.Point)
}

// checkReachable refuses a directory that the node could not use even as its owner.
func checkReachable(dir string) error {
	if closed := systemd.ClosedParent(resolved(dir)); closed != "" {
		return refusal("the node's user may not enter %s: mount the disk elsewhere, such as in /srv, or run:\n"+
			"  sudo setfacl -m u:%s:x %[1]s", escape.ShellWord(closed), systemd.User)
	}
	return nil
}

func (w *wizard) getsBackups(v *volume.Volume) bool {
	return slices.ContainsFunc(w.backupTargets(), func(path string) bool {
		return w.volumeOf(path) != nil && w.volumeOf(path).SharesDrive(v)
	})
}

// spares returns the roomiest first.
func (w *wizard) spares() []*volume.Volume {
	spares := slices.DeleteFunc(slices.Clone(w.volumes), func(v *volume.Volume) bool { return !w.isSpare(v) })
	slices.SortStableFunc(spares, func(a, b *volume.Volume) int { return cmp.Compare(b.FreeBytes, a.FreeBytes) })
	return spares
}

// proposeStore leaves the SSDs of a box without hard disks to the pool, if the system has one too.
func (w *wizard) proposeStore() *volume.Volume {
	system := w.volumeOf(systemd.DataDir)
	spares := slices.DeleteFunc(w.spares(), func(v *volume.Volume) bool {
		return slices.ContainsFunc(w.Node.Disks, func(dir string) bool { return w.volumeOf(dir) == v })
	})
	if i := slices.IndexFunc(spares, func(v *volume.Volume) bool { return slices.Contains(storePoints, v.Point) }); i >= 0 {
		return spares[i]
	}
	ssd := slices.IndexFunc(spares, func(v *volume.Volume) bool { return v.Kind == volume.SSD })
	hasHardDisk := slices.ContainsFunc(spares, func(v *volume.Volume) bool { return v.Kind != volume.SSD })
	if ssd >= 0 && (hasHardDisk || system == nil || system.Kind != volume.SSD) {
		return spares[ssd]
	}
	return system
}

// spareDrives returns one file system of each drive that has neither the store nor a pool disk.
func (w *wizard) spareDrives(poolDirs []string) (spares []*volume.Volume) {
	var taken []*volume.Volume
	for _, dir := range append(slices.Clone(poolDirs), w.storeDir()) {
		if v := w.volumeOf(dir); v != nil {
			taken = append(taken, v)
		}
	}
	for _, v := range w.spares() {
		if !slices.ContainsFunc(taken, v.SharesDrive) {
			spares, taken = append(spares, v), append(taken, v)
		}
	}
	return spares
}

// proposeDisks leaves the only hard disk of a lone box to the backups. Once a box has had its choice of disks, it proposes
// only empty ones, because the owner has declined the others.
func (w *wizard) proposeDisks() []*volume.Volume {
	own := w.ownDisks()
	spares := w.spareDrives(own)
	if len(own) > 0 {
		spares = slices.DeleteFunc(spares, func(v *volume.Volume) bool { return len(pointsWithFiles(v)) > 0 })
	}
	if w.isLoneBox() && len(own)+len(spares) < 2 {
		return nil
	}
	return spares
}

// existing makes a path absolute, and refuses one that a disk would cover, or that a unit cannot name.
func existing(path string) (dir string, err error) {
	if dir, err = filepath.Abs(path); err != nil {
		return "", err
	}
	if err := cmp.Or(checkMounted(dir), systemd.CheckDiskPath(dir)); err != nil {
		return "", err
	}
	if info, err := os.Stat(filepath.Dir(dir)); err != nil || !info.IsDir() {
		return "", refusal("there is no directory %s: is its disk mounted?", escape.ShellWord(filepath.Dir(dir)))
	}
	return dir, nil
}

func checkMounted(path string) error {
	return cmp.Or(fstab.CheckMounted(fstab.SystemFile, path), fstab.CheckMounted(fstab.SystemFile, resolved(path)))
}

// resolved follows the symbolic links in the part of a path that exists.
func resolved(path string) string {
	path, _ = filepath.Abs(path) // "" without a working directory
	if target, err := filepath.EvalSymlinks(path); err == nil || filepath.Dir(path) == path {
		return target
	}
	return filepath.Join(resolved(filepath.Dir(path)), filepath.Base(path))
}

// takeStore accepts a disk or a directory for the store.
func (w *wizard) takeStore(path string) error {
	if path == systemd.DataDir {
		w.Node.Data = ""
		return cmp.Or(checkMounted(path), w.checkUnused(usedStoreDir(path)))
	}
	dir, err := existing(path)
	if err != nil {
		return err
	}
	if v := w.volumeOf(dir); v == nil || !v.SuitsNode() && !v.IsSystem {
		return refusal("%s is not on ext4, XFS, btrfs or ZFS", escape.ShellWord(dir))
	}
	if err := w.checkUnused(cmp.Or(usedStoreDir(dir), usedPoolDir(dir))); err != nil {
		return err
	}
	if setup.DataStateOf(dir) == setup.DataOther || hasRecoveredFiles(dir) || w.isShared(dir) {
		dir = subdir.Store.In(dir)
	}
	w.Node.Data = dir
	return cmp.Or(systemd.CheckDataDir(dir), checkReachable(dir))
}

// takeDisks accepts disks or directories for the pool.
func (w *wizard) takeDisks(paths []string) error {
	dirs := []string{}
	for _, path := range paths {
		dir, err := existing(path)
		if err != nil {
			return err
		}
		known := append(w.ownDisks(), dirs...)
		if slices.ContainsFunc(subdir.Pool.Places(dir), func(place string) bool { return slices.Contains(known, place) }) {
			continue
		}
		if err := cmp.Or(w.checkUnused(usedPoolDir(dir)), w.checkPoolVolume(dir, known)); err != nil {
			return err
		}
		if hasFiles(dir) || w.isShared(dir) {
			dir = subdir.Pool.In(dir)
		}
		if err := cmp.Or(w.checkPoolVolume(dir, known), checkReachable(dir)); err != nil { // it may be a link or a mount point
			return err
		}
		if hasFiles(dir) {
			return refusal("%s has other files: make an empty directory on that disk, and name that", escape.ShellWord(dir))
		}
		dirs = append(dirs, dir)
	}
	if w.isLoneBox() && len(dirs) == 1 && len(w.ownDisks()) == 0 {
		return refusal("a pool on one box needs two disks, so that one may die; a single disk can take the backups")
	}
	w.Node.Disks = dirs
	return nil
}

func (w *wizard) checkPoolVolume(dir string, others []string) error {
	v, name := w.volumeOf(dir), escape.ShellWord(dir)
	switch {
	case v != nil && v.IsSystem:
		return refusal("%s is on the system's file system: is its disk mounted?", name)
	case v == nil || !v.SuitsNode():
		return refusal("%s is not on ext4, XFS, btrfs or ZFS", name)
	case v == w.volumeOf(w.storeDir()):
		return refusal("%s has the store, and a pool disk needs a file system of its own", name)
	case w.getsBackups(v):
		return refusal("%s is on the drive of the backups, which would then die with the data", name)
	}
	for _, other := range others {
		if u := w.volumeOf(other); u != nil && !u.IsSystem && u.SharesDrive(v) {
			return refusal("%s and %s are both on the drive %s, and would die together: choose one of them",
				escape.ShellWord(other), name, v.Drives[0])
		}
	}
	return nil
}

// checkUnused refuses the directory of an earlier node, unless that is "".
func (w *wizard) checkUnused(dir string) error {
	switch name := escape.ShellWord(dir); {
	case dir == "":
		return nil
	case w.config != nil:
		return errors.New(errors.KindExist, "%s has been a pool disk; if it is one of this cluster, run: dfs disk add %[1]s", name)
	case w.Token != nil:
		return errors.New(errors.KindExist, "%s has data of dfs; to put a reinstalled box back, run: dfs join --replace -\n"+
			"to join as a new box, name other disks with --data and --disk", name)
	}
	return errors.New(errors.KindExist, "%s has data of dfs. To get its files back, run:\n%s\nand then dfs setup again. "+
		"To start anew on other disks, name them with --data and --disk", escape.ShellWord(dir), w.adoptCommand())
}

// adoptCommand takes the store that it finds, or else the standby to the disk that setup would propose.
func (w *wizard) adoptCommand() string {
	data, disks := usedStoreDir(systemd.DataDir), ""
	for _, v := range w.volumes {
		if dir := onVolume(v, usedPoolDir); dir != "" {
			disks += " --disk " + escape.ShellWord(dir)
		}
		data = cmp.Or(data, onVolume(v, usedStoreDir))
	}
	if v := w.proposeStore(); data == "" && v != nil && !v.IsSystem {
		if data = v.Point; hasFiles(data) || w.isShared(data) {
			data = subdir.Store.In(data)
		}
	}
	return fmt.Sprintf("  dfs node adopt --data %s%s", escape.ShellWord(cmp.Or(data, systemd.DataDir)), disks)
}

// checkNoEarlierNode keeps a reinstalled box from starting anew beside its old data.
func (w *wizard) checkNoEarlierNode() error {
	if w.config != nil || w.Node.Data != "" || w.Node.Disks != nil {
		return nil
	}
	used := usedStoreDir(systemd.DataDir)
	for _, v := range w.volumes {
		used = cmp.Or(used, onVolume(v, usedStoreDir), onVolume(v, usedPoolDir))
	}
	return w.checkUnused(used)
}
