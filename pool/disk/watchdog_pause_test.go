package disk

import (
	"testing"
	"time"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

func TestAStoppedProcessDoesNotBlameItsPoolDisk(t *testing.T) {
	tier.Long(t)
	w := newWatchdog("/disk")
	w.hangAfter = 5 * time.Second
	expect.NoError(t, w.run(t.Context(), func() error { return machine.PauseProcess(w.hangAfter) }))
}
