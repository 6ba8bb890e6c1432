package raftstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/diskspace"
	"dfs/wal"
)

// capacity measures the members' disks, and on the leader sets the admitted capacity.
type capacity struct {
	view      *clusterView
	proposer  *proposer
	applier   *applier.Applier
	retention *retention
	dev       replsync.Device
	peers     replsync.Fetcher
	dir       string
	fixed     uint64 // Options.CapacityBlocks
	limits    Limits
	log       *slog.Logger
	wake      chan struct{}

	mu    sync.Mutex
	usage map[string]PeerUsage // by incarnation, of this reign; guarded by mu
}

// kick makes the leader look at once, and forget what it heard in an earlier reign.
func (c *capacity) kick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.usage = nil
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

// capacityLoop lets the leader set the admitted capacity.
func (c *capacity) capacityLoop(ctx context.Context) {
	tick := time.NewTicker(c.limits.CapacityInterval)
	defer tick.Stop()
	for {
		if c.view.Leadership().Self {
			if err := c.setCapacity(ctx); err != nil && c.view.Leadership().Self && ctx.Err() == nil {
				c.log.Warn("cannot set the capacity; trying again later", "err", err)
			}
		}
		select {
		case <-tick.C:
		case <-c.wake:
		case <-ctx.Done():
			return
		}
	}
}

// setCapacity measures and, if it is worth it, proposes the capacity.
func (c *capacity) setCapacity(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.limits.CapacityInterval)
	defer cancel()
	var now uint64
	c.applier.View(func(s *blockstore.State, _ uint64) { now = s.Capacity() })
	want, all := c.fixed, true
	if want == 0 {
		want, all = c.measureCapacity(ctx)
	}
	if !worthSetting(now, want, all, c.fixed != 0) {
		return nil
	}
	res, err := c.proposer.Propose(ctx, blockstore.Command{Kind: blockstore.CmdSetSetting, Name: blockstore.SettingCapacityBlocks, Value: want})
	err = cmp.Or(err, res.Err)
	if err == nil {
		c.log.Info("set the admitted capacity", "blocks", want, "before", now)
	}
	return err
}

// worthSetting: more than 1% away; and not upwards while a member's disk is unknown. A capacity given by hand is exact.
func worthSetting(now, want uint64, all, exact bool) bool {
	switch {
	case want == 0 || want == now:
		return false
	case exact:
		return true
	case now == 0:
		return all
	case want > now:
		return all && want-now > now/100
	}
	return now-want > now/100
}

// measureCapacity returns 90% of the smallest replica, in blocks, and whether every member was heard in this reign.
func (c *capacity) measureCapacity(ctx context.Context) (blocks uint64, all bool) {
	members := c.view.Members()
	all = true
	var list []PeerUsage
	var here string
	for _, m := range members {
		var u PeerUsage
		var err error
		if m.Self {
			u, err = c.ServeUsage(ctx)
			here = u.FSID
		} else {
			rctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			u, err = c.peers.Usage(rctx, m.Address)
			cancel()
		}
		c.mu.Lock()
		if c.usage == nil {
			c.usage = make(map[string]PeerUsage)
		}
		known := true
		if err == nil {
			c.usage[m.Incarnation] = u
		} else {
			u, known = c.usage[m.Incarnation]
		}
		c.mu.Unlock()
		if !known {
			all = false
			continue
		}
		list = append(list, u)
	}
	return capacityOf(withSpare(list, here, uint64(c.retention.spareBytes.Load()))), all
}

// withSpare counts the log that this node, the leader, keeps for followers as free where it is: it goes as soon as the space is needed, and
// what is admitted must not rise and fall with it.
func withSpare(list []PeerUsage, here string, spare uint64) []PeerUsage {
	for i := range list {
		if list[i].FSID == here {
			list[i].Free += spare
		}
	}
	return list
}

// logSlack is what the log's files take beyond its entries: an active segment, a spare one, one to be recycled.
const logSlack = 192 << 20

// logToCome is by how much the log may grow yet. What is kept for followers does not count: it goes when space gets short.
func (c *capacity) logToCome() uint64 {
	most := c.limits.CheckpointBytes + c.limits.TrailingBytes + logSlack
	return uint64(max(0, most-c.retention.stores.Entries.DiskBytes()))
}

// capacityOf returns the blocks that the smallest replica admits. Replicas on one file system share its free space.
func capacityOf(list []PeerUsage) uint64 {
	sharers := make(map[string]uint64)
	for _, u := range list {
		sharers[u.FSID]++
	}
	var least uint64
	for i, u := range list {
		share := diskspace.Admitted(u.Used, u.Free/sharers[u.FSID], u.LogToCome, wal.BlockSize)
		if i == 0 || share < least {
			least = share
		}
	}
	return least
}

// ServeUsage serves PeerFetcher.Usage.
func (c *capacity) ServeUsage(context.Context) (PeerUsage, error) {
	u, err := c.dev.Usage()
	if err != nil {
		return PeerUsage{}, err
	}
	fsid, err := hostFileSystem(c.dir)
	return PeerUsage{Used: u.Used - u.Scratch, Free: u.Free, FSID: fsid, LogToCome: c.logToCome() + u.ScratchMax - u.Scratch,
		Unreclaimed: c.dev.SnapshotUsage().Unreclaimed}, err
}
