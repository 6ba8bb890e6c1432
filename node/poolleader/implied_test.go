package poolleader_test

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/node/catalog"
	"dfs/node/poolleader"
	"dfs/pool/report"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
)

func TestImpliedMarkGolden(t *testing.T) {
	golden.Check(t, "implied-v1.hex", expect.Value(poolleader.ImplyParityOp()).Value)
}

func TestEnablingReplacesOnlyImpliedSettings(t *testing.T) {
	runOnOneBox(t, []int{30, 30}, func(s *boxes) {
		s.addDisks("b", 30)
		mark, err := poolleader.ImplyParityOp()
		s.must(err)
		s.must(catalog.Commit(s.t.Context(), s.nodes[s.leader()].Replica(), mark))

		enable := &poolpb.ArrangeRequest{Settings: &poolpb.ConfigureRequest{Enable: true, Copies: 2}, DryRun: true}
		s.set(enable)
		enable.DryRun = false
		s.set(enable)
		s.await("two copies across boxes", func(p report.Pool) bool { return p.Home == "" && p.Parity == 0 && p.Copies == 2 })

		_, err = s.arrange(&poolpb.ArrangeRequest{Settings: &poolpb.ConfigureRequest{Enable: true}, Parity: 1})
		s.fails(err, errors.KindExist, "enabled already")
	})
}
