package mounting

import (
	"cmp"
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/vocab/away"
)

// syncMargin is the time that a sync gets beyond the quorum wait, to save the unsent files.
const syncMargin = 10 * time.Second

// syncedServer is what a sync needs of the file server.
type syncedServer interface {
	WriteBackMappings(ctx context.Context) error
	FlushMount(ctx context.Context) error
	ReportLoss(isDelivered func() bool) error
	UpdateCopy() away.CopyState
	TrimCopy(ctx context.Context)
	unsaved() away.Unsaved
}

// syncer serves sync(2), syncfs(2) and umount(2). Programs that never use dfs wait for it, and so does a suspend.
type syncer struct {
	server    syncedServer
	isSending func() bool   // takes no lock of the server
	limit     time.Duration // of one sync, apart from the time in which it sends
}

// newSyncer takes a negative quorumWait for a mount whose other calls wait for ever.
func newSyncer(server syncedServer, isSending func() bool, quorumWait time.Duration) *syncer {
	if quorumWait < 0 {
		quorumWait = progress.ExcusedMax
	}
	return &syncer{server: server, isSending: isSending, limit: quorumWait + syncMargin}
}

// syncOrSave implements activity.Monitor.SyncOrSave. It returns even if the file server has deadlocked.
func (s *syncer) syncOrSave(ctx context.Context, seesError func() bool) error {
	done := make(chan error, 1)
	go func() { done <- cmp.Or(s.flushOrSave(ctx), s.server.ReportLoss(seesError)) }()
	bounded, stop := progress.WithTimeoutWhile(ctx, s.limit, s.isSending)
	defer stop()
	select {
	case err := <-done:
		return err
	case <-bounded.Done():
		return cmp.Or(ctx.Err(), errors.New(errors.KindIO, "the flush has not finished within %v", s.limit))
	}
}

// flushOrSave waits as fsync does while the leader answers. If the cluster is silent for saveAfter, it writes the
// unsent files to the local disk instead. It also writes those that wait for their rescue. A sync that succeeds leaves
// no copy of what it has sent.
func (s *syncer) flushOrSave(ctx context.Context) error {
	flushing, stop := progress.WithTimeoutWhile(ctx, saveAfter, func() bool { return isMoving(s.server.unsaved()) })
	defer stop()
	err := cmp.Or(s.server.WriteBackMappings(flushing), s.server.FlushMount(flushing))
	if err != nil || s.server.unsaved().Rescue.Waiting.Count > 0 {
		s.server.UpdateCopy()
	}
	if err != nil {
		return errors.New(errors.KindIO, "not all changes have reached the cluster: %v", err)
	}
	s.server.TrimCopy(flushing)
	return nil
}
