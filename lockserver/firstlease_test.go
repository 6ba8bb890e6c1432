package lockserver

import (
	"testing"
	"time"
)

// A new session gets its first lease at once, even while the prover delays the keep-alives of other sessions.
func TestFirstLeaseDoesNotWaitForTheNextProof(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		for i := range 20 {
			start := time.Now()
			c.client(ClerkOptions{})
			if took := time.Since(start); took > 50*time.Millisecond {
				t.Fatalf("session %d waited %v of virtual time for its first lease", i, took)
			}
			time.Sleep(330 * time.Millisecond)
		}
	})
}
