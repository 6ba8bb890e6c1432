package main

import (
	"context"
	"fmt"
	"log/slog"

	"dfs/blockstore/raftstore"
	"dfs/host/systemd"
)

func healthOf(s raftstore.Status) systemd.Health {
	switch {
	case s.Failure != "":
		return systemd.Health{Failed: true, Summary: "failed: " + s.Failure}
	case s.Leader == "":
		return systemd.Health{Summary: fmt.Sprintf("node %s is waiting for a majority", s.Node)}
	case !s.Ready:
		return systemd.Health{Summary: fmt.Sprintf("node %s is catching up", s.Node)}
	case s.Leader == s.Node:
		return systemd.Health{Serving: true, Summary: fmt.Sprintf("node %s is the leader", s.Node)}
	}
	return systemd.Health{Serving: true, Summary: fmt.Sprintf("node %s follows %s", s.Node, s.Leader)}
}

// runningNode is a member or a storage node.
type runningNode interface {
	AwaitMounts(context.Context)
	Close(context.Context) error
}

// awaitStop closes a node once ctx ends. After a fatal error it returns at once.
func awaitStop(ctx context.Context, fatal <-chan error, running runningNode, log *slog.Logger) error {
	select {
	case <-ctx.Done():
		log.Info("stopping")
	case err := <-fatal:
		return err
	}
	running.AwaitMounts(context.Background())
	stop, stopped := context.WithTimeout(context.Background(), serverStopWait)
	defer stopped()
	return running.Close(stop)
}
