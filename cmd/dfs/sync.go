package main

import (
	"github.com/spf13/cobra"

	"dfs/fileserver/mounting"
)

func newSyncCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "sync DIR",
		Short: "wait until a mount's changes are durable",
		Long: `Wait until everything written through the mount that has DIR is durable on a majority of the nodes.
The command fails if the changes cannot be sent, if some were lost, or if DIR is not in a dfs mount.
sync(1) may succeed in all these cases.`,
		Example: "  dfs sync /mnt/dfs",
		Args:    exactArgs(1),
		RunE:    func(c *cobra.Command, args []string) error { return mounting.Sync(c.Context(), args[0]) },
	}
}
