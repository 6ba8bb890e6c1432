package systemd

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"dfs/internal/base/retry"
)

const (
	// readyWait bounds the wait for a quorum at the start. Other units wait for readiness, and so does a boot.
	readyWait = 10 * time.Second
	// startProbeInterval is the time between two probes before the node is ready.
	startProbeInterval = 100 * time.Millisecond
	// probeInterval is the longest time between two probes after that.
	probeInterval = 5 * time.Second
)

// Health is the result of a probe.
type Health struct {
	Serving bool   // the node is part of a quorum and can be read
	Failed  bool   // the node has stopped working for good
	Summary string // for `systemctl status`
}

// Supervise reports on a node to systemd until ctx ends. Without systemd it returns at once.
//
// The node is ready when it is serving, or after readyWait. The watchdog is reset after each probe that returns without
// Failed. So probe should take the locks that the node's work needs: a deadlock then ends in a restart. A missing
// quorum never does, because a restart cannot repair it.
func Supervise(ctx context.Context, probe func() Health, log *slog.Logger) {
	superviseWith(ctx, probe, log, func(lines ...string) { notify(log, lines...) })
}

// SuperviseWait is Supervise for a wait that comes before the node's start. It reports no stop when ctx ends.
func SuperviseWait(ctx context.Context, probe func() Health, log *slog.Logger) {
	superviseWith(ctx, probe, log, func(lines ...string) {
		if ctx.Err() == nil {
			notify(log, lines...)
		}
	})
}

func superviseWith(ctx context.Context, probe func() Health, log *slog.Logger, send func(lines ...string)) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	watchdog, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("cannot read the settings of systemd's watchdog", "err", err)
	}
	supervise(ctx, probe, watchdog, send)
}

// Ready tells systemd, if it started this process, that the process is ready.
func Ready(log *slog.Logger) { notify(log, daemon.SdNotifyReady) }

func notify(log *slog.Logger, lines ...string) {
	if _, err := daemon.SdNotify(false, strings.Join(lines, "\n")); err != nil {
		log.Warn("cannot notify systemd", "err", err)
	}
}

// supervise is the loop of Supervise. The watchdog's timeout is 0 if there is no watchdog.
func supervise(ctx context.Context, probe func() Health, watchdog time.Duration, send func(lines ...string)) {
	defer send(daemon.SdNotifyStopping, "STATUS=stopping")
	readyAt, ready := time.Now().Add(readyWait), false
	interval := startProbeInterval
	for {
		health := probe()
		lines := []string{"STATUS=" + strings.ReplaceAll(health.Summary, "\n", " ")}
		if !health.Failed && !ready && (health.Serving || !time.Now().Before(readyAt)) {
			lines = append(lines, daemon.SdNotifyReady)
			ready, interval = true, probeInterval
		}
		if !health.Failed && watchdog > 0 {
			lines = append(lines, daemon.SdNotifyWatchdog)
			interval = min(interval, watchdog/4)
		}
		send(lines...)
		if retry.Sleep(ctx, interval) != nil {
			return
		}
	}
}
