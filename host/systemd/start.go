package systemd

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"

	"dfs/internal/base/retry"
)

const (
	// progressInterval is the time between two checks of a start's progress.
	progressInterval = 10 * time.Second
	// progressCPU is the processor time per interval that counts as progress. A blocked process uses far less.
	progressCPU = progressInterval / 100
	// startExtension is how long a start may go on after its last progress.
	startExtension = 5 * time.Minute
)

// ExtendStart postpones systemd's start timeout while the process reads, writes or computes, until stop is called. A
// start that is blocked, by a hung disk for example, still times out. Without systemd it has no effect.
//
// The kernel's counters measure the progress, because a long part of a start runs inside bbolt.
func ExtendStart(log *slog.Logger) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go extendStart(ctx, workDone, func(line string) {
		notify(log, line)
		notify(log, daemon.SdNotifyWatchdog) // after a wait for its key, a node runs under the watchdog already
	})
	return stop
}

// work is what the process has done so far.
type work struct {
	sectors int64 // read from and written to disks
	cpu     time.Duration
}

func workDone() work {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // fails only for wrong arguments
	return work{u.Inblock + u.Oublock, time.Duration(u.Utime.Nano() + u.Stime.Nano())}
}

func extendStart(ctx context.Context, measure func() work, send func(line string)) {
	for last := measure(); retry.Sleep(ctx, progressInterval) == nil; {
		now := measure()
		if now.sectors > last.sectors || now.cpu-last.cpu >= progressCPU {
			send(fmt.Sprint("EXTEND_TIMEOUT_USEC=", startExtension.Microseconds()))
		}
		last = now
	}
}
