package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/blockstore"
	"dfs/internal/base/parse"
	"dfs/recovery/diskuse"
	"dfs/wal"
)

// snapshotSpaceReport is the output of dfs snapshot space --json.
type snapshotSpaceReport struct {
	Snapshots  []string `json:"snapshots"`
	Bytes      uint64   `json:"bytes"`
	StoreBytes uint64   `json:"store_bytes"`
	PoolBytes  uint64   `json:"pool_bytes"`
}

func newSnapshotSpaceCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "space [CLUSTER] NAME...", Short: "show what removing some snapshots together would free",
		Long: `Show what dfs snapshot rm with the same arguments would free, in the store and in the pool. That
includes the space that these snapshots share only with each other. Copies are not counted.`,
		Example: "  dfs snapshot space monday tuesday",
	}
	asJSON := c.Flags().Bool("json", false, "print the result as JSON")
	return operateOnSnapshots(c, wait, func(ctx context.Context, o *operator, names []string) error {
		source, err := o.cluster().OpenSnapshots(ctx)
		if err != nil {
			return err
		}
		defer source.Close()
		views := make([]blockstore.View, len(names))
		for i, name := range names {
			if views[i], err = source.View(ctx, name); err != nil {
				return err
			}
		}
		return o.withCurrentView(ctx, source, "space", func(now blockstore.View) error {
			freed, err := diskuse.Freed(ctx, source.Logical(), views, now)
			if err != nil {
				return err
			}
			stored, pooled := uint64(freed.Store)*wal.BlockSize, uint64(freed.Pool)*wal.BlockSize
			if *asJSON {
				return o.printJSON(snapshotSpaceReport{names, stored + pooled, stored, pooled})
			}
			o.printf("removing %s would free %s", strings.Join(names, ", "), parse.SizeText(stored+pooled))
			if source.Pool != nil {
				o.printf(": %s in the store and %s in the pool", parse.SizeText(stored), parse.SizeText(pooled))
			}
			o.printf("\n")
			return nil
		})
	})
}
