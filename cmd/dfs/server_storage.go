package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/node/observe/web"
	"dfs/node/storage"
)

func addDiskFlag(c *cobra.Command, dirs *[]string) {
	c.Flags().StringArrayVar(dirs, "disk", nil, "a `DIR` for the pool, usually a disk's mount point (repeatable)")
}

const eraseAfterMax = 24 * time.Hour

func addEraseFlag(c *cobra.Command, wait *time.Duration) {
	durationVar(c.Flags(), wait, "erase-after", storage.DefaultEraseAfter,
		"how long deleted data stays on this node's pool disks, unless its space is needed")
}

// parseDisks fills in the node's part in the pool.
func (f *serverFlags) parseDisks(opt *node.Options) (err error) {
	if opt.Storage = f.storage; f.storage && (f.bootstrap != "" || f.capacity != "" || f.allowIDs != "") {
		return errors.New("a node with --storage has no vote, no store and no file service: " +
			"leave out --bootstrap, --capacity and --allow-ids, and name the members with --join")
	}
	if f.eraseAfter < 0 || f.eraseAfter > eraseAfterMax {
		return fmt.Errorf("--erase-after %v is outside 0 to %gh", f.eraseAfter, eraseAfterMax.Hours())
	}
	opt.EraseAfter = f.eraseAfter
	opt.Disks, err = setup.DiskPaths(f.disks)
	return err
}

// serveStorage is serveNode for a storage node.
func serveStorage(ctx context.Context, opt node.Options, configured *config.Config, server *web.Server) error {
	fatal := make(chan error, 1)
	opt.Fatal = func(err error) { fatal <- err }
	running, err := node.StartStorage(opt, configured)
	if err != nil {
		return err
	}
	log := opt.Logger
	log.Info("storage node is up", "id", opt.ID, "listen", opt.Listen, "data", opt.Data, "tls", configured != nil)
	if server != nil {
		startHTTP(server, running.Stats, running.Admit, log)
		defer server.Close()
	}
	go keepHosts(ctx, opt, configured, running.Members)
	go systemd.Supervise(ctx, func() systemd.Health {
		if err := running.Stats().Ready(); err != nil {
			return systemd.Health{Summary: err.Error()}
		}
		return systemd.Health{Serving: true, Summary: fmt.Sprintf("storage node %s reports to the leader", opt.ID)}
	}, log)
	return awaitStop(ctx, fatal, running, log)
}

// awaitStorage describes a storage node that has joined, and waits until the leader has its disks if it runs.
func awaitStorage(c *cobra.Command, n *setup.Node) error {
	text := "This machine is enrolled as a storage node.\n"
	if n.Resumed {
		text = "This machine was enrolled as a storage node before, and keeps its keys.\n"
	}
	if text += nodeText(n); len(n.Config.Disks()) == 0 {
		text += "Give it disks with: dfs disk add DIR" + configArgument(c) + "\n"
	}
	if err := say(c, text); err != nil || !n.Started {
		return err
	}
	if err := n.AwaitDisks(c.Context()); err != nil {
		return err
	}
	return say(c, "node "+n.ID+" is part of the pool (see: dfs disk ls)\n")
}
