// Package verify reads a repository's objects back, and records damage there for the next run to repair.
// It needs no key and takes no lock.
package verify

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/internal/base/flow"
)

// saveWait bounds the saving of findings after an interruption.
const saveWait = 10 * time.Second

const notRecorded = "warning: the findings are not recorded, so backup and prune will not know them: %v"

// Options of a verification.
type Options struct {
	// Fraction is the part of the bytes to read again, from 0 to 1. The objects that have waited longest come first.
	// Objects that were never read back are always read.
	Fraction float64
	// BytesMin is read again even if Fraction is less.
	BytesMin int64
	// NoPacks checks only the sizes of packs.
	NoPacks bool
	// Since, unless it is zero, names a root. Earlier roots that have been verified are then read only in their turn,
	// and the findings say which objects they need. Any damage, or an unconfirmed manifest, has every root read.
	Since format.Name
	// Decoder, unless it is nil, also decodes the objects that are read, as far as it has a key. A wrong key gives
	// KindAccess.
	Decoder *archive.Decoder
	flow.Reporter
}

// Result is the state of a repository, including what earlier verifications have found.
type Result struct {
	Backups []repo.Backup // oldest first
	Damaged []format.Name // the copies that are missing or damaged
	Found   []format.Name // those of Damaged that no earlier verification has recorded
	Read    uint64        // bytes
	Size    uint64        // bytes of all objects
	Partial bool          // Options.Since has applied, so Backups may omit earlier ones. No damage is known
}

// Run verifies a repository. Damage is in the result, and is no error.
func Run(ctx context.Context, r *repo.Repository, o Options) (result Result, _ error) {
	v, err := r.Inventory(ctx)
	if err != nil {
		return result, err
	}
	c, err := readContents(ctx, v, o.Since)
	if err == nil && c.partial && !c.isIntact(v) {
		// Only the roots name an object that is unlisted or has no finding, and such an object needs its turn too.
		c, err = readContents(ctx, v, format.Name{})
	}
	if err != nil {
		return result, err
	}
	known := map[format.Name]bool{}
	for n, finding := range v.Checks {
		if finding.Damaged {
			known[n] = true
		}
	}
	d, err := newDecoding(ctx, r, v.Names(format.KindRoot), o.Decoder)
	if err != nil {
		return result, err
	}
	if result.Read, err = v.ReadBack(ctx, choose(v, c.needed, o), d.inspect, o.Reporter); err != nil {
		saving, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveWait)
		defer cancel()
		return result, cmp.Or(err, d.record(saving, v, o.Reporter), v.SaveChecks(saving))
	}
	wrongKey := d.record(ctx, v, o.Reporter)
	if c, err = assess(ctx, r, v, c); err != nil {
		return result, err
	}
	result.Backups, result.Partial = c.backups, c.partial
	result.Damaged = unsound(v, c.needed)
	for _, size := range v.Sizes {
		result.Size += uint64(size)
	}
	for _, n := range result.Damaged {
		if v.Record(n, true); !known[n] {
			result.Found = append(result.Found, n)
		}
	}
	if err := v.SaveChecks(ctx); err != nil {
		o.Noticef(notRecorded, err)
	}
	return result, wrongKey
}

// contents is what a repository should hold.
type contents struct {
	backups []repo.Backup         // those whose roots were read
	needed  map[format.Name]int64 // every copy, with its size or 0
	partial bool                  // the findings stand in for some roots
}

func (c contents) need(s format.Stored) {
	for _, n := range s.Copies() {
		c.needed[n] = s.Size
	}
}

// isIntact reports whether the inventory knows of no damage.
func (c contents) isIntact(v *repo.Inventory) bool {
	isDamaged := func(b repo.Backup) bool { return b.Err != nil }
	return !slices.ContainsFunc(c.backups, isDamaged) && len(unsound(v, c.needed)) == 0
}

// readContents reads the roots. since is as in Options.
func readContents(ctx context.Context, v *repo.Inventory, since format.Name) (contents, error) {
	c := contents{needed: map[format.Name]int64{}}
	c.partial = since.Kind == format.KindRoot && v.Sizes[since] > 0 && v.Manifest.Coverage == format.Exhaustive
	if c.partial {
		for n := range v.Checks {
			c.needed[n] = 0
		}
	}
	c.need(repo.Config())
	for _, n := range v.Names(format.KindRoot) {
		c.need(format.Stored{Name: n, Twice: true})
		if verified := v.Checks[n].Round > 0; c.partial && verified && n.Number < since.Number {
			continue
		}
		b, root, err := v.Backup(ctx, n)
		if err != nil {
			return c, err
		}
		c.backups = append(c.backups, b)
		if root == nil {
			continue
		}
		for s := range root.Objects() {
			c.need(s)
		}
	}
	return c, nil
}

// assess brings c up to date. If anything is damaged, it reads every root to learn which backups are affected.
// It repeats that until the known roots have stayed the same, because a run or a prune may be at work.
func assess(ctx context.Context, r *repo.Repository, v *repo.Inventory, c contents) (_ contents, err error) {
	outdated := !c.isIntact(v)
	for {
		if outdated {
			if c, err = readContents(ctx, v, format.Name{}); err != nil {
				return c, err
			}
		}
		if outdated, err = updateRoots(ctx, r, v); !outdated {
			return c, err
		}
	}
}

// updateRoots adds no backup, because the inventory lacks the objects of a new one.
func updateRoots(ctx context.Context, r *repo.Repository, v *repo.Inventory) (changed bool, _ error) {
	now, err := r.List(ctx, format.KindRoot)
	if err != nil {
		return false, err
	}
	for _, root := range v.Names(format.KindRoot) {
		for _, n := range []format.Name{root, root.Copy(true)} {
			size, exists := now.Sizes[n]
			old, existed := v.Sizes[n]
			changed = changed || size != old || exists != existed
			if v.Sizes[n] = size; !exists {
				delete(v.Sizes, n)
			}
		}
	}
	return changed, nil
}

func choose(v *repo.Inventory, needed map[format.Name]int64, o Options) []format.Name {
	names := slices.SortedFunc(maps.Keys(needed), func(a, b format.Name) int {
		return cmp.Or(cmp.Compare(v.Checks[a].Round, v.Checks[b].Round), a.Compare(b))
	})
	names = slices.DeleteFunc(names, func(n format.Name) bool {
		return v.Sizes[n] == 0 || o.NoPacks && n.Kind == format.KindPack
	})
	var budget float64
	for _, n := range names {
		budget += o.Fraction * float64(v.Sizes[n])
	}
	budget = max(budget, float64(o.BytesMin))
	for i, n := range names {
		if v.Checks[n].Round > 0 {
			if budget <= 0 {
				return names[:i]
			}
			budget -= float64(v.Sizes[n])
		}
	}
	return names
}

func unsound(v *repo.Inventory, needed map[format.Name]int64) (names []format.Name) {
	for n, size := range needed {
		if !v.Sound(n, size) {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, format.Name.Compare)
	return names
}
