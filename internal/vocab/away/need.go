package away

import (
	"context"
	"slices"
)

// Need is a reason to fence absent sessions other than a lock, such as the space that they have reserved.
type Need struct {
	Of string // for the log, such as "reserved space"
	// Choose returns the writers to fence. It gets the absent ones, the longest absent first, and at least one.
	Choose func(absent []uint64) []uint64
}

// Fencer is the leader's lock service.
type Fencer interface {
	// FenceAbsent fences the sessions that a need chooses, and waits until they have ended. It reports whether it has
	// chosen any. A session that returns meanwhile is spared.
	FenceAbsent(ctx context.Context, need Need) (bool, error)
}

// Fewest returns writers whose fence meets a need, and none that could be spared. It prefers the first in absent. It
// returns nil if the need is met already, or if no fence would meet it. isMet gets the writers that stay.
func Fewest(absent []uint64, isMet func(staying []uint64) bool) (fenced []uint64) {
	if isMet(absent) || !isMet(nil) {
		return nil
	}
	var staying []uint64
	for _, writer := range slices.Backward(absent) {
		if more := append(staying, writer); isMet(more) {
			staying = more
		} else {
			fenced = append(fenced, writer)
		}
	}
	return fenced
}

// Reservations frees the blocks that absent sessions have reserved, for a writer that would otherwise get ENOSPC. The
// leader calls it. After a failure the blocks stay reserved.
type Reservations interface {
	// BeforeReserve precedes each proposal of a live writer's reservation.
	BeforeReserve(ctx context.Context, writer, blocks uint64)
	// AfterRecall follows a recall that a writer has asked for.
	AfterRecall(ctx context.Context)
}
