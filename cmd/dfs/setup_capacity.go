package main

import (
	"github.com/spf13/cobra"

	"dfs/host/setup"
	"dfs/internal/base/parse"
)

// warnOfCapacityDrop returns the setup.NodeOptions.CapacityDrop of dfs join.
func warnOfCapacityDrop(c *cobra.Command) func(setup.CapacityDrop) {
	return func(d setup.CapacityDrop) {
		c.PrintErrf("warning: this node lowers the cluster's capacity from %s to about %s, and %s is in use.\n"+
			"Every member holds the whole store, and the disk of %q is the smallest. The capacity returns when\n"+
			"that disk has more free space, or when node %s is removed (see: dfs node remove --help).\n\n",
			parse.SizeText(d.BeforeBytes), parse.SizeText(d.AfterBytes), parse.SizeText(d.UsedBytes),
			d.Node.Data, d.Node.ID)
	}
}
