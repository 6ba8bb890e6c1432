package poolrpc

import (
	"testing"

	"dfs/internal/pool/slot"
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
