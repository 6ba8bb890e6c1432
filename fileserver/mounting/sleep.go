package mounting

import (
	"context"
	"strconv"

	"dfs/fileserver/logind"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/sleep"
)

// watchLogind prepares the mount for each sleep and shutdown of the machine, until the mount ends.
func (m *Mount) watchLogind() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	reason := "Flush the mount at " + strconv.Quote(m.kernel.Dir()) // D-Bus takes only valid UTF-8
	go logind.Watch(ctx, logind.Sleep, reason, m.kernel.PrepareForSleep, m.log)
	if !m.isThin { // a thin mount has nothing unsent
		go logind.Watch(ctx, logind.Shutdown, reason, m.prepareForShutdown, m.log)
	}
	<-m.kernel.Done()
}

// prepareForShutdown saves and flushes before anything is stopped, because the first signal may be SIGKILL. The mount
// goes on working for the programs that save at their stop.
func (m *Mount) prepareForShutdown(ctx context.Context, notice sleep.Notice) {
	delayed, cancel := context.WithTimeout(ctx, notice.Delay)
	defer cancel()
	m.fs.UpdateCopy()
	go m.keepCopy(ctx)
	flushing, stop := progress.WithTimeoutWhile(delayed, shutdownPatience, func() bool { return isMoving(m.fs.unsaved()) })
	defer stop()
	_ = m.fs.SyncAll(flushing) // the mount's end tries again, and reports a failure
	m.fs.UpdateCopy()
}
