package standby

import (
	"testing"
	"time"

	"dfs/internal/space/diskspace"
)

func TestOnlyAWorkingStandbyLimitsTheStore(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*box)
		want   int64
	}{
		"none":    {func(*box) {}, diskspace.NoLimit},
		"a draft": {func(b *box) { b.add(1, asDraft) }, diskspace.NoLimit},
		"one that has just grown": {func(b *box) {
			b.add(1).progress.UsedBytes = 2 * gib
			b.disks[0].freeBytes, b.disks[0].withheldBytes = 8*gib, gib
		}, 9 * gib},
		"a working one":         {func(b *box) { b.add(1); b.disks[0].freeBytes, b.disks[0].withheldBytes = 8*gib, gib }, 9 * gib},
		"one that starts":       {func(b *box) { b.add(1, with(unjudged)) }, diskspace.PresentCapacity},
		"an unmeasured one":     {func(b *box) { b.add(1, unmeasured) }, diskspace.PresentCapacity},
		"a disk that opens":     {func(b *box) { b.remember(1, time.Second) }, diskspace.PresentCapacity},
		"a missing disk":        {func(b *box) { b.remember(1, time.Minute) }, diskspace.NoLimit},
		"a stopped one":         {func(b *box) { b.add(1, pausedFor(time.Minute)) }, diskspace.NoLimit},
		"a silent one":          {func(b *box) { b.add(1, pausedFor(silenceMax)) }, diskspace.NoLimit},
		"one that is ahead":     {func(b *box) { b.add(1, with(ahead)) }, diskspace.NoLimit},
		"beside a second voter": {func(b *box) { b.add(1); b.isLone = false }, diskspace.NoLimit},
	} {
		b := newBox()
		c.change(b)
		if got, _ := b.storeLimit(b.situation); got != c.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, c.want)
		}
	}
}
