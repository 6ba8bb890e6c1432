package mounting

import (
	"context"
	"strconv"

	"dfs/internal/base/progress"
	"dfs/internal/base/sleep"
	"dfs/internal/fileserver/logind"
)

// watchLogind prepares the mount for each sleep and shutdown of the machine, until the mount ends.
func (m *Mount) watchLogind() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	reason := "Flush the mount at " + strconv.Quote(m.kernel.Dir()) // D-Bus takes only valid UTF-8
	go logind.Watch(ctx, reason, m.prepare, m.log)
	<-m.kernel.Done()
}

func (m *Mount) prepare(ctx context.Context, notice sleep.Notice) {
	switch {
	case !notice.IsShutdown:
		m.kernel.PrepareForSleep(ctx, notice)
	case !m.isThin: // a thin mount has nothing unsent
		m.prepareForShutdown(ctx, notice)
	}
}

// prepareForShutdown saves and flushes before anything is stopped, because the first signal may be SIGKILL. The mount
// goes on working for the programs that save at their stop.
func (m *Mount) prepareForShutdown(ctx context.Context, notice sleep.Notice) {
	delayed, cancel := context.WithTimeout(ctx, notice.Delay)
	defer cancel()
	m.fs.updateCopy()
	go m.keepCopy(ctx)
	flushing, stop := progress.WithTimeoutWhile(delayed, shutdownPatience, func() bool { return isMoving(m.fs.unsaved()) })
	defer stop()
	_ = m.fs.SyncAll(flushing) // the mount's end tries again, and reports a failure
	m.fs.updateCopy()
}
