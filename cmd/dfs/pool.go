package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"dfs/fileserver"
	"dfs/internal/auth/access"
)

func newPoolCommand() *cobra.Command {
	c := &cobra.Command{Use: "pool", Short: "enable, show and configure the pool of disks for large files",
		Example: "  dfs pool enable --parity 1\n  dfs pool status"}
	wait := leaderGroup(c)
	c.AddCommand(newPoolEnableCommand(wait), newPoolSetCommand(wait), newPoolStatusCommand(wait), newPoolKeepCommand(wait),
		newPoolNarrowCommand(wait), newPoolResumeCommand(wait))
	return c
}

func newPoolResumeCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "resume [CLUSTER]", Short: "let the pool free space again",
		Long: `The pool frees nothing after dfs node recover, until dfs fsck passes, or once its collector has found a contradiction.
Run dfs fsck and dfs pool status --lost first. This command accepts the losses that they report.

The files are read-only while the pool's disks hold data that the store does not know. If a newer store or standby
exists, take that instead: --accept-old-store permanently erases that data, and a newer standby.`,
		Example: "  dfs fsck && dfs pool resume"}
	accepts := c.Flags().Bool("accept-old-store", false, "go on with a store that is older than the pool's disks")
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		resume := o.client.ResumePool
		if *accepts {
			resume = o.client.AcceptOldStore
		}
		return o.changed("the pool frees space")(resume(ctx))
	})
}

func newPoolNarrowCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{Use: "narrow [CLUSTER]", Short: "start or postpone rewriting data for fewer nodes",
		Long: `If no disk can take a lost disk's shards, the data waits for that disk or for a new one. Narrowing rewrites the data
in layouts that need fewer nodes and more space. It stops when a tenth of the pool is left.

Data without any redundancy starts to narrow by itself after three days. A new disk is much cheaper.`,
		Example: "  dfs pool narrow             # the box will not come back\n" +
			"  dfs pool narrow --in 14d    # the new disk is on its way"}
	var delay time.Duration
	durationVar(c.Flags(), &delay, "in", 0, "wait this much longer, instead of starting now")
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		result := "narrowing is ordered (see: dfs pool status)"
		if delay > 0 {
			result = "narrowing is postponed (see: dfs pool status)"
		}
		return o.changed(result)(o.client.NarrowPool(ctx, delay))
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
