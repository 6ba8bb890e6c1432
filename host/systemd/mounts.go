package systemd

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
)

const mountUnitPrefix, mountUnitSuffix = "dfs-mount@", ".service"

// MountUnit returns the instance of dfs-mount@.service for dir.
func MountUnit(dir string) string {
	return mountUnitPrefix + unit.UnitNamePathEscape(dir) + mountUnitSuffix
}

// FstabUnit returns the unit of the line in fstab for dir. As in systemd, dir has its symbolic links resolved.
func FstabUnit(dir string) string { return unit.UnitNamePathEscape(dir) + ".mount" }

// MountUnitDirs returns the mount points of the instances of dfs-mount@.service that are enabled, starting or running.
func MountUnitDirs(ctx context.Context) (dirs []string) {
	if !booted() {
		return nil
	}
	const pattern = mountUnitPrefix + "?*" + mountUnitSuffix
	names, _ := filepath.Glob("/etc/systemd/system/*.wants/" + pattern) // the pattern is valid
	// If systemd does not reply, the enabled ones remain.
	table, _ := exec.CommandContext(ctx, "systemctl", "list-units", "--plain", "--full", "--no-legend",
		"--state=start-pre,start,start-post,running", pattern).Output()
	for line := range strings.Lines(string(table)) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		names = append(names, name)
	}
	for _, name := range names {
		if instance, ok := strings.CutPrefix(filepath.Base(name), mountUnitPrefix); ok {
			dirs = append(dirs, unit.UnitNamePathUnescape(strings.TrimSuffix(instance, mountUnitSuffix)))
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// RestartFstabMount queues a restart of the mount that fstab has at dir, and retries for a start that fails. It never
// cancels a stop.
func RestartFstabMount(ctx context.Context, dir string) error {
	name := FstabUnit(dir)
	if err := run(ctx, "systemctl", "restart", "--no-block", "--job-mode=fail", "--", name); err != nil {
		return err
	}
	return run(ctx, "systemctl", "start", "--no-block", "dfs-retry@"+name+".service")
}
