package disk_test

import (
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/simdisk"
)

// Each read of a slot's head costs a hard disk a seek, and the node opens no disk before it has the frontier.
func TestTheFrontierOfACopyWithoutASummaryCostsOneHead(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, m *meter) {
		const slots = 100
		for n := range slots {
			r.ok(r.write(n, 1, 1))
		}
		m.reads.Store(0)
		frontier := expect.Value(r.Frontier(r.t.Context()))
		if frontier.Ends[segment] != slots || m.reads.Load() > 2 {
			r.t.Errorf("the frontier is %+v, after %d reads", frontier, m.reads.Load())
		}
	})
}
