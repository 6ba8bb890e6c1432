package wizard

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"dfs/host/systemd"
	"dfs/internal/base/escape"
)

// This file ties services to the mount.

// tieable are the services that setup offers to tie to the mount, under each name of their units.
var tieable = []service{{"docker", docker}, {"snap.docker.dockerd", docker}, {"smbd", samba}, {"smb", samba}}

const docker, samba = "Docker", "Samba"

type service struct{ unit, title string }

// oneUnitEach keeps one unit of each service: one that runs, if there is any. Debian's smb is an alias of smbd,
// and Docker's snap may lie beside its package.
func oneUnitEach(ctx context.Context, installed []service) (found []service) {
	for _, s := range installed {
		switch i := slices.IndexFunc(found, func(f service) bool { return f.title == s.title }); {
		case i < 0:
			found = append(found, s)
		case systemd.IsActive(ctx, s.unit) && !systemd.IsActive(ctx, found[i].unit):
			found[i] = s
		}
	}
	return found
}

// chooseTies asks about each service that is not tied. Without questions it ties only those of --tie, since a tie
// restarts the service.
func (w *wizard) chooseTies(ctx context.Context) error {
	if w.Ties != nil {
		return w.checkTies()
	}
	w.Ties = []string{}
	if !w.asks() || !w.isBox() || !w.willMountByUnit(ctx) {
		return nil
	}
	for _, s := range w.services {
		if w.isTied(ctx, s.unit) {
			continue
		}
		proposal, reason := w.survey(ctx, s).propose(s)
		w.dialog.Say(escape.Sprintf("%s %s. A tie makes it start after the mount at %s, and restart with it. It then does "+
			"not run without that mount. If it runs, it restarts now.", s.title, reason, w.mountDir()))
		wantsTie, err := w.dialog.Confirm(ctx, "Tie "+s.title+" to the mount?", proposal)
		if err != nil {
			return err
		}
		if wantsTie {
			w.Ties = append(w.Ties, s.unit)
		}
	}
	return nil
}

// willMountByUnit reports whether the mount's unit runs after the plan. The plan leaves a mount by hand in place, and
// starts none that is on demand.
func (w *wizard) willMountByUnit(ctx context.Context) bool {
	m := w.mountAt(w.mountDir())
	staysAsItIs := m.Mounted && !m.Dead || m.OnDemand
	return w.mountDir() != "" && !m.ByUsers && (!staysAsItIs || m.Unit != "" && systemd.IsActive(ctx, m.Unit))
}

func (w *wizard) checkTies() error {
	units := []string{}
	for _, name := range w.Ties {
		isNamed := func(s service) bool { return strings.EqualFold(name, s.unit) || strings.EqualFold(name, s.title) }
		known := slices.IndexFunc(tieable, isNamed)
		isSame := func(s service) bool { return known >= 0 && s.title == tieable[known].title }
		switch i := slices.IndexFunc(w.services, isSame); {
		case name == None:
		case known < 0:
			return refusal("--tie %q: give docker, samba or none", name)
		case i < 0:
			return refusal("--tie %s: that service is not installed", name)
		case w.mountDir() == "":
			return refusal("--tie needs a mount: leave out --mount none")
		default:
			units = append(units, w.services[i].unit)
		}
	}
	w.Ties = units
	return nil
}

func (w *wizard) planTies(ctx context.Context, p *plan) {
	dir := w.mountDir()
	for _, s := range w.services {
		if slices.Contains(w.Ties, s.unit) && !w.isTied(ctx, s.unit) {
			p.add(w.tieStep(ctx, s, dir, cmp.Or(w.mountAt(dir).Unit, systemd.MountUnit(dir))))
		}
	}
}

// tieStep first checks the mount, without which the service would stay down. It starts no service that is off.
func (w *wizard) tieStep(ctx context.Context, s service, dir, mountUnit string) step {
	tie := step{title: "Tie " + s.title + " to the mount. It is stopped, so nothing restarts.",
		commands: slices.Concat([]command{shell("systemctl", "is-active", mountUnit)},
			writeFile(systemd.TieFile(s.unit, dir), systemd.TieLines(dir)...),
			[]command{shell(systemd.TieLoader(ctx, s.unit)...)})}
	if !systemd.IsActive(ctx, s.unit) {
		return tie
	}
	tie.commands = append(tie.commands, shell("systemctl", "restart", s.unit))
	switch {
	case s.title == samba:
		tie.title = "Tie Samba to the mount, and restart it. That disconnects its clients."
	case w.survey(ctx, s).hasLiveRestore:
		tie.title = "Tie Docker to the mount, and restart it. Its containers keep running."
		tie.details = []string{"WARNING: Docker has live-restore, so they would also stay on a dead mount. " +
			"Turn live-restore off in its daemon.json."}
	default:
		tie.title = "Tie Docker to the mount, and restart it with all its containers."
		tie.details = []string{"A container without a restart policy stays stopped."}
	}
	return tie
}

func (w *wizard) isTied(ctx context.Context, service string) bool {
	dir := w.mountDir()
	isTied, _ := systemd.IsTied(ctx, service, []string{systemd.ReadyTarget(dir), systemd.FstabUnit(dir)}) // false after an error
	return isTied
}
