package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/auth/access"
	"dfs/internal/fileserver"
)

func newPoolCommand() *cobra.Command {
	c := &cobra.Command{Use: "pool", Short: "enable, show and configure the pool of disks for large files",
		Example: "  dfs pool enable --copies 2\n  dfs pool status"}
	wait := leaderGroup(c)
	c.AddCommand(newPoolEnableCommand(wait), newPoolSetCommand(wait), newPoolStatusCommand(wait), newPoolKeepCommand(wait),
		operate(&cobra.Command{Use: "resume [CLUSTER]", Short: "let the pool free space again",
			Long: `The pool frees nothing after dfs node recover, or once its collector has found a contradiction.
Run dfs fsck and dfs pool status --lost first. This command accepts what they report.`,
			Example: "  dfs fsck && dfs pool resume",
		}, 0, wait, func(ctx context.Context, o *operator) error {
			return o.changed("the pool frees space")(o.client.ResumePool(ctx))
		}))
	return c
}

// addPoolSettings defines the flags of dfs pool enable and dfs pool set.
func addPoolSettings(c *cobra.Command) *admin.PoolSettings {
	s := new(admin.PoolSettings)
	c.Flags().Uint32Var(&s.Copies, "copies", 0, "the number `N` of nodes that store each piece (at first 3)")
	durationVar(c.Flags(), &s.HealAfter, "heal-after", 0,
		"how long a node may be silent before its data is copied again (at first 10m)")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		switch {
		case c.Flags().Changed("copies") && s.Copies < 2:
			return usage(c, fmt.Errorf("--copies %d would lose data with the first disk: give 2 or more", s.Copies))
		case c.Flags().Changed("heal-after") && (s.HealAfter <= 0 || s.HealAfter%time.Second != 0):
			return usage(c, fmt.Errorf("--heal-after %v: give one or more whole seconds, such as 10m", s.HealAfter))
		}
		return nil
	}
	return s
}

func newPoolEnableCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "enable [CLUSTER]", Short: "start keeping large files on the pool's disks",
		Long: `Keep the contents of large files on the disks from dfs disk add. Existing files move in the background.
This cannot be undone. Upgrade every node and every full mount first.`,
		Example: "  dfs pool enable\n  dfs pool enable --copies 2    # two boxes and a witness"}
	s := addPoolSettings(c)
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		const result = "the pool is enabled; large files move to it in the background (see: dfs pool status)"
		return o.changed(result)(o.client.EnablePool(ctx, *s))
	})
}

func newPoolSetCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "set [CLUSTER]", Short: "change the number of copies, or the wait before healing",
		Example: "  dfs pool set --copies 3\n  dfs pool set --heal-after 1d    # before a box goes away for repair"}
	s := addPoolSettings(c)
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		if *s == (admin.PoolSettings{}) {
			return usage(c, errors.New("nothing to set: give --copies or --heal-after"))
		}
		return o.changed("the settings are in effect (see: dfs pool status)")(o.client.SetPool(ctx, *s))
	})
}

func newPoolKeepCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "keep [CLUSTER] PATH", Short: "keep a file or a tree in the store",
		Long: `Mark a file or a tree as staying in the store, and move its data back from the pool. New files inherit the mark
from their directory. PATH starts at the root of dfs. If the command is interrupted, repeat it.`,
		Example: "  dfs pool keep /vm\n  dfs pool keep --undo /vm"}
	undo := c.Flags().Bool("undo", false, "clear the marks, so that the data moves to the pool")
	return operate(c, 1, wait, func(ctx context.Context, o *operator) error {
		path, err := rootedPath(c, o.operands[0])
		if err != nil {
			return err
		}
		if o.usesTLS() {
			if err := access.CheckBlocks(o.target.Credentials.Identity(), c.CommandPath()); err != nil {
				return err
			}
		}
		cl, err := o.cluster().Dial(ctx)
		if err != nil {
			return err
		}
		defer cl.Close()
		result := path + " stays in the store"
		if *undo {
			result = path + " moves to the pool in the background"
		}
		return o.changed(result)(nil, fileserver.Keep(ctx, cl, path, *undo))
	})
}
