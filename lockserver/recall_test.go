package lockserver

import (
	"testing"
	"time"

	"dfs/blockstore"
)

// TestRecallOutwaitsSilenceOnce: only a session with reserved blocks is asked, and its silence delays only one recall.
func TestRecallOutwaitsSilenceOnce(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		k, silent := c.syncingClient("silent")
		_, reader := c.syncingClient("reader")
		leader, session := c.nodes[0], k.Session()
		reserve := blockstore.Command{Kind: blockstore.CmdReserve, Writer: session.Writer, Token: session.Token, Op: 1, Count: 8}
		if result, err := leader.Propose(t.Context(), reserve); err != nil || result.Err != nil {
			t.Fatal(err, result.Err)
		}
		for _, want := range []time.Duration{recallWait, 0} {
			began := time.Now()
			err := leader.server.Recall(t.Context())
			if took := time.Since(began).Truncate(time.Second); err != nil || took != want {
				t.Errorf("the recall took %v, want %v: %v", took, want, err)
			}
		}
		if silent.begun.Load() != 1 || reader.begun.Load() != 0 {
			t.Errorf("the sessions began %d and %d flushes, want 1 and 0", silent.begun.Load(), reader.begun.Load())
		}
	})
}
