package away

import "context"

// KeptOrphans are the orphan lists of sessions that have ended because of their absence. Their mounts may still have the
// unlinked files open. The leader declines optional requests for the lock of such a list, for at most FenceAfter.
type KeptOrphans interface {
	// Writers returns the retired writers whose lists are kept.
	Writers() []uint64
	// Release gives all lists up because a writer lacks space, and waits briefly until their files are freed.
	Release(ctx context.Context)
}
