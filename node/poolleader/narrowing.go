package poolleader

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/wire/poolpb"
	"dfs/node/catalog"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// countdownLagMax is the most of the countdown to narrowing that an election loses. The countdown measures the time
// for which a leader has seen the data exposed, so it needs no time of day, and stands still while the boxes are off.
const countdownLagMax = 10 * time.Minute

var narrowingKind = catalog.Kind[healing.Narrowing]{Prefix: "pool/narrowing", Magic: "dfs-pool-narrowing", Format: 1,
	Remedy: "dfs pool narrow replaces it"}

// Narrow implements poolpb.PoolAdminServer.
func (s adminService) Narrow(ctx context.Context, in *poolpb.NarrowRequest) (*poolpb.ChangeResponse, error) {
	if in.InSeconds > healAfterDaysMax*24*3600 {
		return nil, errors.New(errors.KindInvalid, "--in is at most %d days", healAfterDaysMax)
	}
	return s.change(ctx, func(t *term) ([]string, error) {
		tab, disks := t.survey()
		if !enabled(tab) {
			return nil, errNotEnabled()
		}
		disks = withoutSilentDisks(tab, disks)
		waiting := healing.Next(tab, disks, healing.Narrowing{})
		switch {
		case waiting.AwaitDiskBlocks == 0:
			return nil, errors.New(errors.KindInvalid,
				"no data waits for a disk, so there is nothing to narrow (see: dfs pool status)")
		case in.InSeconds > 0:
			return t.postponeNarrowing(ctx, waiting, time.Duration(in.InSeconds)*time.Second)
		}
		return t.startNarrowing(ctx, tab, disks)
	})
}

func (t *term) postponeNarrowing(ctx context.Context, waiting healing.Plan, delay time.Duration) ([]string, error) {
	var notes []string
	if waiting.ExposedBlocks == 0 {
		notes = []string{"the data still has redundancy, so it narrows only if you run dfs pool narrow"}
	}
	return notes, t.setNarrowing(ctx, healing.Narrowing{Left: delay})
}

func (t *term) startNarrowing(ctx context.Context, tab *table.Table, disks conditions) ([]string, error) {
	started := healing.Narrowing{Domains: countWorkingDomains(tab, disks)}
	plan := healing.Next(tab, disks, started)
	if !plan.Converting {
		return nil, errors.New(errors.KindNoSpace, "the pool is too full for narrower layouts: "+
			"remove some files or snapshots, or run dfs disk add DIR")
	}
	notes := []string{fmt.Sprintf("up to %s are rewritten; that stops when a tenth of the pool is left",
		parse.SizeText(plan.ConvertBlocks*slot.BlockSize))}
	var silenceSeconds uint64
	t.view(func(now *table.Table, _ uint64) { silenceSeconds = t.reports.healStartsIn(now) })
	if silenceSeconds > 0 {
		notes = append(notes, fmt.Sprintf("it begins in %v, when --heal-after has passed",
			time.Duration(silenceSeconds)*time.Second))
	}
	return notes, t.setNarrowing(ctx, started)
}

// narrowToListedDomains follows a command by which the operator has chosen the pool's failure domains or its parity.
// The decision does not cover a domain that is merely down.
func (t *term) narrowToListedDomains(ctx context.Context) error {
	tab, _ := t.survey()
	if !tab.Parity {
		return nil
	}
	next := t.currentNarrowing()
	next.Domains = countListedDomains(tab, nil)
	return t.setNarrowing(ctx, next)
}

// countListedDomains counts the failure domains with a disk that is in use and not leaving.
func countListedDomains(tab *table.Table, leaving []slot.DiskID) int {
	return countDomains(tab, func(d table.Disk) bool { return stays(tab, d, leaving) })
}

func stays(tab *table.Table, d table.Disk, leaving []slot.DiskID) bool {
	return tab.Uses(d) && !slices.Contains(leaving, d.ID)
}

func (t *term) currentNarrowing() healing.Narrowing {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.narrowing
}

func (t *term) setNarrowing(ctx context.Context, n healing.Narrowing) error {
	t.mu.Lock()
	t.narrowing = n
	t.mu.Unlock()
	return narrowingKind.Put(ctx, t.Replica, "", n, blockstore.AnyVersion)
}

// loadNarrowing runs before the term is published. The proof makes this replica apply the earlier terms' entries.
func (t *term) loadNarrowing(ctx context.Context) error {
	if err := t.Replica.ProveLeadership(ctx); err != nil {
		return err
	}
	stored := narrowingKind.Get(t.Replica, "")
	if stored.Err != nil {
		t.Log.Warn("the countdown to narrowing begins anew with each leader", "error", stored.Err)
	}
	t.narrowing = stored.Value
	return nil
}

// saveNarrowing brings the catalog up to date, apart from the countdown's last minutes.
func (t *term) saveNarrowing(ctx context.Context) error {
	stored := narrowingKind.Get(t.Replica, "")
	old, now := stored.Value, t.currentNarrowing()
	bothCount := old.Left > 0 && now.Left > 0 && old.Domains == now.Domains
	isRecent := old == now || bothCount && (old.Left-now.Left).Abs() < min(countdownLagMax, t.NarrowAfter/10)
	if isRecent || stored.Err != nil {
		return nil
	}
	return narrowingKind.Put(ctx, t.Replica, "", now, stored.Version)
}
