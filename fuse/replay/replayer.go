package replay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"dfs/fs"
	"dfs/internal/vocab/feed"
)

// Files reads the file system. Like the notices, it has the kernel's node ids for inode numbers.
type Files interface {
	// Find returns the node behind a name, or 0 if the name or its directory is gone.
	Find(ctx context.Context, at feed.Place) (uint64, error)
	// Stat returns attributes, and prepares the kernel for them. isSetAttr says that they are for the reply to a SETATTR.
	// KindStale: the inode is gone.
	Stat(ctx context.Context, node uint64, isSetAttr bool) (fs.Attr, error)
	// GetXattr returns an extended attribute. Errors: KindNoAttr, KindStale.
	GetXattr(ctx context.Context, node uint64, name string) ([]byte, error)
	// Locate returns a directory's place, or the zero place if the directory has none.
	Locate(ctx context.Context, dir uint64) (feed.Place, error)
}

// Kernel is the mount's connection.
type Kernel interface {
	Processes
	// MayKnow reports whether the kernel has a node, or will get it from a reply that is on its way.
	MayKnow(node uint64) bool
	// Referenced counts a reply that names a node.
	Referenced(node uint64)
	// Uncache gives the timeout 0 to later replies about two names, until undo is called.
	Uncache(a, b feed.Place) (undo func())
}

// Processes is what /proc shows.
type Processes interface {
	// IsIdle reports whether a thread has ended, or sleeps outside the file system.
	IsIdle(thread uint32) bool
	// OccupiedNames returns the names in the paths of working directories, mount points and sources of bind mounts.
	OccupiedNames() map[string]bool
	// WatchedNodes returns the nodes that have an inotify watch. An error says why /proc may hide one.
	WatchedNodes() (map[uint64]bool, error)
	// HasWatch reports whether one of the threads is seen to watch a node, or with nil any process. It also returns the CPU
	// time of the search.
	HasWatch(threads []uint32) (found bool, cpu time.Duration)
}

// Options says what to replay.
type Options struct {
	Notices *feed.Queue
	// Subscribe, if set, replaces Notices. It is called when a program begins to watch, and fills a queue until ctx ends.
	Subscribe func(ctx context.Context) *feed.Queue

	Files  Files
	Helper []string // the arguments with which this program calls helper.Main for the mount
	Logger *slog.Logger
}

// Replayer replays the notices for one mount. The adapter reports other tasks' requests to Nodes, and has Stage answer
// those of the helper.
type Replayer struct {
	Nodes *Nodes
	Stage *Stage
	*runner

	opt     Options
	kernel  Kernel
	newDirs newDirs
	watches watches
	owed    owedEvents
	turnEnd time.Time  // until when giveWay does not wait again
	awaited feed.Place // the last name that awaitUnused has waited for
}

// New returns a Replayer. Run starts it.
func New(opt Options, kernel Kernel) *Replayer {
	nodes := newNodes(kernel)
	stage := &Stage{files: opt.Files, kernel: kernel, nodes: nodes}
	return &Replayer{Nodes: nodes, Stage: stage, opt: opt, kernel: kernel,
		newDirs: newDirs{nodes: nodes, raised: map[uint64]newDir{}},
		watches: watches{nodes: nodes, log: opt.Logger, assumed: map[uint64]time.Time{}},
		runner:  &runner{args: opt.Helper, stage: stage, log: opt.Logger}}
}

// Run replays until ctx ends.
func (r *Replayer) Run(ctx context.Context) {
	if r.opt.Subscribe != nil {
		r.runOnDemand(ctx)
	} else {
		r.replayAll(ctx)
	}
}

// replayAll runs the helper, and replays the queue until ctx ends.
func (r *Replayer) replayAll(ctx context.Context) {
	var watchdog sync.WaitGroup
	defer watchdog.Wait()
	defer r.kill()
	watchdog.Go(func() { r.killWhenHung(ctx) })
	if err := r.ensureHelper(ctx); err != nil && ctx.Err() == nil {
		r.warn(err.Error())
	}
	for ctx.Err() == nil {
		if r.owed.isDue() {
			r.raiseOwed(ctx, r.raiseExact)
		}
		if n, ok := r.opt.Notices.Pop(); ok {
			r.replay(ctx, n)
			continue
		}
		r.leave(ctx)
		select {
		case <-r.opt.Notices.Filled():
		case <-r.owed.alarm():
		case <-ctx.Done():
		}
	}
}

// replay raises the exact event of a notice, or else IN_ATTRIB with a warning.
func (r *Replayer) replay(ctx context.Context, n feed.Queued) {
	if n.Kind == feed.Gap {
		r.warn(n.Reason)
		return
	}
	r.owed.follow(n)
	for _, dir := range []uint64{n.At.Dir, n.To.Dir} {
		if r.newDirs.has(dir) {
			r.leave(ctx)
			r.newDirs.await(ctx, dir)
			r.watches.assume(dir)
		}
	}
	if !r.isWatched(ctx, &n) {
		return
	}
	r.giveWay(ctx, n.At.Dir)
	cause := r.raiseExact(ctx, n)
	if cause == nil || ctx.Err() != nil {
		return
	}
	willFollow := wasInUse(cause) && r.owed.add(n)
	switch err := r.try(ctx, n, weakSteps); {
	case ctx.Err() != nil:
	case err != nil:
		r.warn(fmt.Sprintf("no event was raised for %q: %s", n.At.Name, explain(err)))
	case n.Kind != feed.Attrib:
		r.log.Warn("inotify has reported a change of another mount only as IN_ATTRIB",
			"change", n.Kind.String(), "cause", explain(cause), "exact_event_follows", willFollow)
	}
}

const (
	// burstBytes is the backlog from which a writer counts as being in a burst: a few hundred notices.
	burstBytes = 32 << 10
	// burstPause is the time without a notice that ends a burst.
	burstPause = 100 * time.Millisecond
	// During a burst, the replay alternates between waiting for writerTurn and working for replayTurn.
	writerTurn = 500 * time.Millisecond
	replayTurn = 50 * time.Millisecond
)

// giveWay waits while another mount is in a burst of changes to dir. Each replay there would take the directory's lock
// from that writer. A queue that is filling up ends the wait.
func (r *Replayer) giveWay(ctx context.Context, dir uint64) {
	isOver := func() bool {
		newest, bytes := r.opt.Notices.Backlog()
		isBurst := bytes > burstBytes && newest.At.Dir == dir && time.Since(newest.Since) < burstPause
		return !isBurst || bytes > feed.QueueBytesMax/2
	}
	if time.Now().After(r.turnEnd) && !isOver() {
		r.leave(ctx)
		poll(ctx, writerTurn, isOver)
		r.turnEnd = time.Now().Add(replayTurn)
	}
}

func (r *Replayer) warn(cause string) {
	r.log.Warn("inotify has missed changes of other mounts; programs find them at their next scan", "cause", cause)
}

// explain words an error for the log.
func explain(err error) string {
	switch errno, _ := errors.AsType[syscall.Errno](err); errno {
	case syscall.EROFS:
		return "the mount is read-only; remount it with rw"
	case syscall.ENODEV:
		return "the mount was moved, detached or covered by another one"
	case syscall.EXDEV:
		return "another mount covers the file"
	default:
		return err.Error()
	}
}
