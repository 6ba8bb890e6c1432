package admin

import (
	"context"
	"time"
)

// probeRequests is the number of requests of a Probe. The quickest one has waited least in queues.
const probeRequests = 5

// Probe is a measurement of one node from this machine.
type Probe struct {
	RoundTrip time.Duration // of the quickest of several requests
	// ClockOffset is how far the node's clock is ahead of this machine's, to within half of RoundTrip.
	// It is nil only beside an error.
	ClockOffset *time.Duration
}

// Probe measures the round trip to the node at addr, and compares the clocks.
func (c *Client) Probe(ctx context.Context, addr string) (Probe, error) {
	var best Probe
	for i := range probeRequests {
		sent := time.Now()
		status, err := c.statusAt(ctx, addr)
		if err != nil {
			return Probe{}, err
		}
		p := Probe{RoundTrip: time.Since(sent)}
		p.ClockOffset = new(status.Clock.Sub(sent.Add(p.RoundTrip / 2)))
		if i == 0 || p.RoundTrip < best.RoundTrip {
			best = p
		}
	}
	return best, nil
}
