package replsync

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/wal"
)

// Retries is how often a read is repeated after a repair or a concurrent change.
const Retries = 3

// version names a block in one view. Snapshots may hold other versions of the same block.
type version struct {
	wal.Addr
	view blockstore.View
}

func versionOf(b blockstore.BadBlock) version { return version{b.Addr, b.View} }

// Repairer replaces damaged blocks with other replicas' copies. One goroutine at a time repairs a given block.
type Repairer struct {
	node    blockstore.NodeID
	dev     blockstore.Device
	fetcher Fetcher
	peers   func() []string
	applier *applier.Applier
	copier  *Copier
	lost    lostBlocks
	log     *slog.Logger

	found, repaired, failed atomic.Uint64

	mu   sync.Mutex
	busy map[version]chan struct{} // closed when that block's repair ends

	syncing  sync.RWMutex // shared by repairs, exclusive for a sync
	unsynced atomic.Bool  // there was a repair since the last sync
}

// sync makes the repairs so far durable.
func (r *Repairer) sync() error {
	r.syncing.Lock()
	defer r.syncing.Unlock()
	if !r.unsynced.Load() {
		return nil
	}
	err := r.dev.Sync()
	r.unsynced.Store(err != nil)
	return err
}

const repairTimeout = 10 * time.Second // of one request, without the time in which it moves

// RepairAll repairs bad blocks, or returns the error of one that has no good copy. The caller reads the blocks again.
func (r *Repairer) RepairAll(ctx context.Context, bad []blockstore.BadBlock) error {
	lost := map[version]error{}
	r.repairEach(ctx, bad, lost)
	for _, err := range lost {
		return err
	}
	return nil
}

// repairsAtOnce bounds parallel repairs. It is high because a hung replica can delay each one for repairTimeout.
const repairsAtOnce = 64

// repairEach repairs the bad blocks that are not in lost, and adds those without a good copy to lost. It returns the
// number of blocks that must be read again to know whether they are good.
func (r *Repairer) repairEach(ctx context.Context, bad []blockstore.BadBlock, lost map[version]error) (unresolved int) {
	var g errgroup.Group
	g.SetLimit(repairsAtOnce)
	var mu sync.Mutex
	for _, b := range bad {
		mu.Lock()
		known := lost[versionOf(b)] != nil
		mu.Unlock()
		if known {
			continue
		}
		g.Go(func() error {
			done, err := r.repair(ctx, b)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				lost[versionOf(b)] = err
			} else if !done {
				unresolved++
			}
			return nil
		})
	}
	_ = g.Wait()
	return unresolved
}

