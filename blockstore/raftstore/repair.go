package raftstore

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/wal"
)

// repairs counts bad blocks and what became of them, and lets one goroutine repair a block.
type repairs struct {
	found    atomic.Uint64
	repaired atomic.Uint64
	failed   atomic.Uint64
	scrubbed atomic.Uint64 // chunks
	rounds   atomic.Uint64
	lastEnd  atomic.Int64 // Unix seconds of the last whole round

	mu   sync.Mutex
	busy map[wal.Addr]chan struct{}

	keeping sync.RWMutex // held shared over a repair, alone over a sync
	fragile atomic.Bool  // there was a repair since the last sync
}

// keep makes the repairs so far durable. Where they came from they may be copied over next.
func (r *repairs) keep(dev blockstore.Device) error {
	r.keeping.Lock()
	defer r.keeping.Unlock()
	if !r.fragile.Load() {
		return nil
	}
	err := dev.Sync()
	r.fragile.Store(err != nil)
	return err
}

const repairTimeout = 10 * time.Second // of one request

// repairAll puts good content in place of bad blocks, or returns a failure.
func (n *Node) repairAll(ctx context.Context, bad []blockstore.BadBlock) error {
	lost := map[wal.Addr]error{}
	n.repairEach(ctx, bad, lost)
	for _, err := range lost {
		return err
	}
	return nil
}

// repairsAtOnce bounds the blocks that are repaired side by side: a replica that hangs holds each up for as long as it may.
const repairsAtOnce = 64

// repairEach puts good content in place of bad blocks, and notes in lost which have none anywhere. It leaves out those that are there already. open of the
// others are to be read again.
func (n *Node) repairEach(ctx context.Context, bad []blockstore.BadBlock, lost map[wal.Addr]error) (open int) {
	var g errgroup.Group
	g.SetLimit(repairsAtOnce)
	var mu sync.Mutex
	for _, b := range bad {
		mu.Lock()
		known := lost[b.Addr] != nil
		mu.Unlock()
		if known {
			continue
		}
		g.Go(func() error {
			done, err := n.repair(ctx, b)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				lost[b.Addr] = err
			} else if !done {
				open++
			}
			return nil
		})
	}
	_ = g.Wait()
	return open
}

