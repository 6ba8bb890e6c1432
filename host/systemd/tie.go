package systemd

import (
	"context"
	"os/exec"
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"dfs/internal/base/errors"
)

const enabledState = "UnitFileState=enabled"

// ReadyTarget returns the instance of dfs-ready@.target for dir.
func ReadyTarget(dir string) string { return "dfs-ready@" + unit.UnitNamePathEscape(dir) + ".target" }

// TieFile returns the drop-in that ties a service to the mount at dir. The name has the mount, because a service may be
// tied to several.
func TieFile(service, dir string) string {
	return "/etc/systemd/system/" + strings.TrimSuffix(service, ".service") + ".service.d/with-dfs-" +
		unit.UnitNamePathEscape(dir) + ".conf"
}

// TieLines returns the lines of that file, which are those of the example with-dfs.conf. The package's postrm
// recognizes a tie by them.
func TieLines(dir string) []string {
	target := ReadyTarget(dir)
	return []string{"[Unit]", "Requires=" + target, "After=" + target, "StartLimitIntervalSec=0", "[Install]", "WantedBy=" + target}
}

// TieLoader returns the command that makes a new tie count. It enables only a service that is enabled already, which
// links it to the mount's target.
func TieLoader(ctx context.Context, service string) []string {
	// is-enabled also succeeds for a generated unit, which cannot be enabled. Without a reply, the reload reports the error.
	state, _ := exec.CommandContext(ctx, "systemctl", "show", "--property", "UnitFileState", "--", service).Output()
	if strings.Contains(string(state), enabledState) {
		return []string{"systemctl", "enable", service}
	}
	return []string{"systemctl", "daemon-reload"}
}

// ServiceIn returns the system service of a process, or "", given the text of its /proc/PID/cgroup.
func ServiceIn(table string) string {
	group, _, isService := strings.Cut(groupIn(table)+"/", ".service/") // a service may have groups below its own
	if isService && strings.HasPrefix(group, "/system.slice/") {
		return path.Base(group) + ".service"
	}
	return ""
}

// IsTied reports whether a service stops with one of the units of a mount and, if it is enabled, starts with one.
func IsTied(ctx context.Context, service string, units []string) (bool, error) {
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property", "Requires,BindsTo,WantedBy,UnitFileState",
		"--", service).Output()
	if err != nil {
		return false, errors.New(errors.KindIO, "systemctl cannot show %s: %w", service, err)
	}
	unquoter := strings.NewReplacer(`"`, "", `\\`, `\`) // systemctl quotes a name that has a backslash
	isOfMount := func(name string) bool { return slices.Contains(units, unquoter.Replace(name)) }
	names := map[string]bool{} // whether a property names one of the units
	for line := range strings.Lines(string(out)) {
		property, value, _ := strings.Cut(line, "=")
		names[property] = slices.ContainsFunc(strings.Fields(value), isOfMount)
	}
	isEnabled := strings.Contains(string(out), enabledState)
	return (names["Requires"] || names["BindsTo"]) && (names["WantedBy"] || !isEnabled), nil
}