// repair repairs one block, or waits for a running repair of it. Unless done is set the block must be read again: it
// may be good now, or its chunk may have changed during the repair.
func (r *Repairer) repair(ctx context.Context, b blockstore.BadBlock) (done bool, err error) {
	r.mu.Lock()
	if other := r.busy[versionOf(b)]; other != nil {
		r.mu.Unlock()
		select {
		case <-other:
			return false, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	if r.busy == nil {
		r.busy = make(map[version]chan struct{})
	}
	mine := make(chan struct{})
	r.busy[versionOf(b)] = mine
	r.mu.Unlock()
	done, err = r.repairFromPeers(ctx, b)
	r.mu.Lock()
	delete(r.busy, versionOf(b))
	r.mu.Unlock()
	close(mine)
	return done, err
}

// repairFromPeers takes the block from the first replica that has a good copy and has applied the chunk's last change.
// That replica may otherwise be behind, as an idle leader's followers always are. Failing that, it tries
// agreeOnSuspect.
func (r *Repairer) repairFromPeers(ctx context.Context, b blockstore.BadBlock) (done bool, err error) {
	r.found.Add(1)
	r.log.Warn("found a damaged block", "vdisk", b.VDisk, "block", b.Block, "suspect", b.Suspect, "lastIndex", b.LastIndex)
	var last error
	isDamagedEverywhere := true // false if a replica that may have a good copy does not say
	actx, cancel := progress.WithTimeout(ctx, repairTimeout)
	defer cancel()
	for a := range r.askPeers(actx, func(ctx context.Context, addr string) (PeerBlock, error) {
		p, err := r.fetcher.FetchVersion(ctx, addr, r.request(b, false))
		if err == nil && r.beyondHold(b, p) {
			err = r.checkUnchanged(ctx, addr, b)
		}
		return p, err
	}) {
		p, err := a.block, a.err
		if err == nil && p.Present && len(p.Data) != wal.BlockSize || err == nil && p.Applied < b.LastIndex {
			err = errors.New(errors.KindCorrupt, "replica %s sent a block of %d bytes as of %d", a.addr, len(p.Data), p.Applied)
		}
		if err == nil {
			return r.tryRepair(b, p, a.addr)
		}
		last = err
		isDamagedEverywhere = isDamagedEverywhere && errors.Is(err, errors.KindCorrupt)
	}
	if r.agreeOnSuspect(ctx, b) {
		return false, nil
	}
	if ctx.Err() != nil { // the reader gave up, which says nothing about the other copies
		return false, ctx.Err()
	}
	r.failed.Add(1)
	if isDamagedEverywhere {
		r.lost.add(b.Addr)
	}
	last = cmp.Or(last, errors.New(errors.KindUnavailable, "there is no other replica"))
	return false, errors.New(errors.KindCorrupt, "block %d of vdisk %d is damaged on node %s, and no replica gave a "+
		"good copy: %w", b.Block, b.VDisk, r.node, last)
}

func (r *Repairer) request(b blockstore.BadBlock, suspect bool) VersionRequest {
	return VersionRequest{Block: b.Addr, View: b.View, LastIndex: b.LastIndex, Applied: r.applier.Applied(), Suspect: suspect}
}

// beyondHold reports whether apply is held and p may be newer than the held index.
func (r *Repairer) beyondHold(b blockstore.BadBlock, p PeerBlock) bool {
	return b.View == blockstore.Live && r.applier.Held() && p.Applied > r.applier.Applied() && !r.dev.Fits(b, p.Data)
}

// checkUnchanged fails if the replica at addr has changed b's chunk after b's last index.
func (r *Repairer) checkUnchanged(ctx context.Context, addr string, b blockstore.BadBlock) error {
	c, _, err := r.fetcher.FetchChunk(ctx, addr, blockstore.ChunkOf(b.Addr), b.LastIndex)
	if err == nil && c.LastIndex != b.LastIndex {
		err = errors.New(errors.KindNotReached, "replica %s has the block as of %d, but apply is held here", addr, c.LastIndex)
	}
	return err
}

// peerReply is one replica's reply.
type peerReply struct {
	addr  string
	block PeerBlock
	err   error
}

// askPeers asks all other replicas in parallel, so that a hung one delays nothing, and yields the replies as they
// arrive. Leaving the loop cancels the remaining requests.
func (r *Repairer) askPeers(ctx context.Context, ask func(context.Context, string) (PeerBlock, error)) iter.Seq[peerReply] {
	return func(yield func(peerReply) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		peers := r.peers()
		replies := make(chan peerReply, len(peers))
		for _, addr := range peers {
			go func() {
				block, err := ask(ctx, addr)
				replies <- peerReply{addr, block, err}
			}()
		}
		for range peers {
			if !yield(<-replies) {
				return
			}
		}
	}
}

func (r *Repairer) putRepair(b blockstore.BadBlock, p PeerBlock, from string) error {
	_, err := r.tryRepair(b, p, from)
	return err
}

// tryRepair offers the device a replacement for a bad block, and reports whether the device took it.
func (r *Repairer) tryRepair(b blockstore.BadBlock, p PeerBlock, from string) (done bool, err error) {
	data := p.Data
	if !p.Present {
		data = nil
	}
	r.syncing.RLock()
	defer r.syncing.RUnlock()
	done, err = r.dev.Repair(b, data, p.Present)
	if done {
		r.unsynced.Store(true)
	}
	if err != nil {
		if !errors.Is(err, errors.KindUnavailable) || !r.copier.replacing() { // a copy that has begun meanwhile replaces the block
			go r.applier.Die(errors.New(errors.KindOf(err), "the device failed in a repair: %w", err))
		}
		return false, err
	}
	if done {
		r.repaired.Add(1)
		r.lost.recheckOne(b.Addr)
		r.log.Info("repaired a damaged block", "vdisk", b.VDisk, "block", b.Block, "from", from)
	}
	return done, nil
}

// agreeOnSuspect repairs a block that no replica can verify. It accepts either of two proofs.
//
// First, a majority of the members has the same content after its redo. That content is right: bytes written since the
// last checkpoint were in the log and have been rewritten, and no crash touched the others. Only bit rot could make it
// wrong, and not identically on two disks.
//
// Second, one replica's content matches the local checksum, which survives bit rot and later partial writes. That
// replica may be behind and about to copy this one, so its content may be the last good copy.
func (r *Repairer) agreeOnSuspect(ctx context.Context, b blockstore.BadBlock) bool {
	var present [1]byte
	mine := make([]byte, wal.BlockSize)
	bad, err := r.dev.At(b.View).Read(wal.Span{VDisk: b.VDisk, Block: b.Block, Count: 1}, mine, present[:])
	if err != nil {
		return false
	}
	if len(bad) == 0 { // good by now, or only in the host's cache
		return r.putRepair(b, PeerBlock{Data: mine, Present: present[0]&1 != 0}, "the host's cache") == nil
	}
	b = bad[0]
	members := max(2, 1+len(r.peers())) // a single node is no majority here
	votes := map[string]int{}
	vote := func(data []byte) bool {
		votes[string(data)]++
		return 2*votes[string(data)] > members && r.putRepair(b, PeerBlock{Data: data, Present: true}, "agreement of a "+
			"majority") == nil
	}
	if b.Suspect && vote(mine) {
		return true
	}
	ctx, cancel := progress.WithTimeout(ctx, repairTimeout)
	defer cancel()
	for a := range r.askPeers(ctx, func(ctx context.Context, addr string) (PeerBlock, error) {
		return r.fetcher.FetchVersion(ctx, addr, r.request(b, true))
	}) {
		p := a.block
		if a.err != nil || !p.Present || len(p.Data) != wal.BlockSize {
			continue
		}
		if r.dev.Fits(b, p.Data) {
			return r.putRepair(b, p, a.addr) == nil
		}
		if !p.Unproven && p.Applied >= b.LastIndex && !r.beyondHold(b, p) && vote(p.Data) {
			r.log.Warn("accepted the redone content of a block that was torn on every replica", "vdisk", b.VDisk,
				"block", b.Block)
			return true
		}
	}
	return false
}
