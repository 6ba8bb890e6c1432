package quota

import (
	"bytes"
	"testing"

	"dfs/internal/base/fields"
	"dfs/tests/support/golden"
)

// sample has tree 2 inside tree 1, which has 40 blocks left. Writer 7 holds 20 of them.
func sample(t testing.TB) (*Table, Events) {
	var table Table
	var e Events
	e.Reset()
	e.Release()
	e.Change(1, Inode{}, Inode{Label{Limit: Amount{100, 0}}, Amount{50, 1}})
	e.Change(2, Inode{}, Inode{Label{Within: 1, Limit: Amount{80, 5}, Walk: 3}, Amount{10, 1}})
	e.Spend(Claim{Account{2, 1}, Amount{1, 1}})
	table.Apply(7, e)
	table.Mark(9)
	if err := table.Grant(7, Claim{Account{Tree: 2}, Amount{20, 0}}); err != nil {
		t.Fatal(err)
	}
	return &table, e
}

func TestOffers(t *testing.T) {
	table, _ := sample(t)
	for claim, want := range map[Claim]error{
		{Account{1, 0}, Amount{20, 9}}: nil, {Account{1, 0}, Amount{21, 0}}: ErrHeld,
		{Account{2, 0}, Amount{41, 0}}: ErrExceeded, {Account{2, 0}, Amount{0, 5}}: ErrExceeded,
		{Account{2, 1}, Amount{50, 1}}: nil, {Account{2, 1}, Amount{71, 1}}: ErrExceeded,
	} {
		if got, err := table.Offer(8, claim); err != want || err == nil && got.Blocks != claim.Blocks {
			t.Errorf("%+v: got %+v, %v; want %v", claim, got, err, want)
		}
	}
	if !table.Holders(1)[7] || table.Holders(3)[7] || !table.Counting(1) {
		t.Errorf("tree 1 does not include tree 2: %+v", table)
	}
	table.EndWriter(7)
	if got, err := table.Offer(8, Claim{Account{1, 0}, Amount{24, 0}}); err != nil || got != (Amount{26, 0}) {
		t.Errorf("after the writer's end: %+v, %v", got, err)
	}
}

// Tree 2 loses its quota and leaves the ledger. Writer 7 can spend its allowance as soon as that quota is set again.
func TestAnAllowanceOutlivesItsTree(t *testing.T) {
	table, _ := sample(t)
	var e Events
	use := Amount{10, 1}
	e.Change(2, Inode{Label{Within: 1, Limit: Amount{80, 5}}, use}, Inode{Label{Within: 1}, use})
	table.Apply(8, e)
	if _, known := table.Trees[2]; known {
		t.Fatalf("tree 2 stays: %+v", table)
	}
	claim := Claim{Account{Tree: 1}, Amount{21, 0}}
	if got, err := table.Offer(8, claim); err != ErrHeld {
		t.Errorf("of the room that writer 7 holds: got %+v, %v", got, err)
	}
	if !table.Holders(1)[7] || table.Holders(0)[7] {
		t.Errorf("the holders are %v for tree 1, and %v for no tree", table.Holders(1), table.Holders(0))
	}
	if err := table.Grant(8, claim); err != nil {
		t.Errorf("a grant that a released leader has committed: %v", err)
	}
}

func TestGolden(t *testing.T) {
	table, events := sample(t)
	golden.Check(t, "table.hex", table.AppendTo(nil))
	golden.Check(t, "events.hex", events)
}

func FuzzDecode(f *testing.F) {
	table, events := sample(f)
	f.Add(table.AppendTo(nil))
	f.Add([]byte(events))
	f.Fuzz(func(t *testing.T, b []byte) {
		table, _ := sample(t)
		if Events(b).Validate() == nil {
			table.Apply(7, b)
		}
		if claim, err := DecodeClaim(b); err == nil {
			_ = table.Grant(7, claim)
		}
		for i, encoded := range [][]byte{table.AppendTo(nil), b} {
			r := fields.Reader{Rest: encoded}
			decoded := ReadTable(&r)
			if r.Bad && i == 0 || !r.Bad && !bytes.Equal(append(decoded.AppendTo(nil), r.Rest...), encoded) {
				t.Fatalf("%x does not survive decoding", encoded)
			}
			decoded.Reports()
		}
	})
}

// Tree 2 has lost its limit, and only directory 3 still has its label. That directory then gets a quota of its own.
func TestNewQuotaWithinARemovedOneKeepsTheOuterLimit(t *testing.T) {
	var table Table
	var e Events
	use := Amount{1, 1}
	second, third := Inode{Label{Within: 1, Limit: Amount{80, 0}}, use}, Inode{Label{Within: 2}, use}
	e.Change(1, Inode{}, Inode{Label{Limit: Amount{100, 0}}, use})
	e.Change(2, Inode{}, second)
	e.Change(3, Inode{}, third)
	e.Change(2, second, Inode{Label{Within: 1, Walk: 1}, use})
	e.Change(3, third, Inode{Label{Within: 2, Limit: Amount{500, 0}}, use})
	table.Apply(7, e)
	if got, err := table.Offer(7, Claim{Account{Tree: 3}, Amount{98, 0}}); err != ErrExceeded {
		t.Errorf("got %+v, %v from %+v", got, err, table.Trees)
	}
}
