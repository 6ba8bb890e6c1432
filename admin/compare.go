package admin

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/client/compare"
)

const (
	// compareInterval is the pause before replicas that are not at the same state are compared again.
	compareInterval = 300 * time.Millisecond
	comparePage     = 4096 // chunks
)

// ChunkCopy is what one replica holds of a chunk.
type ChunkCopy struct {
	Node      string
	LastIndex uint64 // of the log entry that changed the chunk last
	Hash      []byte
}

// Difference is a chunk whose copies differ at the same point of the log.
type Difference struct {
	blockstore.ChunkID
	Copies []ChunkCopy
}

// Comparison is the result of Compare.
type Comparison struct {
	Replicas, Chunks int
	Differences      []Difference // in the order of the chunks
	// States has the hashes of the members' state machines, if they differ. The pool's table is a part of them.
	States []ChunkCopy
	// Outvoted lists the members that differ from a majority. Tied forbids their repair: some difference has no majority,
	// or every member is outvoted somewhere.
	Outvoted []string
	Tied     bool
	// Repaired lists the members that CompareAndRepair has repaired. The other fields describe what is left.
	Repaired []string
	// Old is always empty.
	Old []string
}

// Err returns an error of KindCorrupt if the replicas differ, else nil.
func (c *Comparison) Err() error {
	switch {
	case len(c.Differences) > 0:
		return errors.New(errors.KindCorrupt, "the replicas differ in %d chunks at the same log entry", len(c.Differences))
	case len(c.States) > 0:
		return errors.New(errors.KindCorrupt, "the replicas differ in their state, which includes the pool's table")
	}
	return nil
}

// Compare compares the state and every chunk of every replica. While replicas are at different log entries it tries
// again, for up to wait (KindTimeout), and reports each reason to progress. Differences are in the result and are no
// error. The cluster records the result for its status.
func (c *Client) Compare(ctx context.Context, wait time.Duration, progress func(reason error)) (*Comparison, error) {
	return c.compare(ctx, compare.Comparer{Patience: wait, Waiting: progress})
}

// CompareAndRepair is Compare, but a member that the majority outvotes copies from that majority. If it leads, it steps
// down first. Nothing is repaired once the result is Tied.
func (c *Client) CompareAndRepair(ctx context.Context, wait time.Duration, progress func(reason error)) (*Comparison, error) {
	return c.compare(ctx, compare.Comparer{Patience: wait, Waiting: progress, Repair: true})
}

func (c *Client) compare(ctx context.Context, comparer compare.Comparer) (*Comparison, error) {
	wait := comparer.Patience
	deadline := time.Now().Add(wait)
	for {
		err := c.compareOnce(ctx, &comparer)
		if err == nil {
			c.noteComparison(ctx, comparer.Findings())
			return comparisonOf(&comparer), nil
		}
		if !errors.Is(err, errors.KindNotReached) {
			return nil, err
		}
		if !time.Now().Before(deadline) {
			return nil, errors.New(errors.KindTimeout, "the replicas did not reach the same state within %v: %w; see dfs status", wait, err)
		}
		report(comparer.Waiting, err)
		if retry.Sleep(ctx, compareInterval) != nil {
			return nil, ctx.Err()
		}
		comparer.Result = compare.Result{Repaired: comparer.Repaired}
		comparer.Patience = time.Until(deadline)
	}
}

// compareOnce fails with KindNotReached if one pass does not decide.
func (c *Client) compareOnce(ctx context.Context, comparer *compare.Comparer) (err error) {
	if comparer.Members, err = c.ComparedMembers(ctx); err != nil {
		return err
	}
	if err := comparer.CompareStates(ctx); err != nil {
		return err
	}
	after, err := comparer.ComparePage(ctx, nil, comparePage)
	for err == nil && after != nil {
		after, err = comparer.ComparePage(ctx, after, comparePage)
	}
	if err == nil && comparer.Unsettled > 0 && !comparer.Findings().Differs() {
		return compare.UnsettledError(comparer.Unsettled)
	}
	return err
}

// For dfs's own packages, ComparedMembers returns connections to all members. It fails if one does not reply.
func (c *Client) ComparedMembers(ctx context.Context) (members []compare.Member, _ error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range status.members {
		if !n.Replies() {
			return nil, unreachable(n)
		}
		conn, err := c.cluster.Conn(n.ReachedAt)
		if err != nil {
			return nil, err
		}
		members = append(members, compare.Member{ID: n.ID, Conn: conn})
	}
	return members, nil
}

func comparisonOf(c *compare.Comparer) *Comparison {
	named := func(copies []compare.Copy) (list []ChunkCopy) {
		for i, held := range copies {
			list = append(list, ChunkCopy{Node: c.Members[i].ID, LastIndex: held.Index, Hash: []byte(held.Hash)})
		}
		return list
	}
	findings := c.Findings()
	result := &Comparison{Replicas: len(c.Members), Chunks: c.Chunks, States: named(c.States),
		Outvoted: findings.Outvoted, Tied: findings.Tied, Repaired: c.Repaired}
	for _, d := range c.Differences {
		result.Differences = append(result.Differences, Difference{ChunkID: blockstore.ChunkID(d.Chunk), Copies: named(d.Copies)})
	}
	return result
}
