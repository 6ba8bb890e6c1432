package prefetch

import (
	"math/bits"
	"time"

	"dfs/internal/base/progress"
)

// Rules is all that the round trip changes in a file server's guesses. On a local network, a seek of a node's disk costs
// more than a round trip. Behind a far link, it pays to ask early for what may not be needed.
type Rules struct {
	// Patience lengthens a wait that suits a local network: by a request, another far mount's revoke, and jitter.
	Patience time.Duration

	walkBatches      int32 // a walk fetches ahead only while fewer than so many batches run
	savesSeeks       bool  // scattered inodes are read by range: see rule 4 of groups
	readsBesideLocks bool  // a batch reads its inodes while it waits for their locks
	bringsMetadata   bool  // the buckets of a directory and the map of a file follow their inode at once

	sharesLink bool          // read-ahead lets the head of a file and other readers go first
	headStart  int           // its window begins with so many doublings, each of which would cost a round trip
	lead       time.Duration // the window may grow to what the link brings in this time

	// PreparesChanges asks early for inode numbers, reserved blocks, and the locks and blocks of a likely change.
	PreparesChanges bool
}

// Rules returns the rules for the link as it is now.
func (p *Prefetcher) Rules() Rules { return rulesFor(p.ss.Link().RoundTrip()) }

func rulesFor(roundTrip time.Duration) Rules {
	patience := min(3*roundTrip, time.Second)
	if roundTrip < progress.FarRoundTrip {
		return Rules{Patience: patience, walkBatches: 1, savesSeeks: true}
	}
	return Rules{
		Patience: patience, walkBatches: runningMax, readsBesideLocks: true, bringsMetadata: true,
		sharesLink: true, PreparesChanges: true,
		headStart: min(bits.Len64(uint64(roundTrip/progress.FarRoundTrip)), 3), // at most 8 times the run is read in vain
		lead:      3 * roundTrip,                                               // keeps the link busy, and lets the rate grow
	}
}
