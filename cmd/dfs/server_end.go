package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"dfs/host/setup"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
	"dfs/node"
)

// A node that has failed exits after exitAfter, because what makes a replica stop may hang its clean end too. Once it has
// closed, it gets compareWait more to read its standby's log.
const exitAfter, compareWait = 5 * time.Second, 2 * time.Minute

// ending is the way in which a member fails.
type ending struct {
	fatal  chan error
	closed chan struct{}
}

func newEnding() ending { return ending{fatal: make(chan error, 1), closed: make(chan struct{})} }

// fail is node.Options.Fatal.
func (e ending) fail(err error) {
	select {
	case e.fatal <- err:
	default:
	}
	time.AfterFunc(exitAfter, func() {
		select {
		case <-e.closed:
			time.Sleep(compareWait)
		default:
		}
		fmt.Fprintf(os.Stderr, "dfs: %s\n", escape.Error(err))
		os.Exit(exitFailed)
	})
}

// explain adds the way out to the error of a damaged log. configured is nil for a plain node, and running if it has not
// started.
func (e ending) explain(ctx context.Context, err error, opt node.Options, configured *config.Config, running *node.Node) error {
	return node.ExplainDamagedLog(ctx, err, opt, running, func() string {
		if running != nil { // it holds the store and the disks
			brief, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_ = running.Close(brief) // it has failed already
		}
		close(e.closed)
		var configDir string
		if configured != nil {
			configDir = configured.Dir
		}
		adopt := setup.AdviseStandby(opt.Data, configDir)
		markOutdated(opt, adopt != "")
		return adopt
	})
}

func markOutdated(opt node.Options, isOutdated bool) {
	if err := setup.MarkOutdated(opt.Data, isOutdated); err != nil {
		opt.Logger.Warn("dfs status may give outdated advice", "error", err)
	}
}
