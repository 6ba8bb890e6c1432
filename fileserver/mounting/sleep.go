package mounting

import (
	"context"
	"strconv"

	"dfs/fileserver/logind"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/sleep"
)

// watchLogind prepares the mount for each sleep and shutdown of the machine, and for dropouts, until the mount ends.
func (m *Mount) watchLogind() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	reason := "Flush the mount at " + strconv.Quote(m.kernel.Dir()) // D-Bus takes only valid UTF-8
	go logind.Watch(ctx, logind.Sleep, reason, m.prepareForSleep, m.log)
	if server, isFull := m.fs.(localServer); isFull { // a thin mount has nothing unsent
		go saveInDropouts(ctx, server)
		go logind.Watch(ctx, logind.Shutdown, reason, m.prepareForShutdown, m.log)
	}
	<-m.kernel.Done()
}

// prepareForSleep saves what the flush does not send, because the machine may never wake up. Programs go on saving until
// they are frozen, which nothing announces.
func (m *Mount) prepareForSleep(ctx context.Context, notice sleep.Notice) {
	go m.keepCopy(ctx)
	m.kernel.PrepareForSleep(ctx, notice)
	m.fs.UpdateCopy()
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
