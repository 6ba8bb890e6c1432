package poolleader

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/node/poolleader/healing"
)

func TestOnlyHealingThatIsUnderWayHasAnEstimate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p progress
		p.note(healing.Plan{HealBlocks: 1100, LostBlocks: 100, Pulling: true})
		time.Sleep(10 * time.Second)
		half := healing.Plan{HealBlocks: 600, LostBlocks: 100, Pulling: true}
		p.note(half)
		if seconds := p.seconds(half); seconds != 11 {
			t.Errorf("half of the work took 10 s, and the rest is said to take %d", seconds)
		}
		for name, plan := range map[string]healing.Plan{
			"only lost slots are left": {HealBlocks: 100, LostBlocks: 100, Pulling: true},
			"no copy is pending":       {HealBlocks: 600},
		} {
			if seconds := p.seconds(plan); seconds != 0 {
				t.Errorf("%s, but healing is said to take %d s", name, seconds)
			}
		}
	})
}
