// Package compare compares the replicas of a running cluster, and has those repaired that a majority outvotes.
//
// It compares the state machines, which include the pool's table, and then the chunks, a page at a time. It pauses no
// replica. A difference counts once it was seen twice, because a hash may be wrong too.
package compare

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/client/checkrecord"
)

// Member is the way to one replica.
type Member struct {
	ID   string
	Conn grpc.ClientConnInterface
}

// Chunk names a chunk.
type Chunk = checkrecord.Chunk

func order(a, b Chunk) int {
	return cmp.Or(cmp.Compare(a.VDisk, b.VDisk), cmp.Compare(a.Chunk, b.Chunk))
}

// Copy is what one replica holds. It is zero for an absent chunk.
type Copy struct {
	Index uint64 // of the chunk's last change, or at which the state was hashed
	Hash  string
}

// Difference is a chunk in which the replicas differ.
type Difference struct {
	Chunk  Chunk
	Copies []Copy // in the order of the members
}

// Result is what a Comparer has found so far. It lists no difference that was repaired.
type Result struct {
	Chunks      int
	Unsettled   int // of the Chunks: at different log entries whenever they were asked for
	Differences []Difference
	States      []Copy // in the order of the members; nil unless they differ
	Repaired    []string
}

// Comparer is one comparison. Call CompareStates, and then ComparePage.
type Comparer struct {
	Members []Member // all of the cluster
	Repair  bool
	// SkipDamaged counts a chunk as Unsettled if one of its blocks has no good copy. Otherwise that is KindCorrupt.
	SkipDamaged bool
	// Patience is the time that is left for asking again about chunks that are being written.
	Patience time.Duration
	// Waiting, if not nil, gets the reason of each such wait.
	Waiting func(reason error)

	Result
	stateIndex uint64 // at which the states were compared
}

// CompareStates compares the state machines. KindNotReached means that a member is not ready yet.
func (c *Comparer) CompareStates(ctx context.Context) (err error) {
	if c.States, err = c.differingStates(ctx); err != nil || !c.mayRepair() {
		return err
	}
	if err := c.repair(ctx); err != nil {
		return err
	}
	c.States, err = c.differingStates(ctx)
	return err
}

// ComparePage compares about limit chunks after the given one, or from the first if that is nil. It returns where to go
// on, or nil at the end.
func (c *Comparer) ComparePage(ctx context.Context, after *Chunk, limit uint32) (next *Chunk, err error) {
	// A difference that an earlier step has left would be left again.
	wasClean := c.States == nil && len(c.Differences) == 0
	chunks, unsettled := c.Chunks, c.Unsettled
	if next, err = c.page(ctx, after, limit); err != nil || !wasClean || !c.mayRepair() {
		return next, err
	}
	if err := c.repair(ctx); err != nil {
		return nil, err
	}
	c.Chunks, c.Unsettled = chunks, unsettled
	c.Differences = nil
	return c.page(ctx, after, limit)
}

// each calls ask for all members at once, so that they reply at nearly the same log index.
func (c *Comparer) each(ask func(i int, m Member) error) error {
	var group errgroup.Group
	for i, m := range c.Members {
		group.Go(func() error {
			switch err := ask(i, m); {
			case errors.Is(err, errors.KindNotReached):
				return errors.New(errors.KindNotReached,
					"node %s still replays its log after a start, or copies from another node", m.ID)
			case err != nil:
				return errors.New(errors.KindOf(err), "node %s: %w", m.ID, err)
			}
			return nil
		})
	}
	return group.Wait()
}

func sameHash(copies []Copy) bool {
	return !slices.ContainsFunc(copies, func(c Copy) bool { return c.Hash != copies[0].Hash })
}

func sameIndex(copies []Copy) bool {
	return !slices.ContainsFunc(copies, func(c Copy) bool { return c.Index != copies[0].Index })
}
