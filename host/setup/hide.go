package setup

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"dfs/host/systemd"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/client/config"
)

// HideDirs applies subdir.Kind.Hide to the service's store, pool disks and repositories. It must run outside the node's
// unit, before each start, because the unit names the store by its link. A failure is only logged.
func HideDirs(log *slog.Logger) {
	c, err := config.Load(config.SystemDir)
	if err != nil || !c.IsNode() { // the node reports that
		return
	}
	var group sync.WaitGroup
	hideAll := func(kind subdir.Kind, dirs []string) {
		for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
			group.Go(func() {
				if err := systemd.WithinProbeWait(func() error { return hideUsed(kind, dir) }); err != nil {
					log.Warn("cannot hide a directory, so DISK/* matches it beside the disk's other files", "path", dir, "error", err)
				}
			})
		}
	}
	hideAll(subdir.Store, []string{c.ServerValue("data")})
	hideAll(subdir.Pool, append(c.Disks(), adoptedPlaces(subdir.Pool, systemd.HasDisk)...))
	hideAll(subdir.Backup, adoptedPlaces(subdir.Backup, systemd.HasAdoptedRepository))
	group.Wait()
}

// adoptedPlaces tries each mount point, because the node's own lists may lie in a locked store. It touches no disk.
func adoptedPlaces(kind subdir.Kind, isAdopted func(dir string) bool) (dirs []string) {
	table, _ := os.ReadFile("/proc/self/mountinfo") // systemd needs /proc
	for _, m := range mountinfo.Parse(string(table)) {
		dirs = append(dirs, kind.Places(m.Point)...)
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return !isAdopted(dir) })
}

// hideUsed spares an empty directory. It may be a mount point that fstab does not list, as for ZFS before its unlock.
func hideUsed(kind subdir.Kind, dir string) error {
	if entries, err := os.ReadDir(dir); err == nil && len(entries) == 0 {
		return nil
	}
	return hide(kind, dir)
}

// hide spares the directories of the system, and mount points with or without their disk.
func hide(kind subdir.Kind, dir string) error {
	point := fstab.MountPointOf(dir)
	if dir == systemd.DataDir || point == dir || OnSystemDisk(point) || fstab.Review(fstab.SystemFile, dir) != nil {
		return nil
	}
	return kind.Hide(filepath.Clean(dir))
}
