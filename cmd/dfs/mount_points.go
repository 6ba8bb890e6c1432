package main

import (
	"context"

	"github.com/spf13/cobra"

	"dfs/host/mountpoint"
	"dfs/host/systemd"
	"dfs/internal/base/escape"
)

func newProtectMountPointsCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "protect-mount-points", Short: "make bare mount points immutable; dfs-mount-points.service runs this",
		Hidden: true, Args: noArgs,
	}
	undo := c.Flags().Bool("undo", false, "make them all writable again")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return mountpoint.Protect(mountpoint.LinksDir, func() []mountpoint.Point {
			if *undo {
				return nil
			}
			return mountpoint.Listed(c.Context())
		})
	}
	return c
}

func newRestartDeadMountCommand() *cobra.Command {
	return &cobra.Command{
		Use: "restart-dead-mount DIR", Short: "restart a mount of fstab when it dies; dfs-restart@.service runs this",
		Hidden: true, Args: exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if dead, err := mountpoint.AwaitDeath(c.Context(), args[0]); !dead {
				return err
			}
			c.PrintErrln(escape.Sprintf("the process of the mount at %s has died: mounting again", args[0]))
			return systemd.RestartFstabMount(context.WithoutCancel(c.Context()), args[0]) // the restart stops this unit
		},
	}
}
