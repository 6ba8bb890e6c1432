// Package watch observes the cluster from each member: it sends notifications, and records failed self-checks and
// how the used space grows.
//
// While there are targets, every member reads the cluster's status and times its problems, so a change of leader
// restarts no timer. Only the leader sends. It records what each target was told in a send log in the catalog, after
// the delivery: a leader that dies in between causes a duplicate, and never a lost message.
//
// A member that reaches no leader reports that by itself, and keeps the send log for that in a file of its own.
// A lone member that is down cannot, so it leaves its targets for the alarm; see RunAlarm.
//
// The leader also sends one message after a mass deletion; see massDetector. Without targets, a Bulletin tells a box's users.
//
// One goroutine owns all state. Each target has at most one delivery in progress, which delays nothing else.
package watch

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/node/observe/notify"
	"dfs/node/snapshots"
)

// Replica is the part of raftstore.Node that a Watcher uses.
type Replica interface {
	Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error)
	ProveLeadership(ctx context.Context) error
	Leadership() blockstore.Leadership
	View(f func(s *blockstore.State, applied uint64))
}

// Options says what a Watcher works with. Only AlarmDir, PasswordDir and PlainAddress may be empty.
type Options struct {
	Node    string
	File    string // the path of the node's own record
	Replica Replica
	Files   fsimage.Image // of the local replica
	Status  func(context.Context) (*admin.Status, error)
	Drift   func() snapshots.Drift
	Send    func(*notify.Target, context.Context, notify.Message) error
	Log     *slog.Logger
	// AlarmDir is where the alarm finds its targets. It is private, and empty for a node without an alarm.
	AlarmDir string
	// PasswordDir, if set, takes the place of AlarmDir for the targets with a password. It is private, and in memory.
	PasswordDir string
	// PlainAddress is the node's address if the cluster has no TLS. Advised commands must then name it.
	PlainAddress string
}

// Watcher is one member's part.
type Watcher struct {
	Options
	created time.Time
	adding  chan struct{} // held while a target is added
	tested  chan struct{} // a test has succeeded, so failed deliveries are retried at once

	alarmIsStale atomic.Bool // the last copy of the targets to AlarmDir has failed
}

// New returns a Watcher that does nothing before Run or SampleUsage.
func New(opt Options) *Watcher {
	return &Watcher{Options: opt, created: time.Now(), adding: make(chan struct{}, 1), tested: make(chan struct{}, 1)}
}

// Run sends notifications until ctx ends. Every member runs it.
func (w *Watcher) Run(ctx context.Context) {
	n := newNotifier(w)
	n.run(ctx, tick, n.checkCluster)
}

func (w *Watcher) send(ctx context.Context, settings notify.Settings, m notify.Message) error {
	target, err := notify.Parse(settings)
	if err != nil {
		return err
	}
	return w.Send(target, ctx, m)
}
