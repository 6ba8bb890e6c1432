package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/manual"
)

func newCompareCommand() *cobra.Command {
	var wait time.Duration
	c := &cobra.Command{
		Use: "compare [CLUSTER]", Short: "check that all members have the same store",
		Long: `Check that all members have the same store and the same table of the pool, while the cluster is in use.
Data that is being written is compared again, for up to --wait. The exit code is 1 if the members differ.
dfs scrub checks the pool's data.

With --repair, a member that the majority outvotes copies from that majority. Without a majority, nothing changes.`,
		Example: "  dfs compare 127.0.0.1:7470\n  dfs compare --wait 5m 127.0.0.1:7470    # under heavy writes",
	}
	durationVar(c.Flags(), &wait, "wait", time.Minute, "how long to wait for the replicas to reach the same state")
	repairing := c.Flags().Bool("repair", false, "repair a member that the majority outvotes")
	return operate(c, 0, nil, func(ctx context.Context, o *operator) error {
		compare := o.client.Compare
		if *repairing {
			compare = o.client.CompareAndRepair
		}
		result, err := compare(ctx, wait, nil)
		if err != nil {
			return err
		}
		o.printComparison(result)
		return result.Err()
	})
}

func (o *operator) printComparison(result *admin.Comparison) {
	for _, node := range result.Repaired {
		o.printf("node %s was outvoted, and has copied from the others; test that machine's memory\n", node)
	}
	if len(result.States) > 0 {
		o.printf("state, with the pool's table:%s\n", copiesText(result.States))
	}
	for _, d := range result.Differences {
		o.printf("vdisk %#x chunk %d:%s\n", d.VDisk, d.Chunk, copiesText(d.Copies))
	}
	switch outvoted := strings.Join(result.Outvoted, ", "); {
	case result.Err() == nil:
		o.printf("%d replicas are identical: %d chunks\n", result.Replicas, result.Chunks)
	case result.Tied:
		o.printf("no majority shows which replica is right, so dfs overwrites none. Next: test each member's memory, "+
			"and run dfs fsck --node NODE for each; see %s\n", manual.Place{Guide: "recovery.md", Section: "Replicas that differ"})
	default:
		o.printf("the majority outvotes node %s. Next: test its memory, and run dfs compare --repair\n", outvoted)
	}
}

func copiesText(copies []admin.ChunkCopy) string {
	var text strings.Builder
	for _, c := range copies {
		if len(c.Hash) == 0 {
			fmt.Fprintf(&text, " %s none", c.Node)
		} else {
			fmt.Fprintf(&text, " %s %.8x@%d", c.Node, c.Hash, c.LastIndex)
		}
	}
	return text.String()
}
