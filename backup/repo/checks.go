package repo

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

// packsAtOnce bounds the memory of ReadBack.
const packsAtOnce = 3

// readChecks merges all stored findings. A lost object of findings only causes packs to be read again.
func (v *Inventory) readChecks(ctx context.Context) error {
	for _, name := range v.Names(format.KindChecks) {
		var checks format.Checks
		b, err := v.repo.ReadCopy(ctx, name)
		if err == nil {
			checks, err = format.DecodeChecks(name, b)
		}
		if err != nil && !errors.Is(err, errors.KindCorrupt) {
			return err
		}
		if len(v.Checks) == 0 && checks != nil {
			v.Checks = checks
		}
		for n, f := range checks {
			if old := v.Checks[n]; f.Round > old.Round || f.Round == old.Round && f.Damaged {
				v.Checks[n] = f
			}
			v.round = max(v.round, f.Round+1)
		}
	}
	return nil
}

// Record notes a finding, for SaveChecks.
func (v *Inventory) Record(n format.Name, damaged bool) {
	v.Checks[n], v.changed = format.Finding{Round: v.round, Damaged: damaged}, true
}

// Forget removes a finding, for SaveChecks.
func (v *Inventory) Forget(n format.Name) {
	delete(v.Checks, n)
	v.changed = true
}

// SaveChecks replaces the findings that the inventory has read. Findings that others have stored since then stay.
func (v *Inventory) SaveChecks(ctx context.Context) error {
	if !v.changed {
		return nil
	}
	name := format.Name{Kind: format.KindChecks, ID: format.NewID()}
	b := v.Checks.Encode(name)
	if err := v.repo.putUrgently(ctx, name.String(), b); err != nil {
		return err
	}
	for _, old := range v.Names(format.KindChecks) {
		if err := v.repo.Target.Delete(ctx, old.String()); err != nil {
			return err
		}
		delete(v.Sizes, old)
	}
	v.Sizes[name], v.changed = int64(len(b)), false
	return nil
}

// ReadBack reads copies in full, and records the findings. It returns the number of bytes read.
// inspect, unless it is nil, gets each copy whose checksum fits. Its calls may be concurrent.
func (v *Inventory) ReadBack(ctx context.Context, names []format.Name, inspect func(format.Name, []byte),
	report flow.Reporter,
) (uint64, error) {
	var done, total uint64
	for _, n := range names {
		total += uint64(v.Sizes[n])
	}
	var mu sync.Mutex
	g, reading := errgroup.WithContext(ctx)
	g.SetLimit(packsAtOnce)
	for _, n := range names {
		g.Go(func() error {
			b, err := v.repo.ReadCopy(reading, n)
			if err != nil && !errors.Is(err, errors.KindCorrupt) {
				return err
			}
			if err == nil && inspect != nil {
				inspect(n, b)
			}
			mu.Lock()
			defer mu.Unlock()
			v.Record(n, err != nil)
			done += uint64(v.Sizes[n])
			report.Advance(done, total)
			return nil
		})
	}
	err := g.Wait()
	return done, err
}
