package save

import (
	"cmp"
	"context"
	"slices"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
)

// One run refreshes sparse packs with a tenth of the current bytes, or with the bytes of refreshPacksMin full packs.
const (
	refreshDivisor  = 10
	refreshPacksMin = 16
)

// chooseRefresh returns the packs whose current blocks are to be read from the cluster again: all lost packs, and the
// emptiest of those that are less than half current.
func (r *run) chooseRefresh(base *format.Root) map[format.ID]bool {
	current, total := make([]int64, len(base.Packs)), int64(0)
	for _, part := range base.Parts {
		for _, u := range part.Uses {
			i, _ := base.FindPack(u.Pack)
			current[i], total = current[i]+u.Bytes, total+u.Bytes
		}
	}
	inUse := func(i int) float64 { return float64(current[i]) / float64(base.Packs[i].Size) }
	chosen := map[format.ID]bool{}
	var sparse []int
	for i, p := range base.Packs {
		if !r.inventory.Usable(p.Stored()) {
			chosen[p.ID] = true
		} else if inUse(i) < 0.5 {
			sparse = append(sparse, i)
		}
	}
	if len(chosen) > 0 {
		r.Noticef("repairing: backup %d has lost %d of its packs, so this run reads their blocks again",
			r.newest.Number, len(chosen))
	}
	slices.SortFunc(sparse, func(a, b int) int { return cmp.Compare(inUse(a), inUse(b)) })
	budget := max(total/refreshDivisor, refreshPacksMin*int64(r.PackBytes))
	for _, i := range sparse {
		if budget -= current[i]; budget >= 0 {
			chosen[base.Packs[i].ID] = true
		}
	}
	return chosen
}

// repairCopies writes each missing or damaged copy again from its twin. That repairs older backups too.
func (r *run) repairCopies(ctx context.Context) error {
	v := r.inventory
	suspects := []format.Stored{}
	for _, n := range append(v.Names(format.KindConfig), v.Names(format.KindRoot)...) {
		suspects = append(suspects, format.Stored{Name: n, Twice: true})
	}
	for n, finding := range v.Checks {
		if finding.Damaged { // an object without a twin has no sound copy then
			suspects = append(suspects, format.Stored{Name: n.Copy(false), Twice: true})
		}
	}
	if r.base != nil {
		suspects = slices.AppendSeq(suspects, r.base.Objects())
	}
	for _, s := range suspects {
		for _, n := range s.Copies() {
			if !v.Sound(n, s.Size) && v.Usable(s) {
				if err := r.repairCopy(ctx, n); err != nil {
					return err
				}
			}
		}
	}
	return v.SaveChecks(ctx)
}

func (r *run) repairCopy(ctx context.Context, n format.Name) error {
	twin := n.Copy(!n.Second)
	b, err := r.repo.ReadCopy(ctx, twin)
	if errors.Is(err, errors.KindCorrupt) {
		r.inventory.Record(twin, true)
		return nil
	} else if err != nil {
		return err
	}
	if err := r.repo.Put(ctx, format.Stored{Name: n}, b); err != nil {
		return err
	}
	r.Noticef("repaired %s from its other copy", n)
	r.inventory.Sizes[n] = int64(len(b))
	r.inventory.Forget(n)
	r.result.Repaired = true
	return nil
}
