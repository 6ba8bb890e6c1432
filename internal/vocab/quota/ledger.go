package quota

import (
	"maps"
	"slices"
)

// Tree is one entry of the ledger. After the removal of its limit, the entry stays until no label names the tree.
type Tree struct {
	Within uint64
	Limit  Amount
	Own    Amount // without the trees inside
}

// Ledger is the sum of all labels. The zero value is empty.
type Ledger struct {
	Trees map[uint64]Tree
	Walks map[uint64]uint64 // the directories whose entries await a tree, with that tree
}

// Clone returns an independent copy.
func (l *Ledger) Clone() Ledger { return Ledger{maps.Clone(l.Trees), maps.Clone(l.Walks)} }

func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (l *Ledger) apply(e event) {
	switch tree, known := l.Trees[e.id]; e.kind {
	case eventCharge:
		tree.Own = tree.Own.Plus(e.Amount)
		put(&l.Trees, e.id, tree)
		l.prune(e.id)
	case eventLimit:
		if known || !e.IsZero() {
			put(&l.Trees, e.id, Tree{e.other, e.Amount, tree.Own})
			l.prune(e.id)
			l.prune(tree.Within)
		}
	case eventWalk:
		put(&l.Walks, e.id, e.other)
	case eventWalkDone:
		delete(l.Walks, e.id)
	case eventReset:
		*l = Ledger{}
	}
}

// prune deletes a tree that has no limit and no contents.
func (l *Ledger) prune(id uint64) {
	tree, known := l.Trees[id]
	if !known || !tree.Limit.IsZero() || !tree.Own.IsZero() {
		return
	}
	for _, inner := range l.Trees {
		if inner.Within == id {
			return
		}
	}
	delete(l.Trees, id)
	l.prune(tree.Within)
}

// Removed lists the trees that have no limit any more, but that labels still name, in ascending order. Their tops look
// like any other directory. So whoever rebuilds a ledger must call Redeclare for them after all inodes are charged.
func (l *Ledger) Removed() (ids []uint64) {
	for id, tree := range l.Trees {
		for _, named := range [...]uint64{id, tree.Within} {
			if named != 0 && l.Trees[named].Limit.IsZero() {
				ids = append(ids, named)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// chain lists a tree and those around it. Unfinished walks can leave a loop, which ends the list.
func (l *Ledger) chain(id uint64) (ids []uint64) {
	for ; id != 0 && !slices.Contains(ids, id); id = l.Trees[id].Within {
		ids = append(ids, id)
	}
	return ids
}

// charged lists the trees in which an account needs room.
func (l *Ledger) charged(a Account) []uint64 {
	from := l.chain(a.From)
	return slices.DeleteFunc(l.chain(a.Tree), func(id uint64) bool { return slices.Contains(from, id) })
}

// Used returns the use of each tree, with the trees inside.
func (l *Ledger) Used() map[uint64]Amount {
	used := make(map[uint64]Amount, len(l.Trees))
	for id, tree := range l.Trees {
		for _, outer := range l.chain(id) {
			used[outer] = used[outer].Plus(tree.Own)
		}
	}
	return used
}

// Counting reports whether a walk has yet to bring inodes into a tree.
func (l *Ledger) Counting(id uint64) bool {
	for _, tree := range l.Walks {
		if slices.Contains(l.chain(tree), id) {
			return true
		}
	}
	return false
}

// Room returns what is left of a tree. Allowances count as free, because they can be recalled.
func (l *Ledger) Room(id uint64) Room {
	r := l.room(l.chain(id), l.Used())
	r.Counting = id != 0 && (l.Counting(id) || l.Trees[id].Limit.IsZero())
	return r
}

func (l *Ledger) room(ids []uint64, used map[uint64]Amount) Room {
	r := Room{Free: Amount{LimitMax, LimitMax}}
	for _, id := range ids {
		limit := l.Trees[id].Limit
		free := limit.Minus(used[id].Positive()).Positive()
		if limit.Blocks > 0 && free.Blocks < r.Free.Blocks {
			r.Limit.Blocks, r.Free.Blocks = limit.Blocks, free.Blocks
		}
		if limit.Files > 0 && free.Files < r.Free.Files {
			r.Limit.Files, r.Free.Files = limit.Files, free.Files
		}
	}
	return r
}
