package poolrpc

import (
	"testing"

	"dfs/pool/slot"
)

func TestPullReadsAroundBadSectors(t *testing.T) {
	for everywhere, want := range map[slot.Mask]slot.Set{0: "", 0b10000: slot.SetOf(0)} {
		inWorld(t, func(t *testing.T, w *world) {
			slots := w.store(pieces(0, 1, 0b10111))
			for i, n := range w.nodes {
				n.badSectors = 1<<i | everywhere
			}
			missing, err := w.client("client").Pull(t.Context(), w.copies, testPart, slot.SetOf(0), func(s *Slot) error {
				if !sameData(s.Data(), slots[0]) {
					t.Errorf("pulled a wrong slot: %+v", s.Info)
				}
				return nil
			})
			if err != nil || missing != want {
				t.Errorf("missing %q, want %q: %v", missing, want, err)
			}
		})
	}
}

func TestReadableReturnsOnlyBlocksThatSomeCopySupplies(t *testing.T) {
	for name, test := range map[string]struct {
		width int
		spoil func(*testNode)
		lost  slot.Mask
	}{
		"intact copies":          {width: 1, spoil: func(*testNode) {}},
		"a bad sector":           {width: 1, spoil: func(n *testNode) { n.badSectors = 0b10 }, lost: 0b10},
		"rot":                    {width: 1, spoil: func(n *testNode) { n.rot(0, 1) }, lost: 0b10},
		"rot in every block":     {width: 1, spoil: func(n *testNode) { n.rot(0, 0); n.rot(0, 1); n.rot(0, 2) }, lost: slot.Full},
		"intact shards":          {width: 2, spoil: func(*testNode) {}},
		"rot in a row":           {width: 2, spoil: func(n *testNode) { n.rot(0, 0) }, lost: 0b11},
		"no head":                {width: 2, spoil: func(n *testNode) { n.rottenHeads = true }, lost: slot.Full},
		"shards that are silent": {width: 2, spoil: func(n *testNode) { n.setDead(true) }, lost: slot.Full},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			nodes := w.newLayout(test.width, 1)
			want := w.store(pieces(0, 1, 0b111))[0].Info
			for _, n := range nodes {
				test.spoil(n)
			}
			want.Mask &^= test.lost
			got := w.client("client").Readable(t.Context(), w.copies, want.Ref)
			if got.Mask != want.Mask || got.Mask != 0 && got != want {
				t.Errorf("%s: got %+v, want %+v", name, got, want)
			}
		})
	}
}
