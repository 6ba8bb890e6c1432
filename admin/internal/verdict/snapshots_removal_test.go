package verdict

import (
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/internal/wire/snapshotpb"
)

func TestRemovalReachesItsTargetAndSparesWhatItCan(t *testing.T) {
	for seed := range uint64(3000) {
		random := rand.New(rand.NewPCG(seed, 0))
		count := 1 + random.Uint32N(12)
		var costs []removalCost
		var runs []*snapshotpb.Run
		for range count {
			a, b := random.Uint32N(count), random.Uint32N(count)
			runs = append(runs, &snapshotpb.Run{First: min(a, b), Last: max(a, b), Blocks: 1 << random.IntN(10)})
			if run := runs[len(runs)-1]; seed >= 2000 {
				for i := run.First + 1; i < run.Last; i += 1 + random.Uint32N(3) {
					run.Gaps = append(run.Gaps, i)
				}
			}
			costs = append(costs, removalCost(random.IntN(2)))
		}
		target := random.Uint64N(blocksOf(runs))
		chosen := chooseRemoval(runs, costs, target)
		reaches := func() bool { return blocksOf(runs)-chosen.frees(runs) <= target }
		if !reaches() {
			t.Fatalf("seed %d: %v leaves more than %d blocks of %v", seed, chosen, target, runs)
		}
		for i, removed := range chosen {
			chosen[i] = false
			if removed && reaches() {
				t.Fatalf("seed %d: snapshot %d could stay", seed, i)
			}
			chosen[i] = removed
		}
	}
}

func TestRemovalSparesASnapshotBetweenTwoHolders(t *testing.T) {
	runs := []*snapshotpb.Run{{First: 0, Last: 3, Gaps: []uint32{1, 2}, Blocks: 100}}
	chosen := chooseRemoval(runs, make([]removalCost, 4), 0)
	if !slices.Equal(chosen, removal{true, false, false, true}) || chosen.frees(runs) != 100 {
		t.Errorf("%v frees %d blocks", chosen, chosen.frees(runs))
	}
}
