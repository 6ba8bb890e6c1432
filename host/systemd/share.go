package systemd

import (
	"context"
	"os/exec"
	"strings"

	"dfs/internal/base/errors"
)

const shareUser = "dfs-share"

// Share is the name of an instance of dfs-share@.service.
type Share string

// Unit returns the name of the instance's unit.
func (s Share) Unit() string { return "dfs-share@" + string(s) + ".service" }

// SettingsFile returns the file that sets ARGS, the arguments of dfs serve.
func (s Share) SettingsFile() string { return ConfigDir + "/shares/" + string(s) + ".conf" }

// StateDir returns the directory of the share's login and keys, which is also its working directory.
func (s Share) StateDir() string { return "/var/lib/dfs-share/" + string(s) }

// Owner returns the ids with which the share runs. It creates the user if necessary.
func (Share) Owner(ctx context.Context) (uid, gid int, err error) { return serviceUser(ctx, shareUser) }

// CheckInstalled fails unless systemd runs this machine and can load the unit.
func (s Share) CheckInstalled(ctx context.Context) error {
	if !booted() {
		return errors.New(errors.KindNotSupported,
			"systemd does not run this machine: let its service manager run the share (see: dfs serve accounts --help)")
	}
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property", "LoadState", s.Unit()).Output()
	switch state := strings.TrimSpace(string(out)); {
	case err != nil:
		return errors.New(errors.KindIO, "systemctl cannot show %s: %w", s.Unit(), err)
	case state == "not-found":
		return errors.New(errors.KindNotExist,
			"dfs-share@.service is not installed: install the package of dfs, or run make install in its checkout")
	case state == "masked":
		return errors.New(errors.KindNotSupported, "%s is masked: run systemctl unmask %[1]s", s.Unit())
	}
	return nil
}

// Active reports whether the share serves.
func (s Share) Active(ctx context.Context) bool { return s.systemctl(ctx, "is-active") == nil }

// Enabled reports whether the share starts at boot.
func (s Share) Enabled(ctx context.Context) bool { return s.systemctl(ctx, "is-enabled") == nil }

// Start returns when the share serves.
func (s Share) Start(ctx context.Context) error {
	if s.systemctl(ctx, "start") == nil {
		return nil
	}
	if ctx.Err() != nil {
		return errors.New(errors.KindInterrupted, "interrupted while %s was starting", s.Unit())
	}
	return startFailure(ctx, s.Unit())
}

// RestartShares restarts every share that runs on this machine. It returns when they serve.
func RestartShares(ctx context.Context) error {
	return run(ctx, "systemctl", "try-restart", Share("*").Unit())
}

// Stop returns when the share has ended. It also ends the attempts to restart a share that has failed.
func (s Share) Stop(ctx context.Context) error { return s.systemctl(ctx, "stop") }

// Enable makes the share start at boot.
func (s Share) Enable(ctx context.Context) error { return s.systemctl(ctx, "enable") }

// Disable undoes Enable.
func (s Share) Disable(ctx context.Context) error { return s.systemctl(ctx, "disable") }

func (s Share) systemctl(ctx context.Context, verb string) error {
	return run(ctx, "systemctl", verb, s.Unit())
}
