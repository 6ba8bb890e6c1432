package salvage

import (
	"context"
	"fmt"
	"time"

	"dfs/recovery/salvage/source"
)

// prepareStandby is prepareTree for a standby. The live files get the origin of a run without a store, so that either
// run continues the other.
func (c *copier) prepareStandby(ctx context.Context, src *source.Source, opt Options) (origin, walk, error) {
	age := "of unknown age"
	if written := src.Store.Log.Kept.Time; !written.IsZero() {
		age = fmt.Sprintf("as of %s (%v ago)", timeText(written), max(0, time.Since(written)).Round(time.Second))
	}
	c.tally.report.Standby = src.Standby
	c.tally.warnf("the names come from the standby %s, %s; dfs node adopt --data EMPTY_DIR with the same --disk flags "+
		"brings the box back from it", src.Standby, age)
	from, walk, err := c.prepareTree(ctx, src, opt)
	if opt.Snapshot == "" {
		from = origin{Disks: diskIDs(src.Pool), DamagedStore: from.DamagedStore}
	}
	return from, walk, err
}

// pooledBesideTree is the walk that follows a standby's tree, once that is counted.
func (c *copier) pooledBesideTree(src *source.Source) walk {
	return func(ctx context.Context, emit func(step) error) error {
		return c.copyPooled(ctx, src.Pool, emit, func(f *source.PooledFile) bool {
			var isWhole bool
			c.tally.update(func(*Report) { isWhole = c.tally.whole.has(f.Ino) })
			if isWhole && c.dest.DamagedStore == "" && src.Store.Knows(f) {
				return false
			}
			c.tally.warnf("%s has the pool's files that are newer than the standby, removed, or not whole in it; %s",
				byInodeName, withoutStore)
			return true
		})
	}
}
