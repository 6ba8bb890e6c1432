package autocheck

import (
	"context"
	"time"

	"dfs/internal/base/pace"
	"dfs/internal/client/checkrecord"
	"dfs/internal/client/compare"
)

const (
	// pageChunks are read between two rests: at most 32 MiB without snapshots.
	pageChunks = 32
	// pagePatience is how long the chunks of one page are asked for again while they are being written.
	pagePatience = 5 * time.Second
	// saveInterval is the most work that a change of leader loses.
	saveInterval = 5 * time.Minute
	// stretchTimeout ends the wait for a member that hangs.
	stretchTimeout = time.Hour
)

// runCompare continues the comparison to the last chunk, in stretches of saveInterval.
func (r *Runner) runCompare(ctx context.Context, _ checkrecord.Record) error {
	for ended := false; !ended; {
		bounded, cancel := context.WithTimeout(ctx, stretchTimeout)
		err := r.WithMembers(bounded, func(members []compare.Member) (err error) {
			ended, err = r.compareStretch(bounded, members)
			return err
		})
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *Runner) compareStretch(ctx context.Context, members []compare.Member) (ended bool, _ error) {
	if len(members) == 1 {
		return true, r.update(ctx, func(record *checkrecord.Record) { endComparison(&record.Compare, checkrecord.Findings{}) })
	}
	before, err := In(r.Replica)
	if err != nil {
		return false, err
	}
	pass := before.Compare.Pass
	// A member that joins after a tie is a copy of one side, and no witness. So only the owner repairs after a tie.
	c := &compare.Comparer{Members: members, SkipDamaged: true, Repair: !pass.Differs() && !before.Compare.Tied}
	if pass.After, err = comparePages(ctx, c, pass); err != nil {
		return false, err
	}
	pass.Findings = pass.Plus(c.Findings())
	pass.Tied = pass.Tied || pass.Differs() && before.Compare.Tied
	ended = pass.After == nil
	err = r.update(ctx, func(record *checkrecord.Record) {
		switch stored := &record.Compare; {
		case !stored.Ended.Equal(before.Compare.Ended): // the owner has compared everything meanwhile
			ended = true
		case ended:
			endComparison(stored, pass.Findings)
		default:
			stored.Pass = pass
			stored.Attempts = checkrecord.Attempts{Due: stored.Due, Attempted: time.Now(), Setbacks: 1, Unfinished: 1}
		}
	})
	return ended, err
}

// comparePages works for saveInterval, and returns where to go on, or nil at the end.
func comparePages(ctx context.Context, c *compare.Comparer, pass checkrecord.Pass) (after *compare.Chunk, err error) {
	after = pass.After
	pacer := pace.Start()
	if err := c.CompareStates(ctx); err != nil {
		return nil, err
	}
	for began := time.Now(); ; {
		pacer.Rest(ctx)
		c.Patience = pagePatience
		after, err = c.ComparePage(ctx, after, pageChunks)
		isFirstDifference := !pass.Differs() && c.Findings().Differs() // an error on a later page must not lose it
		if err != nil || after == nil || isFirstDifference || time.Since(began) >= saveInterval {
			return after, err
		}
	}
}
