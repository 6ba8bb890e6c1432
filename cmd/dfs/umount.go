package main

import (
	stderrors "errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/fileserver/mounting"
)

func newUmountCommand() *cobra.Command {
	var opt mounting.UnmountOptions
	c := &cobra.Command{
		Use:   "umount DIR",
		Short: "make a mount's changes durable, then unmount it",
		Long: `Make everything written through the mount at DIR durable on a majority of the nodes, then
detach it. A running rescue finishes first. If changes would be lost, the mount stays, and
the error names their files. umount(8) does the same once dfs install-helpers has been run.`,
		Example: "  dfs umount /mnt/dfs\n  dfs umount --wait 10s /mnt/dfs",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			err := mounting.Unmount(c.Context(), args[0], opt)
			if stderrors.Is(err, mounting.ErrUnflushed) {
				return fmt.Errorf("%w; see `dfs status`, try again, or leave the unsent files to the next mount with --force", err)
			}
			return err
		},
	}
	durationVar(c.Flags(), &opt.Wait, "wait", time.Minute, "how long to wait for the flush and a running rescue")
	c.Flags().BoolVar(&opt.Lazy, "lazy", false, "detach a mount that is in use; it ends when no program uses it")
	c.Flags().BoolVar(&opt.Force, "force", false, "unmount even if the flush fails; the next mount rescues the unsent files")
	return c
}
