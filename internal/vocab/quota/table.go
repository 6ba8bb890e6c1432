package quota

import (
	"maps"
	"slices"

	"dfs/internal/base/fields"
)

const (
	// A grant adds one part in spareDivisor of the free room to the claim, up to spareBlocksMax and spareFilesMax.
	spareDivisor, spareBlocksMax, spareFilesMax = 8, 1 << 18, 1 << 16
	// accountsMax bounds the allowances of one writer.
	accountsMax = 2 * TreesMax
	// marksMax is the number of recent snapshots whose ledger is kept.
	marksMax = 4
)

// Table is the part of the replicated state for quotas. The zero value is empty. It is not safe for concurrent use.
type Table struct {
	Ledger
	allowances map[uint64]map[Account]Amount // by writer
	marks      map[uint64]Ledger             // by log index
}

// Apply applies a writer's valid events. It refuses nothing, because the writer's calls have returned already.
func (t *Table) Apply(writer uint64, events Events) {
	for r := (fields.Reader{Rest: events}); r.More(); {
		switch e := readEvent(&r); e.kind {
		case eventRelease:
			t.EndWriter(writer)
		case eventSpend:
			held, account := t.allowances[writer], Account{e.id, e.other}
			if left := held[account].Minus(e.Amount).Positive(); left.IsZero() {
				delete(held, account)
			} else {
				held[account] = left
			}
		default:
			t.apply(e)
		}
	}
}

// EndWriter ends a writer's allowances.
func (t *Table) EndWriter(writer uint64) { delete(t.allowances, writer) }

// Offer returns how much a writer should be granted for a claim. Errors: ErrExceeded, ErrHeld.
func (t *Table) Offer(writer uint64, c Claim) (Amount, error) {
	return t.offer(writer, c, t.mayCharge)
}

// FitsBeside reports whether a claim would be granted if only these writers had allowances.
func (t *Table) FitsBeside(c Claim, writers []uint64) bool {
	rest := Table{Ledger: t.Ledger, allowances: map[uint64]map[Account]Amount{}}
	for _, writer := range writers {
		rest.allowances[writer] = t.allowances[writer]
	}
	_, err := rest.Offer(0, c)
	return err == nil
}

// mayCharge lists the trees that an allowance may still be charged to. An allowance outlives its tree, and can be spent
// again when that directory gets a new quota. Meanwhile the outer trees are unknown, so every tree counts.
func (t *Table) mayCharge(a Account) []uint64 {
	if t.isOrphan(a) {
		return slices.Collect(maps.Keys(t.Trees))
	}
	return t.charged(a)
}

func (t *Table) isOrphan(a Account) bool {
	_, known := t.Trees[a.Tree]
	return !known
}

// offer counts each allowance against the trees that treesOf returns for its account.
func (t *Table) offer(writer uint64, c Claim, treesOf func(Account) []uint64) (Amount, error) {
	trees, used := t.charged(c.Account), t.Used()
	if !t.room(trees, used).Free.Covers(c.Amount) {
		return Amount{}, ErrExceeded
	}
	for _, held := range t.allowances {
		for account, amount := range held {
			for _, id := range treesOf(account) {
				used[id] = used[id].Plus(amount)
			}
		}
	}
	spare := t.room(trees, used).Free.Minus(c.Amount)
	if !spare.Valid() || len(t.allowances[writer]) >= accountsMax {
		return Amount{}, ErrHeld
	}
	if c.Blocks > 0 {
		c.Blocks += min(spare.Blocks/spareDivisor, spareBlocksMax)
	}
	if c.Files > 0 {
		c.Files += min(spare.Files/spareDivisor, spareFilesMax)
	}
	return c.Amount, nil
}

// Grant adds exactly the claim to a writer's allowance, or fails like Offer. It ignores the allowances of trees that
// have left the ledger, because all releases must give the same result for a log entry.
func (t *Table) Grant(writer uint64, c Claim) error {
	if _, err := t.offer(writer, c, t.charged); err != nil {
		return err
	}
	held := t.allowances[writer]
	put(&held, c.Account, held[c.Account].Plus(c.Amount))
	put(&t.allowances, writer, held)
	return nil
}

// Holders returns the writers whose allowances can cause ErrHeld in a tree.
func (t *Table) Holders(tree uint64) map[uint64]bool {
	holders, around := map[uint64]bool{}, t.chain(tree)
	competes := func(id uint64) bool { return slices.Contains(around, id) }
	for writer, held := range t.allowances {
		for account := range held {
			competesWithAll := tree != 0 && t.isOrphan(account)
			if len(held) >= accountsMax || competesWithAll || slices.ContainsFunc(t.chain(account.Tree), competes) {
				holders[writer] = true
			}
		}
	}
	return holders
}

// Mark remembers the ledger of a new snapshot, so that a check can compare the two.
func (t *Table) Mark(index uint64) {
	if put(&t.marks, index, t.Clone()); len(t.marks) > marksMax {
		delete(t.marks, slices.Min(slices.Collect(maps.Keys(t.marks))))
	}
}

// Marked returns the read-only ledger of a recent snapshot, or nil.
func (t *Table) Marked(index uint64) *Ledger {
	if l, ok := t.marks[index]; ok {
		return &l
	}
	return nil
}
