package lockserver

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/tests/support/expect"
)

// slowHolder waits in LeaseExpired until proceed is closed.
type slowHolder struct {
	*fakeHolder
	proceed  chan struct{}
	expiries atomic.Int32
}

func (h *slowHolder) LeaseExpired() {
	h.expiries.Add(1)
	<-h.proceed
}

// A renewal comes while the watcher is not waiting for one, and no further renewal follows.
func TestTheLastRenewalIsWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder := &slowHolder{fakeHolder: &fakeHolder{}, proceed: make(chan struct{})}
		clerk := expect.Value(NewClerk(&link{}, ClerkOptions{Holder: holder, Clock: simClock()}))
		clerk.ttl = 10 * time.Second
		renew := func() {
			clerk.mu.Lock()
			defer clerk.mu.Unlock()
			clerk.lease.sent[1] = clerk.o.Clock()
			clerk.renewedLocked(1)
		}
		clerk.wg.Go(clerk.watchLease)
		defer clerk.abandon()

		renew()
		time.Sleep(clerk.ttl)
		renew()
		close(holder.proceed)
		time.Sleep(clerk.ttl)
		if n := holder.expiries.Load(); n != 2 {
			t.Errorf("the holder was told of %d expiries, want 2", n)
		}
	})
}
