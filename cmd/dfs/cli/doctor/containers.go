package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"dfs/host/containers"
	"dfs/host/mountpoint"
	"dfs/host/systemd"
	"dfs/internal/base/escape"
)

// checkContainers checks that a new mount restarts the containers on it, and never reaches their old instances.
func checkContainers(ctx context.Context, c check, uses []containers.Use, mounts []mountpoint.State, dockerSocket string) {
	for _, use := range uses {
		u := engineUse{Use: use, subject: use.Engine + " uses " + escape.ShellWord(use.Dir)}
		if i := slices.IndexFunc(mounts, func(s mountpoint.State) bool { return s.Dir == use.Dir }); i >= 0 {
			u.mount = mounts[i]
		}
		findings := len(c.report.Findings)
		if u.mount.Unit == "" || u.mount.ByUsers {
			c.add(Warning, u.subject+", which systemd does not mount again when it ends",
				"mount it by dfs-mount@.service, or by a line in /etc/fstab with the options _netdev,nofail,end-on-fence; "+
					"then run dfs doctor again")
		} else {
			u.checkOption(c)
			u.checkTie(ctx, c)
			u.checkRestart(ctx, c, dockerSocket)
		}
		if len(u.Followers) > 0 {
			c.add(Warning, fmt.Sprintf("%s through a volume above it, which hands each new mount to the old instance of a service "+
				"(process %s)", u.subject, strings.Join(u.Followers, ", ")),
				"if the service can move to another box, bind a directory inside the mount, "+
					"without rslave, rshared, HostToContainer or Bidirectional")
		}
		if len(c.report.Findings) == findings {
			c.ok("%s, and is tied to it", u.subject)
		}
	}
}

// engineUse is an engine's use of a mount, with the state of that mount.
type engineUse struct {
	containers.Use
	mount   mountpoint.State
	subject string // begins each finding
}

func (u engineUse) checkOption(c check) {
	if !u.Writes || u.mount.Dead {
		return
	}
	const risk = ": after a lost link, the old instance of a service that has moved can overwrite the new one's files"
	const stays = ": after a lost link, nothing stops the old instance of a service that has moved, and its writes fail"
	lacks, unit := u.subject+", which lacks the option end-on-fence"+stays, escape.ShellWord(u.mount.Unit)
	switch u.mount.OnFence {
	case mountpoint.Ends:
	case mountpoint.Unknown:
		c.add(Skipped, u.subject+", which does not say whether it has the option end-on-fence; only root may ask", "")
	case mountpoint.Thin:
		c.add(Warning, u.subject+", a thin mount, which cannot have the option end-on-fence"+risk,
			"if a service can move to another box, make a full mount with that option: "+
				"without via, and with a certificate of the role mount")
	case mountpoint.Heals:
		next := "add end-on-fence to the options of its line in /etc/fstab, as in _netdev,nofail,end-on-fence; " +
			"then run: systemctl daemon-reload && "
		if !strings.HasSuffix(u.mount.Unit, ".mount") {
			next = "run systemctl edit " + unit + `, and add the lines [Service] and Environment="OPTIONS=--end-on-fence", ` +
				"with any options that it has already; then run: "
		}
		c.add(Warning, lacks, next+"systemctl restart "+unit)
	}
}

func (u engineUse) checkTie(ctx context.Context, c check) {
	if u.Unit == "" {
		if u.Engine != containers.Podman { // which has no daemon
			c.add(Skipped, u.subject+", but is no system service, so its tie to the mount is unknown", "")
		}
		return
	}
	units := []string{u.mount.Unit, systemd.ReadyTarget(u.Dir)}
	for _, view := range u.Views {
		units = append(units, systemd.FstabUnit(view), systemd.ReadyTarget(view))
	}
	switch isTied, err := systemd.IsTied(ctx, u.Unit, units); {
	case err != nil:
		c.add(Skipped, u.subject+", but "+err.Error(), "")
	case !isTied:
		c.add(Warning, u.subject+", but "+u.Unit+" is not tied to it: containers stay down after a late mount, or on a dead one",
			tieCommand(ctx, u.Unit, u.Dir))
	}
}

// checkRestart checks that the engine's containers end with its service. Otherwise a tie only delays their first start.
func (u engineUse) checkRestart(ctx context.Context, c check, dockerSocket string) {
	const stays = ", but does not restart its containers with the mount: they stay on a dead one"
	switch {
	case u.Engine == containers.Kubernetes:
		c.add(Warning, u.subject+stays, "give each container a liveness probe that touches its volume")
	case u.Engine == containers.Containerd, u.Engine == containers.Podman && u.Unit == "":
		c.add(Warning, u.subject+stays, "run each container by a system service of its own, and tie that service to the mount")
	case u.Engine == containers.Docker && u.Unit != "":
		if state, err := containers.AskDocker(ctx, u.Unit, dockerSocket); err != nil {
			c.add(Skipped, u.subject+", but does not say whether it has live-restore: "+err.Error(), "")
		} else if state.LiveRestoreEnabled {
			c.add(Warning, u.subject+", but has live-restore: its containers stay on a dead mount",
				"turn live-restore off in Docker's daemon.json; then run: systemctl restart "+escape.ShellWord(u.Unit))
		}
	}
}

func tieCommand(ctx context.Context, service, dir string) string {
	return fmt.Sprintf(`printf '%%s\n' %s | install -Dm644 /dev/stdin %s && %s && systemctl restart %s`,
		escape.ShellWords(systemd.TieLines(dir)), escape.ShellWord(systemd.TieFile(service, dir)),
		escape.ShellWords(systemd.TieLoader(ctx, service)), escape.ShellWord(service))
}
