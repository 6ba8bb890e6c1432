package wizard

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/ops/mountpoint"
	"dfs/internal/ops/systemd"
)

// This file ties services to the mount.

// tieable are the services that setup offers to tie to the mount.
var tieable = []service{{"docker", "Docker"}, {"smbd", "Samba"}}

type service struct{ unit, title string }

// chooseTies asks only with a new mount, so that a later run does not repeat the questions.
func (w *wizard) chooseTies(ctx context.Context) error {
	if w.Ties != nil {
		return w.checkTies()
	}
	w.Ties = []string{}
	isMountNew := w.mountDir() != "" && w.mountAt(w.mountDir()) == mountpoint.State{}
	if !w.asks() || !w.isBox() || !isMountNew {
		return nil
	}
	for _, s := range w.services {
		if w.isTied(ctx, s.unit) {
			continue
		}
		w.dialog.Say(escape.Sprintf("%s is installed. If it keeps files in %s, it should start after that mount, and "+
			"restart with it. It then does not run without the mount, and restarts now.", s.title, w.mountDir()))
		wantsTie, err := w.dialog.Confirm(ctx, "Tie "+s.title+" to the mount?", "no")
		if err != nil {
			return err
		}
		if wantsTie {
			w.Ties = append(w.Ties, s.unit)
		}
	}
	return nil
}

func (w *wizard) checkTies() error {
	units := []string{}
	for _, name := range w.Ties {
		isNamed := func(s service) bool { return strings.EqualFold(name, s.unit) || strings.EqualFold(name, s.title) }
		switch i := slices.IndexFunc(w.services, isNamed); {
		case name == None:
		case !slices.ContainsFunc(tieable, isNamed):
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
			p.add(tieStep(ctx, s, dir, cmp.Or(w.mountAt(dir).Unit, systemd.MountUnit(dir))))
		}
	}
}

// tieStep first checks the mount, without which the service would stay down. It keeps a tie that the owner has written,
// and leaves a disabled service off.
func tieStep(ctx context.Context, s service, dir, mountUnit string) step {
	lines, path := systemd.TieLines(dir), unitsDir+s.unit+".service.d/with-dfs.conf"
	if old, _ := os.ReadFile(path); len(old) > 0 && string(old) != strings.Join(lines, "\n")+"\n" { // none without a file
		path = strings.TrimSuffix(path, ".conf") + "-" + systemd.FstabUnit(dir) + ".conf"
	}
	commands := append([]command{shell("systemctl", "is-active", mountUnit)}, writeFile(path, lines...)...)
	if !systemd.IsEnabled(ctx, s.unit) {
		return step{title: "Tie " + s.title + " to the mount.", commands: append(commands, shell("systemctl", "daemon-reload"))}
	}
	return step{title: "Tie " + s.title + " to the mount, and restart it.",
		commands: append(commands, shell("systemctl", "enable", s.unit), shell("systemctl", "restart", s.unit))}
}

func (w *wizard) isTied(ctx context.Context, service string) bool {
	dir := w.mountDir()
	isTied, _ := systemd.IsTied(ctx, service, []string{systemd.ReadyTarget(dir), systemd.FstabUnit(dir)}) // false after an error
	return isTied
}
