package storage_test

import (
	"testing"

	"dfs/tests/support/simdisk"
)

func TestAnAcknowledgedPutSurvivesAPowerLoss(t *testing.T) {
	run(t, func(r rig) {
		a, b := r.node("a"), r.node("b")
		written := ref(r.grant(1, a, b), 0)
		r.ok(r.put(a, written))

		survivor := r.clone(a.disk)
		survivor.Lose(simdisk.Everything)
		if got := survivor.CountBlock(block(written)); got != 1 {
			r.Errorf("the disk has the slot's block %d times", got)
		}
	})
}
