package applier

import (
	"log/slog"
	"testing"
	"time"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func TestAStoppedProcessDoesNotBlameItsBlockFiles(t *testing.T) {
	tier.Long(t)
	const deadline = 5 * time.Second
	a := &Applier{log: slog.New(slog.DiscardHandler), fatal: func(error) {}, end: func() {}, closing: t.Context().Done()}
	defer a.watch(deadline).Stop()
	expect.NoError(t, machine.PauseProcess(deadline))
	if cause := a.dead.Load(); cause != nil {
		t.Error(*cause)
	}
}
