package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"
)

func newStepDownCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "stepdown [CLUSTER]", Short: "pass leadership to another node",
		Long: `Pass leadership to another voter, for example away from a node with a slow disk or link.
Calls pause while the mounts reconnect. They keep their sessions, locks and dirty data.

To keep the leadership away from a small machine, put "avoid-leading: true" below "server:" in its dfs.yaml, and
restart its node.`,
		Example: "  dfs node stepdown\n  dfs node stepdown --to b",
	}
	to := c.Flags().String("to", "", "the `ID` of the next leader (default: the most current voter)")
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		leader, err := o.client.StepDown(ctx, *to)
		return o.printSuccess(err, "node %s is the leader\n", leader)
	})
}

func addAvoidLeadingFlag(c *cobra.Command, avoid *bool) {
	c.Flags().BoolVar(avoid, "avoid-leading", false, "hand the leadership on when another member can take it; for a small machine")
}
