package lockserver

import (
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
)

func TestUnallocatedInodeCostsOnlyItsRequest(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		absent, k := c.laptop(away.Predecessor{}), c.client(ClerkOptions{})
		absent.must(2, Exclusive)
		absent.leaveFor(pastLease)
		unallocated := Request{1 << 40, Shared}
		for range 2 {
			if err := k.Acquire(t.Context(), Request{1, Shared}, unallocated); !errors.Is(err, errors.KindStale) {
				t.Errorf("the request: %v", err)
			}
		}
		if err := k.Acquire(away.Optional(t.Context()), Request{2, Shared}, unallocated); !away.IsDeclined(err) {
			t.Errorf("an optional request in the same message: %v", err)
		}
		time.Sleep(pastLease)
		if k.h.endings() != 0 || k.Held(1) != Shared {
			t.Errorf("%d endings, and the other lock is held in mode %d", k.h.endings(), k.Held(1))
		}
	})
}
