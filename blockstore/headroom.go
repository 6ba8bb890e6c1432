package blockstore

import (
	"math"

	"dfs/internal/space"
)

// Headroom limits a writer's overwrites. While a snapshot holds the old block, an overwrite takes a new one, although
// its AllocDelta is 0 and no reservation covers it.
//
// The state machine cannot refuse such a record, because the write has already returned. So every acknowledgement
// carries the Headroom, and the writer refuses the write itself. A writer that acts on an outdated Headroom exceeds the
// capacity by at most its Window. The windows together fit into the disk space that the capacity leaves free.
type Headroom struct {
	// Window is the number of overwritten blocks that may be unacknowledged.
	Window int64
	// Free is the number of blocks that are neither used, held by snapshots, nor reserved. It may be negative.
	// Beyond the capacity it is scaled, so that -4096 is the end of the overdraft for removals.
	Free int64
}

// Unlimited is the Headroom of a store that cannot have snapshots.
var Unlimited = Headroom{Window: math.MaxInt32, Free: math.MaxInt64 / 2}

// Headroom returns the limits for each live writer.
func (s *State) Headroom() Headroom {
	h, capacity := Unlimited, s.Capacity()
	if capacity == 0 || !s.features.Has(FeatureSnapshots) {
		return h
	}
	h.Window = space.UnacknowledgedMax(capacity, len(s.writers))
	if len(s.snapshots.list) > 0 {
		h.Free = space.Headroom(min(capacity, reservedMax), s.used+s.snapshots.held+s.reserved)
	}
	return h
}
