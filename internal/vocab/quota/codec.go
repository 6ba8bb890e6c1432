package quota

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
)

// The encodings consist of uvarints. The state or the command around them supplies magic, version and checksum.
//
//	table   ledger, map of writer to (count, ascending claims), map of log index to ledger
//	ledger  map of tree to (within, limit, own use), map of directory to tree
//	map     count, then each key and value by ascending key
//	claim   tree, from, amount
//	amount  blocks and files in zigzag form

func appendAmount(b []byte, a Amount) []byte {
	return binary.AppendVarint(binary.AppendVarint(b, a.Blocks), a.Files)
}

func readAmount(r *fields.Reader) Amount {
	signed := func(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }
	return Amount{signed(r.Uint()), signed(r.Uint())}
}

// AppendTo appends the encoded claim.
func (c Claim) AppendTo(b []byte) []byte {
	return appendAmount(fields.Append(b, c.Tree, c.From), c.Amount)
}

func readClaim(r *fields.Reader) Claim { return Claim{Account{r.Uint(), r.Uint()}, readAmount(r)} }

// DecodeClaim decodes the claim of a grant. KindInvalid.
func DecodeClaim(b []byte) (Claim, error) {
	r := fields.Reader{Rest: b}
	c := readClaim(&r)
	if r.Bad || r.More() || c.Tree == 0 || !c.Valid() {
		return Claim{}, errors.New(errors.KindInvalid, "the claim for a quota's allowance is malformed")
	}
	return c, nil
}

func appendMap[V any](b []byte, m map[uint64]V, value func([]byte, V) []byte) []byte {
	b = fields.Append(b, uint64(len(m)))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		b = value(fields.Append(b, key), m[key])
	}
	return b
}

func readMap[V any](r *fields.Reader, value func(*fields.Reader) V) (m map[uint64]V) {
	var last uint64
	for range r.Count(math.MaxInt32) {
		key := r.Uint()
		r.Bad, last = r.Bad || key <= last, key
		put(&m, key, value(r))
	}
	return m
}

func appendLedger(b []byte, l Ledger) []byte {
	b = appendMap(b, l.Trees, func(b []byte, t Tree) []byte {
		return appendAmount(appendAmount(fields.Append(b, t.Within), t.Limit), t.Own)
	})
	return appendMap(b, l.Walks, binary.AppendUvarint)
}

func readLedger(r *fields.Reader) Ledger {
	trees := readMap(r, func(r *fields.Reader) Tree { return Tree{r.Uint(), readAmount(r), readAmount(r)} })
	return Ledger{trees, readMap(r, (*fields.Reader).Uint)}
}

func compareAccounts(a, b Account) int {
	return cmp.Or(cmp.Compare(a.Tree, b.Tree), cmp.Compare(a.From, b.From))
}

func appendAllowances(b []byte, held map[Account]Amount) []byte {
	b = fields.Append(b, uint64(len(held)))
	for _, account := range slices.SortedFunc(maps.Keys(held), compareAccounts) {
		b = Claim{account, held[account]}.AppendTo(b)
	}
	return b
}

func readAllowances(r *fields.Reader) (held map[Account]Amount) {
	var last Account
	for range r.Count(accountsMax) {
		c := readClaim(r)
		r.Bad, last = r.Bad || compareAccounts(c.Account, last) <= 0, c.Account
		put(&held, c.Account, c.Amount)
	}
	return held
}

// AppendTo appends the encoded table.
func (t *Table) AppendTo(b []byte) []byte {
	return appendMap(appendMap(appendLedger(b, t.Ledger), t.allowances, appendAllowances), t.marks, appendLedger)
}

// ReadTable decodes a table, and reports damage through r.
func ReadTable(r *fields.Reader) Table {
	return Table{readLedger(r), readMap(r, readAllowances), readMap(r, readLedger)}
}
