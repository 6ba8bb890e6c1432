package mounting

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/progress"
	"dfs/internal/net/history"
	"dfs/internal/vocab/away"
)

const (
	// saveAfter is how long the end of a mount waits for a silent cluster. It covers an election.
	saveAfter = 5 * time.Second
	// saveBy bounds the sending after a signal, because SIGKILL follows: after 45 s on Fedora, and 90 s on Debian.
	saveBy = 40 * time.Second
	// stopWait takes the place of saveAfter if the unsent files would be lost. saveBy does not apply then.
	stopWait = time.Minute
	// closeAfter is how long the close of a session waits for a silent leader, and closeBy bounds that close.
	closeAfter, closeBy = time.Second, 20 * time.Second
	// thinCloseAfter is longer, because a thin mount cannot tell a silent node from a slow one.
	thinCloseAfter = 5 * time.Second
)

var errFenced = stderrors.New("the mount has ended, because it has lost its session and has the option end-on-fence")

// CheckEndOnFence refuses the option end-on-fence for a mount that would never learn of a fence.
func (c Config) CheckEndOnFence() error {
	if c.EndOnFence && c.Thin {
		return errors.New(errors.KindInvalid, "a thin mount cannot have the option end-on-fence, because it has no session "+
			"that the cluster could fence: make a full mount, without via and with a certificate of the role mount")
	}
	return nil
}

// endRequests are the causes of a mount's end that come from its FUSE connection or its session.
type endRequests struct {
	stuck    chan struct{} // closed when the mount has aborted its connection
	shutdown chan struct{} // closed when the helper of umount(8) asks for the end
	fenced   chan error    // why no session may follow the lost one; all calls are refused already
}

// ending is the one way in which a mount ends, whatever the cause.
type ending struct {
	*Mount
	began    time.Time
	sending  context.Context // ends saveBy after a signal
	flushing progress.Meter

	canSave    bool // the provisional copy has taken all unsent files
	isAttached bool // nobody else unmounts
	isStuck    bool
	fence      error // see endRequests
}

// Wait returns when the mount has ended. When ctx ends, Wait ends the mount itself. The result is nil if all changes
// have reached the cluster. The process must exit afterwards.
func (m *Mount) Wait(ctx context.Context) error {
	defer m.kernel.Discharge()
	defer m.notify.close()
	ctx, hurry := context.WithCancel(ctx)
	defer hurry()
	sending, stopSending := context.WithCancel(context.Background())
	defer stopSending()
	e := &ending{Mount: m, sending: sending}
	select {
	case <-m.kernel.Done():
		e.isStuck = m.kernel.HasHung()
	case <-m.requests.stuck: // Done would wait for the stuck request
		e.isStuck = true
	case <-m.requests.shutdown:
		hurry()
	case e.fence = <-m.requests.fenced:
		reason := "the cluster has ended this mount's session, so the option end-on-fence ends the mount"
		if stderrors.Is(e.fence, history.ErrOther) {
			reason = "the cluster's store was rolled back or replaced, so the mount ends"
		}
		m.log.Error(reason+"; every access fails until you stop its programs and mount again",
			"dir", m.kernel.Dir(), "cause", e.fence, "next", "dfs umount "+escape.ShellWord(m.kernel.Dir()))
	case <-ctx.Done():
		e.isAttached = true
	}
	defer context.AfterFunc(ctx, func() { time.AfterFunc(saveBy, stopSending) })()
	e.canSave = m.fs.UpdateCopy().IsComplete // first, because SIGKILL may follow at any moment
	e.began = time.Now()
	running, stopCopying := context.WithCancel(context.Background())
	defer stopCopying()
	go m.keepCopy(running)
	if err := e.run(); err != nil {
		return errors.New(errors.KindOf(err), "%s: %w", m.kernel.Dir(), err)
	}
	return nil
}

func (e *ending) run() error {
	if e.fence != nil { // nothing can be sent. The dead mount stays, so that no program writes to the directory below
		reason := errFenced
		if stderrors.Is(e.fence, history.ErrOther) {
			reason = fmt.Errorf("the mount has ended, because %w", history.ErrOther)
		}
		return errors.New(errors.KindIO, "%w", stderrors.Join(reason, unsentError(e.fs.SaveUnsent()), e.closeSession()))
	}
	unflushed := e.send()
	if unflushed == nil && e.isAttached {
		e.detach()
		unflushed = e.send() // what programs have written meanwhile
	}
	if unflushed == nil {
		aborted := e.closeSession() // a mount in use takes changes until then
		return stderrors.Join(unsentError(e.fs.SaveUnsent()), aborted)
	}
	unsent := unsentError(e.fs.SaveUnsent()) // first, because the other steps may wait
	if e.isAttached {
		e.detach()
	}
	return errors.New(errors.KindOf(unflushed), "%w", stderrors.Join(unflushed, unsent, e.closeSession()))
}

