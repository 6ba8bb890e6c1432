package lockserver

import (
	"sync/atomic"
	"testing"
	"time"

	"dfs/internal/base/progress"
	"dfs/tests/support/expect"
)

func startOver(t *testing.T, over progress.Link, to Transport) *SessionClerk {
	clerk := expect.Value(NewClerk(to, ClerkOptions{Holder: &fakeHolder{open: map[LockID]bool{}}, Clock: simClock(), Link: over}))
	expect.NoError(t, clerk.Start(t.Context()))
	return clerk
}

func TestSlackKeepsASilentStream(t *testing.T) {
	for slack, wantKept := range map[time.Duration]bool{0: false, 4 * time.Second: true} {
		sim(t, 1, func(t *testing.T, c *fakeCluster) {
			var silent atomic.Bool
			k := &movable{link: &link{c: c}}
			k.onDown = func(*ServerMsg) bool { return !silent.Load() }
			defer startOver(t, progress.FixedLink{Delay: slack}, k).abandon()
			k.dials.Store(0)
			silent.Store(true)
			time.Sleep(4 * time.Second)
			if kept := k.dials.Load() == 0; kept != wantKept {
				t.Errorf("with a slack of %v the clerk has dialled %d times", slack, k.dials.Load())
			}
		})
	}
}

// A holder that trickles bytes for ever gets three times as long as an idle one, and no more.
func TestRevokeWaitsForATransfer(t *testing.T) {
	for sending, limit := range map[bool]time.Duration{false: 30 * time.Second, true: 90 * time.Second} {
		sim(t, 1, func(t *testing.T, c *fakeCluster) {
			holder := startOver(t, progress.FixedLink{IsSending: sending}, &link{c: c})
			defer holder.abandon()
			expect.NoError(t, holder.Acquire(t.Context(), Request{1, Exclusive})) // and never unpins it
			began := time.Now()
			granted := c.client(ClerkOptions{}).lock(time.Hour, Request{1, Exclusive})
			if took := time.Since(began); !granted || took < limit || took > limit+holder.Lease()+2*time.Second {
				t.Errorf("sending: %v; granted: %v after %v", sending, granted, took)
			}
		})
	}
}
