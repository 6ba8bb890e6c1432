package lockserver

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

// TestEndBetweenTwoLocks: a process that was stopped finds a grant and the end of its session together. Who wanted a second lock, too, is told of the end.
func TestEndBetweenTwoLocks(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.client(ClerkOptions{})
		a.link.set(func(k *link) { k.onDown = func(*ServerMsg) bool { return false } })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- a.Acquire(ctx, Request{7, Exclusive}, Request{8, Exclusive}) }()
		synctest.Wait()
		k := a.SessionClerk
		k.mu.Lock()
		k.table.locks[7].mode = Exclusive
		k.serveLocked(k.table.locks[7])
		k.finishLocked(errors.Of(errors.KindSessionEnded))
		k.mu.Unlock()
		k.stop()
		if err := <-done; !errors.Is(err, errors.KindSessionEnded) {
			t.Error(err)
		}
	})
}
