package progress

import "time"

// FarRoundTrip is more than a wired local network takes.
const FarRoundTrip = 3 * time.Millisecond

// Link is what a client's sockets show of its way to the nodes. The methods are quick, and safe for concurrent use.
type Link interface {
	// RoundTrip is the time to the nearest node and back, without queues. It is 0 if it is not known.
	RoundTrip() time.Duration
	// Slack is how long a small request may now be held up by queues and lost packets. It is 0 on a local network.
	Slack() time.Duration
	// Sending reports whether an upload is moving.
	Sending() bool
	// Busy reports whether data is moving in either direction.
	Busy() bool
	// Slow reports whether the link has taken the last upload slowly, or has had none yet. A slow disk does not count.
	Slow() bool
}

// IsCrowded reports whether the client's own data has filled a queue on the link.
func IsCrowded(l Link) bool { return l.Slack() > 0 && l.Busy() }

// IsFar reports whether even the nearest node is at least FarRoundTrip away. It is cheap enough for each read.
func IsFar(l Link) bool { return l.RoundTrip() >= FarRoundTrip }

// Distance returns the RoundTrip of a far link, and 0 for a near one.
func Distance(l Link) time.Duration {
	if !IsFar(l) {
		return 0
	}
	return l.RoundTrip()
}

// FixedLink is a Link that never changes. The zero value is a fast and idle one.
type FixedLink struct {
	Distance          time.Duration // the RoundTrip
	Delay             time.Duration // the Slack
	IsSending, IsSlow bool
}

var _ Link = FixedLink{}

// RoundTrip implements Link.
func (l FixedLink) RoundTrip() time.Duration { return l.Distance }

// Slack implements Link.
func (l FixedLink) Slack() time.Duration { return l.Delay }

// Sending implements Link.
func (l FixedLink) Sending() bool { return l.IsSending }

// Busy implements Link.
func (l FixedLink) Busy() bool { return l.IsSending }

// Slow implements Link.
func (l FixedLink) Slow() bool { return l.IsSlow }
