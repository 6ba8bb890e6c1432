package raftstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/space"
	"dfs/internal/space/diskspace"
	"dfs/wal"
)

const (
	// usageTimeout is how long a member may take to report its disk.
	usageTimeout = 2 * time.Second
	// followerRounds: a follower asks the members that it knows in one of so many rounds.
	followerRounds = 30
)

// capacity measures the members' disks, and on the leader sets the admitted capacity.
type capacity struct {
	view     *clusterView
	proposer *proposer
	disk     *localDisk
	peers    replsync.Fetcher
	dir      string
	recall   func(context.Context) error // may be nil
	log      *slog.Logger
	wake     chan struct{} // of capacityLoop
	poll     chan struct{} // of usageLoop
	granted  uint64        // blocks that were used or reserved when the capacity fell below them; capacityLoop's

	mu    sync.Mutex
	usage map[string]PeerUsage // the other members' last reports, by incarnation
	term  uint64               // in which this node has asked for them as the leader
}

// kick makes the leader look at once.
func (c *capacity) kick() {
	chans.Wake(c.poll)
	chans.Wake(c.wake)
}

// hostFileSystem names the file system that dir is on: replicas of one host that share it share its free space.
func hostFileSystem(dir string) (string, error) {
	id, err := diskspace.ID(dir)
	if err != nil {
		return "", errors.New(errors.KindIO, "cannot look at %s: %w", dir, err)
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", errors.New(errors.KindIO, "cannot read the boot id: %w", err)
	}
	return fmt.Sprintf("%s:%s", bytes.TrimSpace(boot), id), nil
}

// usageLoop collects the members' reports. A follower needs them to find its neighbours, and in case it must lead
// without one of the members.
func (c *capacity) usageLoop(ctx context.Context) {
	tick := time.NewTicker(c.disk.limits.CapacityInterval)
	defer tick.Stop()
	for round := 1; ; round++ {
		select {
		case <-tick.C:
		case <-c.poll:
		case <-ctx.Done():
			return
		}
		leadership := c.view.Leadership()
		usage := c.askMembers(ctx, leadership.Self || round%followerRounds == 0)
		c.countNeighbours(usage)
		c.mu.Lock()
		c.usage = usage
		if leadership.Self {
			c.term = leadership.Term
		}
		c.mu.Unlock()
		chans.Wake(c.wake)
	}
}

// askMembers asks the members that have not reported yet, or all. Only usageLoop changes c.usage, so it needs no lock.
func (c *capacity) askMembers(ctx context.Context, all bool) map[string]PeerUsage {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	members := c.view.Members()
	replies := make([]*PeerUsage, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if _, known := c.usage[m.Incarnation]; m.Self || known && !all {
			continue
		}
		wg.Go(func() {
			if u, err := c.peers.Usage(ctx, m.Address); err == nil {
				replies[i] = &u
			}
		})
	}
	wg.Wait()
	usage := map[string]PeerUsage{}
	for i, m := range members {
		if replies[i] != nil {
			usage[m.Incarnation] = *replies[i]
		} else if u, known := c.usage[m.Incarnation]; known {
			u.Offer = u.OfferMax // the pool disks of an absent member take nothing
			usage[m.Incarnation] = u
		}
	}
	return usage
}

func (c *capacity) countNeighbours(usage map[string]PeerUsage) {
	here, err := hostFileSystem(c.dir)
	if err != nil {
		return // ServeUsage reports it
	}
	var count int64
	for _, u := range usage {
		if u.FSID == here {
			count++
		}
	}
	c.disk.neighbours.Store(count)
}

// capacityLoop lets the leader set the admitted capacity.
func (c *capacity) capacityLoop(ctx context.Context) {
	for {
		select {
		case <-c.wake:
		case <-c.disk.owner.Alarms():
			_, _ = c.disk.owner.Measure() // shortens the log's steps; tendLoop reports a failure
			chans.Wake(c.disk.longLog)
		case <-ctx.Done():
			return
		}
		if !c.view.Leadership().Self {
			continue
		}
		if err := c.setCapacity(ctx); err != nil && c.view.Leadership().Self && ctx.Err() == nil {
			c.log.Warn("cannot set the capacity; trying again later", "err", err)
		}
	}
}

// setCapacity measures and, if it is worth it, proposes the capacity.
func (c *capacity) setCapacity(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.disk.limits.ProposeWait)
	defer cancel()
	review := space.CapacityReview{Bound: c.disk.bound, Granted: c.granted}
	review.Offer, review.AllOffers = c.measureCapacity(ctx)
	c.disk.applier.View(func(s *blockstore.State, _ uint64) {
		review.Store = space.Store{Capacity: s.Capacity(), Used: s.Space().UsedBlocks}
		review.Snapshots = len(s.Views()) > 0
	})
	review.Exhausted = c.disk.owner.Exhausted()
	before, want := review.Store.Capacity, review.Next()
	if want == before {
		return nil
	}
	res, err := c.proposer.Propose(ctx, blockstore.Command{Kind: blockstore.CmdSetSetting, Name: blockstore.SettingCapacityBlocks, Value: want})
	if err = cmp.Or(err, res.Err); err != nil {
		return err
	}
	c.log.Info("set the admitted capacity", "blocks", want, "before", before)
	if want > before {
		return nil
	}
	after := c.disk.space()
	c.granted = min(after.UsedBlocks+after.ReservedBlocks, max(before, c.granted))
	if overdrawn := after.UsedBlocks+after.ReservedBlocks > want; overdrawn && c.recall != nil {
		return c.recall(ctx)
	}
	return nil
}

// measureCapacity returns what the smallest replica admits, in blocks, and whether every member's disk is known.
func (c *capacity) measureCapacity(ctx context.Context) (blocks uint64, all bool) {
	own, err := c.ServeUsage(ctx)
	if err != nil {
		return 0, false
	}
	members, term := c.view.Members(), c.view.Leadership().Term
	now := c.disk.space()
	store := space.Store{Capacity: now.CapacityBlocks, Used: now.UsedBlocks}
	offers := []uint64{own.Offer}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range members {
		if u, known := c.usage[m.Incarnation]; known && c.term == term {
			offers = append(offers, store.CurrentOffer(u.Offer, u.OfferMax))
		}
	}
	return max(1, slices.Min(offers)), len(offers) == len(members)
}

// ServeUsage serves PeerFetcher.Usage.
func (c *capacity) ServeUsage(context.Context) (PeerUsage, error) {
	u, err := c.disk.dev.Usage()
	if err != nil {
		return PeerUsage{}, err
	}
	d, err := c.disk.owner.Measure()
	if err != nil {
		return PeerUsage{}, err
	}
	fsid, err := hostFileSystem(c.dir)
	return PeerUsage{Used: u.Used - u.Scratch, Free: u.Free, FSID: fsid, Unreclaimed: c.disk.dev.SnapshotUsage().Unreclaimed,
		Offer: max(1, uint64(d.Capacity)/wal.BlockSize), OfferMax: max(1, uint64(d.CapacityMax)/wal.BlockSize)}, err
}
