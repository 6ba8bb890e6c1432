package lockserver

import "time"

// Lease returns the length of the lease that the server has granted. It differs from the one asked for if that one was
// outside the server's bounds.
func (c *SessionClerk) Lease() time.Duration { return c.leaseTTL() }
