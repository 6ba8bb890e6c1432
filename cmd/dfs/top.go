package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/top"
	"dfs/internal/base/escape"
)

func newTopCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "top [CLUSTER]", Short: "watch the throughput and latency of each mount, and contended files",
		Long: `Show each mount's throughput, operations and latency, and the files whose locks move most often
between mounts. Calls that the kernel serves from its caches are not counted. A question mark stands
for a figure that is unknown. Thin clients are measured by their node, without the network.

Keys: q quits, s changes the order, the arrows scroll. If the output is not a terminal, one sample is
printed as plain text.`,
		Example: "  dfs top 127.0.0.1:7470\n  dfs top --interval 10s | cat",
	}
	var interval time.Duration
	durationVar(c.Flags(), &interval, "interval", 2*time.Second, "the time between two samples, at least 1s")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if interval < time.Second {
			return usage(c, fmt.Errorf("--interval %v is too short, since mounts report once a second: give 1s or more", interval))
		}
		return nil
	}
	return operate(c, 0, new(2*time.Second), func(ctx context.Context, o *operator) error {
		if escape.IsTerminal(o.out) {
			return top.Run(ctx, o.client, interval, o.out)
		}
		return top.Print(ctx, o.client, interval, o.out)
	})
}