// send flushes, and lets the rescue finish. A flush that meets a fence starts a rescue, so it comes first.
func (e *ending) send() error {
	err := cmp.Or(e.flush(), e.finishRescue())
	isSaved := e.fs.UpdateCopy().IsComplete
	if hasRunOutOfRoom := e.canSave && !isSaved; err != nil && hasRunOutOfRoom {
		e.canSave = false
		return e.send()
	}
	return err
}

// limit ends when the sending must stop. If the unsent files would be lost, it may go on until SIGKILL.
func (e *ending) limit() context.Context {
	if e.canSave {
		return e.sending
	}
	return context.Background()
}

func (e *ending) patience() time.Duration {
	if e.canSave {
		return saveAfter
	}
	return stopWait
}

func (e *ending) isMoving() bool { return isMoving(e.fs.unsaved()) }

// isMoving reports whether a flush is likely to finish. A leader that answers may have a slow disk.
func isMoving(u away.Unsaved) bool { return u.Sending || u.InContact }

func (e *ending) flush() error {
	if e.isThin || e.fs.unsaved().LacksSession { // nothing is dirty
		return nil
	}
	ctx, cancel := progress.WithTimeoutWhile(e.flushing.Attach(e.limit()), e.patience(), e.isMoving)
	defer cancel()
	var err error
	if !e.isStuck { // the stuck request may hold a page
		err = e.fs.WriteBackMappings(ctx)
	}
	err = cmp.Or(e.fs.SyncAll(ctx), err)
	if err != nil && e.limit().Err() != nil {
		err = errors.New(errors.KindTimeout, "not finished within %v", saveBy)
	}
	if err != nil {
		return errors.New(errors.KindOf(err), "not everything could be flushed: %w", err)
	}
	return nil
}

// finishRescue waits for a running rescue, with the patience that the flush has left. One that has failed is not worth
// a wait if the next mount can repeat it.
func (e *ending) finishRescue() error {
	left := e.patience() + e.flushing.Excused() - time.Since(e.began)
	ctx, cancel := progress.WithTimeoutWhile(e.limit(), left, e.isMoving)
	defer cancel()
	rescue := e.fs.unsaved().Rescue
	if rescue.Cause == "" || !e.canSave {
		rescue = awaitRescue(ctx, e.fs.unsaved).Rescue
	}
	if rescue.Waiting.Count == 0 {
		return nil
	}
	return errors.New(errors.KindIO, "the rescue of %s has not finished", ListFiles(rescue.Waiting))
}

// detach unmounts, unless the mount is in use. A mount in use stays and fails every call once this process has ended.
// Otherwise the programs that use it would write to the directory below without noticing.
func (e *ending) detach() {
	e.isAttached = false
	dir := e.kernel.Dir()
	if e.kernel.OnBlockDevice() {
		// A detached clone keeps the file system until this process exits. Otherwise this thread would wait for the reply
		// to DESTROY, and a SIGKILL of the process and its guard would leave it waiting for ever.
		_, _ = unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	}
	if err := e.kernel.Unmount(false); err != nil && fuse.Mounted(dir) {
		e.log.Warn("stopping without an unmount: every access to the mount point will fail until it is unmounted",
			"dir", dir, "cause", err, "next", "dfs umount "+dir)
	}
}

// closeSession frees the mount's locks. It refuses after an abort, because the kernel may still answer from its caches,
// which nothing can invalidate now. Their timeouts run out with the lease.
func (e *ending) closeSession() error {
	if e.isStuck {
		return errors.New(errors.KindIO, "a stuck request has aborted this mount; its locks are freed when its lease ends")
	}
	if e.kernel.Aborted() { // from outside, which is no failure
		e.log.Warn("the connection to the kernel was aborted; this mount's locks are freed when its lease ends",
			"dir", e.kernel.Dir())
		return nil
	}
	e.notify.close() // before its connection, whose end it would report
	patience := closeAfter
	if e.isThin {
		patience = thinCloseAfter
	}
	bounded, cancel := context.WithTimeout(context.Background(), closeBy)
	defer cancel()
	ctx, stop := progress.WithTimeoutWhile(bounded, patience, e.isMoving)
	defer stop()
	if err := e.fs.Close(ctx); err != nil { // SaveUnsent reports whether that has cost anything
		e.log.Debug("the session was not closed in order", "cause", err)
	}
	return nil
}

// unsentError says what has become of the changes that the cluster may lack. It is nil if there are none.
func unsentError(u away.Unsent) error {
	var parts []string
	if u.Saved.Count > 0 {
		parts = append(parts, fmt.Sprintf("the changes to %s are saved in %s, and this user's next mount rescues them",
			ListFiles(u.Saved), u.Bundle))
	}
	if u.Lost.Count > 0 {
		parts = append(parts, fmt.Sprintf("the changes to %s are lost", ListFiles(u.Lost)))
	}
	if u.Failure != nil {
		parts = append(parts, fmt.Sprintf("saving on this machine failed: %v", u.Failure))
	}
	if len(parts) == 0 && u.Others > 0 {
		parts = append(parts, "changes to names, attributes or mappings may be lost: see the log")
	}
	if len(parts) == 0 {
		return nil
	}
	return errors.New(errors.KindIO, "%s", strings.Join(parts, "; "))
}
