package raftstore

import (
	"context"
	stderrors "errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/standby"
	"dfs/internal/base/errors"
	"dfs/internal/base/stats"
)

// proposer gives commands to raft and bounds the bytes in flight.
type proposer struct {
	view     *clusterView
	applier  *applier.Applier
	disk     *localDisk
	standbys *standby.Feeder
	limits   Limits
	closing  chan struct{}
	raftOver chan struct{}

	inFlight      *semaphore.Weighted
	inFlightBytes atomic.Int64
	prover        prover
	commits       stats.Histogram
}

// Propose is blockstore.Proposer's.
func (p *proposer) Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	type answer struct {
		res blockstore.Result
		err error
	}
	got := make(chan answer, 1)
	p.ProposeAsync(ctx, cmd, func(r blockstore.Result, err error) { got <- answer{r, err} })
	select {
	case a := <-got:
		return a.res, a.err
	case <-ctx.Done():
		return blockstore.Result{}, errors.New(errors.KindUnavailable, "gave up waiting for a proposal; its outcome is unknown: %w", ctx.Err())
	}
}

// ProposeAsync is blockstore.Proposer's. A command that blockstore would not decode is refused here (its Validate's kinds):
// in the log it would stop every node.
func (p *proposer) ProposeAsync(ctx context.Context, cmd blockstore.Command, done func(blockstore.Result, error)) {
	r, err := p.view.leaderNow()
	if err == nil {
		err = cmd.Validate()
	}
	if err == nil && cmd.Kind == blockstore.CmdWrite {
		err = p.disk.admit(ctx, cmd.Record, &p.inFlightBytes)
	}
	if err != nil {
		done(blockstore.Result{}, err)
		return
	}
	size := int64(cmd.EncodedSize())
	if size > raftnet.EntryBytesMax {
		done(blockstore.Result{}, errors.New(errors.KindTooBig, "a command of %d bytes; at most %d are allowed", size, raftnet.EntryBytesMax))
		return
	}
	weight := p.disk.flightWeight(size)
	if err := p.inFlight.Acquire(ctx, weight); err != nil {
		done(blockstore.Result{}, errors.New(errors.KindUnavailable, "too many bytes are in flight; nothing was proposed: %w", err))
		return
	}
	p.inFlightBytes.Add(size)
	forget := p.applier.NoteChecked(&cmd)
	isAwaited, begun := standby.IsAwaited(&cmd), time.Now()
	f := r.Apply(cmd.Encode(), p.applyWait(ctx))
	go func() {
		err := raftnet.Await(f, p.raftOver)
		forget()
		p.inFlightBytes.Add(-size)
		p.inFlight.Release(weight)
		if err != nil {
			done(blockstore.Result{}, p.proposeError(err))
			return
		}
		p.commits.Since(begun)
		res := f.Response().(*blockstore.Result)
		if res.Err == applier.ErrStopped || res.Err == applier.ErrCopying {
			done(blockstore.Result{}, res.Err)
			return
		}
		if res.Err == nil && isAwaited {
			if err := p.standbys.Await(ctx, f.Index()); err != nil {
				done(blockstore.Result{}, err)
				return
			}
		}
		done(*res, nil)
	}()
}

// applyWait bounds how long raft.Apply waits to hand an entry to raft.
func (p *proposer) applyWait(ctx context.Context) time.Duration {
	wait := p.limits.ProposeWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline))
	}
	return max(wait, time.Millisecond) // 0 would be for ever
}

// proposeError gives raft's errors their kinds.
func (p *proposer) proposeError(err error) error {
	switch {
	case stderrors.Is(err, raft.ErrNotLeader):
		return p.view.notLeader()
	case stderrors.Is(err, raft.ErrEnqueueTimeout), stderrors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errors.New(errors.KindUnavailable, "nothing was proposed; try again: %w", err)
	}
	return errors.New(errors.KindUnavailable, "the outcome of a proposal is unknown; send it again under the same number: %w", err)
}

// commitOwn commits an empty entry in this node's own term.
func (p *proposer) commitOwn() error {
	r, err := p.view.leaderNow()
	if err != nil {
		return err
	}
	if err := raftnet.Await(r.Apply(nil, p.limits.ProposeWait), p.closing); err != nil { // before raft is ended, which nothing may keep from happening
		return p.proposeError(err)
	}
	return nil
}

// ProveLeadership is blockstore.Proposer's: an entry of the own term, appended after the call began, was committed.
func (p *proposer) ProveLeadership(ctx context.Context) error {
	if _, err := p.view.leaderNow(); err != nil {
		return err
	}
	return p.prover.prove(ctx)
}

// prover shares proofs: callers that arrive while one is under way all take the next.
type prover struct {
	commit  func() error
	mu      sync.Mutex
	next    *proof // not begun yet, nil if nobody waits
	running bool
}

type proof struct {
	done chan struct{}
	err  error // valid once done is closed
}

// prove waits for a proof that begins after the call.
func (p *prover) prove(ctx context.Context) error {
	p.mu.Lock()
	if p.next == nil {
		p.next = &proof{done: make(chan struct{})}
	}
	mine := p.next
	if !p.running {
		p.running = true
		go p.run()
	}
	p.mu.Unlock()
	select {
	case <-mine.done:
		return mine.err
	case <-ctx.Done():
		return errors.New(errors.KindUnavailable, "leadership was not proven in time: %w", ctx.Err())
	}
}

// run makes proofs until nobody waits for one.
func (p *prover) run() {
	for {
		p.mu.Lock()
		mine := p.next
		p.next = nil
		if mine == nil {
			p.running = false
			p.mu.Unlock()
			return
		}
		p.mu.Unlock()
		mine.err = p.commit()
		close(mine.done)
	}
}