// repair repairs one block, or waits for whoever does. Unless done, it must be read again: it may be good now, or have changed too soon.
func (n *Node) repair(ctx context.Context, b blockstore.BadBlock) (done bool, err error) {
	r := &n.repairs
	r.mu.Lock()
	if other := r.busy[b.Addr]; other != nil {
		r.mu.Unlock()
		select {
		case <-other:
			return false, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	if r.busy == nil {
		r.busy = make(map[wal.Addr]chan struct{})
	}
	mine := make(chan struct{})
	r.busy[b.Addr] = mine
	r.mu.Unlock()
	done, err = n.repairFromPeers(ctx, b)
	r.mu.Lock()
	delete(r.busy, b.Addr)
	r.mu.Unlock()
	close(mine)
	return done, err
}

// repairFromPeers takes the block from the first replica that has a good copy and has applied the last change of its chunk
// here (be it behind otherwise, as an idle leader's followers always are), else what most replicas made of a torn one.
func (n *Node) repairFromPeers(ctx context.Context, b blockstore.BadBlock) (done bool, err error) {
	n.repairs.found.Add(1)
	n.log.Warn("found a damaged block", "vdisk", b.VDisk, "block", b.Block, "suspect", b.Suspect, "lastIndex", b.LastIndex)
	var last error
	actx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	for a := range n.askPeers(actx, func(ctx context.Context, addr string) (PeerBlock, error) {
		p, err := n.opts.Peers.FetchBlock(ctx, addr, b.Addr, b.LastIndex)
		if err == nil && n.beyondHold(b, p) {
			err = n.unchanged(ctx, addr, b)
		}
		return p, err
	}) {
		p, err := a.block, a.err
		if err == nil && p.Present && len(p.Data) != wal.BlockSize || err == nil && p.Applied < b.LastIndex {
			err = errors.New(errors.KindCorrupt, "replica %s sent a block of %d bytes as of %d", a.addr, len(p.Data), p.Applied)
		}
		if err == nil {
			return n.tryRepair(b, p, a.addr)
		}
		last = err
	}
	if n.agreeOnSuspect(ctx, b) {
		return false, nil
	}
	if ctx.Err() != nil { // as when a reader has got the block from another replica: that says nothing against the others' copies
		return false, ctx.Err()
	}
	n.repairs.failed.Add(1)
	if last == nil {
		last = errors.New(errors.KindUnavailable, "there is no other replica")
	}
	return false, errors.New(errors.KindCorrupt, "block %d of vdisk %d is damaged on node %s, and no replica gave a good copy: %w", b.Block, b.VDisk, n.opts.ID, last)
}

// beyondHold tells whether p may be newer than what is read here while apply is held.
func (n *Node) beyondHold(b blockstore.BadBlock, p PeerBlock) bool {
	return n.Held() && p.Applied > n.Applied() && !n.applier.dev.Fits(b, p.Data)
}

// unchanged returns an error unless the replica at addr has changed nothing in b's chunk since b's last index.
func (n *Node) unchanged(ctx context.Context, addr string, b blockstore.BadBlock) error {
	c, _, err := n.opts.Peers.FetchChunk(ctx, addr, blockstore.ChunkOf(b.Addr), b.LastIndex)
	if err == nil && c.LastIndex != b.LastIndex {
		err = errors.New(errors.KindNotReached, "replica %s has the block as of %d, but apply is held here", addr, c.LastIndex)
	}
	return err
}

// peerAnswer is what one replica said.
type peerAnswer struct {
	addr  string
	block PeerBlock
	err   error
}

// askPeers asks all other replicas at once, so that one that hangs holds nobody up, and yields the answers as they come. What is
// under way when the loop ends is called off.
func (n *Node) askPeers(ctx context.Context, ask func(context.Context, string) (PeerBlock, error)) iter.Seq[peerAnswer] {
	return func(yield func(peerAnswer) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		peers := n.peerAddresses()
		answers := make(chan peerAnswer, len(peers))
		for _, addr := range peers {
			go func() {
				block, err := ask(ctx, addr)
				answers <- peerAnswer{addr, block, err}
			}()
		}
		for range peers {
			if !yield(<-answers) {
				return
			}
		}
	}
}

func (n *Node) putRepair(b blockstore.BadBlock, p PeerBlock, from string) error {
	_, err := n.tryRepair(b, p, from)
	return err
}

// tryRepair gives the device what a replica has in the place of a bad block, and tells whether it has taken that.
func (n *Node) tryRepair(b blockstore.BadBlock, p PeerBlock, from string) (done bool, err error) {
	data := p.Data
	if !p.Present {
		data = nil
	}
	n.repairs.keeping.RLock()
	defer n.repairs.keeping.RUnlock()
	done, err = n.applier.dev.Repair(b, data, p.Present)
	if done {
		n.repairs.fragile.Store(true)
	}
	if err != nil {
		if !errors.Is(err, errors.KindUnavailable) || !n.isCopying() { // a copy that has begun meanwhile replaces the block
			go n.applier.die(errors.New(errors.KindOf(err), "the device failed in a repair: %w", err))
		}
		return false, err
	}
	if done {
		n.repairs.repaired.Add(1)
		n.log.Info("repaired a damaged block", "vdisk", b.VDisk, "block", b.Block, "from", from)
	}
	return done, nil
}

// agreeOnSuspect puts in the place of a bad block what redo made of it on a majority of the members, if it is the very same
// on all of these. It is right then: what was written since the last checkpoint stood in the log and was written again, and what
// was not, no crash has touched. Only a disk that rots besides makes redo's content another than that, and none makes
// it the same on two. So a block that a loss of power tore on every replica needs a majority, as everything else does.
// Where the disk of this replica rotted, its checksum is left, be the block changed in part since: one replica's content that fits it is
// the block, without a majority, even if that replica is behind and waits to copy this one: what it copies over may be the last good copy.
func (n *Node) agreeOnSuspect(ctx context.Context, b blockstore.BadBlock) bool {
	var present [1]byte
	mine := make([]byte, wal.BlockSize)
	bad, err := n.applier.dev.Read(wal.Span{VDisk: b.VDisk, Block: b.Block, Count: 1}, mine, present[:])
	if err != nil {
		return false
	}
	if len(bad) == 0 { // good by now, or in the host's cache alone
		return n.putRepair(b, PeerBlock{Data: mine, Present: present[0]&1 != 0}, "the host's cache") == nil
	}
	b = bad[0]
	members := max(2, 1+len(n.peerAddresses())) // alone nobody can tell
	votes := map[string]int{}
	vote := func(data []byte) bool {
		votes[string(data)]++
		return 2*votes[string(data)] > members && n.putRepair(b, PeerBlock{Data: data, Present: true}, "agreement of a majority") == nil
	}
	if b.Suspect && vote(mine) {
		return true
	}
	from, ok := n.opts.Peers.(SuspectFetcher)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	for a := range n.askPeers(ctx, func(ctx context.Context, addr string) (PeerBlock, error) {
		return from.FetchSuspect(ctx, addr, b.Addr, b.LastIndex)
	}) {
		p := a.block
		if a.err != nil || !p.Present || len(p.Data) != wal.BlockSize {
			continue
		}
		if n.applier.dev.Fits(b, p.Data) {
			return n.putRepair(b, p, a.addr) == nil
		}
		if !p.Unproven && p.Applied >= b.LastIndex && !n.beyondHold(b, p) && vote(p.Data) {
			n.log.Warn("accepted the redone content of a block that was torn on every replica", "vdisk", b.VDisk, "block", b.Block)
			return true
		}
	}
	return false
}

// ScrubProgress tells how a scrub goes.
type ScrubProgress struct {
	Chunks   uint64 // walked
	Bad      uint64 // blocks found damaged
	Repaired uint64
	Failed   uint64             // blocks that no replica had a good copy of
	At       blockstore.ChunkID // the last chunk walked
}

const scrubChunks = 4 // checked at a time

// Scrub checks every block of this replica once, as fast as the disk allows, and repairs what is
// damaged; progress (may be nil) is called now and then.
func (n *Node) Scrub(ctx context.Context, progress func(ScrubProgress)) (ScrubProgress, error) {
	return n.scrub(ctx, 0, progress)
}

// scrub is Scrub at a pace of at most bytesPerSecond (0: any).
func (n *Node) scrub(ctx context.Context, bytesPerSecond int64, progress func(ScrubProgress)) (ScrubProgress, error) {
	var sum ScrubProgress
	var after *blockstore.ChunkID
	for {
		if err := n.waitReadable(ctx, 0); err != nil {
			return sum, err
		}
		next, err := n.scrubNext(ctx, after, &sum)
		if err != nil {
			return sum, errors.New(errors.KindOf(err), "the scrub cannot read the device: %w", err)
		}
		if next == nil {
			n.repairs.rounds.Add(1)
			n.repairs.lastEnd.Store(time.Now().Unix())
			return sum, nil
		}
		after, sum.At = next, *next
		sum.Chunks += scrubChunks
		n.repairs.scrubbed.Add(scrubChunks)
		if progress != nil {
			progress(sum)
		}
		var pause <-chan time.Time
		if bytesPerSecond > 0 {
			pause = time.After(time.Duration(scrubChunks*256*wal.BlockSize) * time.Second / time.Duration(bytesPerSecond))
		} else {
			ready := make(chan time.Time)
			close(ready)
			pause = ready
		}
		select {
		case <-pause:
		case <-ctx.Done():
			return sum, ctx.Err()
		}
	}
}

// scrubNext checks the next chunks after `after`, and again while a repair leaves it open whether a block is good.
func (n *Node) scrubNext(ctx context.Context, after *blockstore.ChunkID, sum *ScrubProgress) (next *blockstore.ChunkID, err error) {
	found, lost := map[wal.Addr]bool{}, map[wal.Addr]error{}
	for try := 0; ; try++ {
		bad, next, err := n.applier.dev.ScrubNext(after, scrubChunks)
		if err != nil {
			return nil, err
		}
		for _, b := range bad {
			found[b.Addr] = true
		}
		open := n.repairEach(ctx, bad, lost)
		if open > 0 && try < readRetries {
			continue
		}
		for _, err := range lost {
			n.log.Error("a damaged block could not be repaired", "err", err)
		}
		if open > 0 {
			n.log.Error("damaged blocks were not repaired: their chunk changes too fast", "blocks", open, "after", after)
		}
		failed := len(lost) + open
		sum.Bad += uint64(len(found))
		sum.Failed += uint64(failed)
		sum.Repaired += uint64(len(found) - failed)
		return next, nil
	}
}

// scrubLoop first repairs what redo found damaged at the start, then walks everything, slowly, again and again.
func (n *Node) scrubLoop() {
	ctx, cancel := n.runCtx()
	defer cancel()
	p := &n.applier.progress
	if p.wait(ctx, n.closing, p.settled) != nil {
		return
	}
	n.clearCopyMark()
	n.repairSuspects(ctx)
	if n.limits.ScrubPause < 0 {
		return
	}
	pause := min(10*time.Minute, n.limits.ScrubPause)
	for {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		sum, err := n.scrub(ctx, n.limits.ScrubBytesPerSecond, nil)
		if err != nil && ctx.Err() == nil {
			n.log.Warn("the background scrub stopped; it starts again later", "err", err)
		}
		if sum.Bad > 0 {
			n.log.Warn("the background scrub found damage", "bad", sum.Bad, "repaired", sum.Repaired, "failed", sum.Failed)
		}
		pause = n.limits.ScrubPause
	}
}

// suspectLister is what a device may offer to tell which blocks redo found damaged.
type suspectLister interface {
	Suspects(max int) ([]blockstore.BadBlock, error)
}

const suspectsPerRound = 1024

// repairSuspects repairs the blocks that redo found damaged at the start. One
// that cannot be repaired now is met again by a read or by the scrubber.
func (n *Node) repairSuspects(ctx context.Context) {
	dev, ok := n.applier.dev.(suspectLister)
	if !ok {
		return
	}
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, time.Minute) {
		bad, err := dev.Suspects(suspectsPerRound)
		if err != nil || len(bad) == 0 {
			return
		}
		lost := map[wal.Addr]error{}
		open := n.repairEach(ctx, bad, lost)
		failed := len(lost)
		if failed+open == 0 {
			continue
		}
		if failed > 0 && len(n.peerAddresses()) == 0 {
			n.log.Error("blocks are damaged and there is no other replica", "blocks", failed)
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}
