package raftstore

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/internal/space/diskspace"
	"dfs/wal"
)

const (
	// logSlack is what the log's files take beyond its entries: an active segment, a spare one, one to be recycled.
	logSlack = 192 << 20
	// doubleWriteBytes is the most that the device's double-write area takes.
	doubleWriteBytes = 128 << 20
	// roomPoll is how often an entry that waits for room looks again.
	roomPoll = 5 * time.Millisecond
)

// DiskStatus describes the file system of a member's data directory.
type DiskStatus struct {
	CapacityBytes    uint64 // that the disk allows now; beside a pool disk, --capacity bounds it
	CapacityBytesMax uint64 // what it allows if a pool disk on the same file system takes no more
	OtherBytes       uint64 // used by other programs
	Short            bool   // the disk cannot hold the stored data and the node's working room
}

// localDisk keeps the replica within its part of the local file system.
type localDisk struct {
	owner   *diskspace.Owner
	view    *clusterView
	applier *applier.Applier
	stores  *raftlog.Stores
	copier  *replsync.Copier
	dev     blockstore.Device
	bound   uint64 // Options.CapacityBlocks
	limits  Limits
	log     *slog.Logger

	longLog    chan struct{} // asks for a checkpoint
	neighbours atomic.Int64  // other members on this file system
	peakBytes  atomic.Int64  // the most that was seen stored since the last checkpoint
}

// figures is the owner's source.
func (d *localDisk) figures() (space.Replica, error) {
	u, err := d.dev.Usage()
	f := space.Replica{
		Blocks: int64(u.Used - u.Scratch), Log: d.stores.Entries.DiskBytes() + int64(u.Scratch),
		LogMax: d.limits.CheckpointBytes + d.limits.TrailingBytes + logSlack + doubleWriteBytes,
		Bound:  bytesOf(d.bound), Neighbours: d.neighbours.Load(),
	}
	d.applier.View(func(s *blockstore.State, _ uint64) {
		store := s.Space()
		f.Stored = bytesOf(store.UsedBlocks)
		f.Reserved = bytesOf(store.ReservedBlocks)
		f.Admitted = bytesOf(store.CapacityBlocks)
		f.Pooled = s.Pool().Copies > 0
		f.PoolZeros = bytesOf(s.Pool().Zeros)
	})
	if d.applier.Copying() {
		f.Stored = d.copier.GoalBytes()
	}
	d.peakBytes.Store(max(d.peakBytes.Load(), f.Stored))
	f.Freed = d.peakBytes.Load() - f.Stored
	if !d.applier.Progress.Settled() { // the files are ahead of the state
		f.Freed = max(f.Freed, f.Blocks-f.Stored)
	}
	return f, err
}

// bytesOf saturates at 1 EiB, so that sums do not overflow.
func bytesOf(blocks uint64) int64 { return int64(min(blocks, 1<<48)) * wal.BlockSize }

func (d *localDisk) space() (store blockstore.Space) {
	d.applier.View(func(s *blockstore.State, _ uint64) { store = s.Space() })
	return store
}

func (d *localDisk) status() *DiskStatus {
	division := d.owner.Last()
	return &DiskStatus{CapacityBytes: uint64(division.Capacity), CapacityBytesMax: uint64(division.CapacityMax),
		OtherBytes: uint64(division.Other), Short: division.Short}
}

// tendLoop keeps the division and the ballast current.
func (d *localDisk) tendLoop(ctx context.Context) {
	var wasShort, failing bool
	for {
		err := d.owner.Tend()
		if err != nil && !failing {
			d.log.Warn("cannot measure the disk or set its ballast aside; trying again", "err", err)
		}
		failing = err != nil
		short := d.owner.Last().Short
		if short && !wasShort {
			d.log.Warn("the disk of the data directory is full, so the cluster takes no new data; free some space on it")
		} else if wasShort && !short {
			d.log.Info("the disk of the data directory has room again")
		}
		wasShort = short
		if retry.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// logHasRoom is false while the committed log is so far ahead of the last checkpoint that it threatens the disk.
// Uncommitted entries do not count, since no checkpoint removes them. A copy and a hold have bounds of their own.
func (d *localDisk) logHasRoom() bool {
	entries, step, r := d.stores.Entries, d.owner.Step(), d.view.raft()
	ahead := d.stores.BytesSinceSnapshot()
	if ahead < step || r == nil || d.applier.Copying() || d.applier.Held() {
		return true
	}
	chans.Wake(d.longLog)
	ahead -= entries.BytesSince(r.CommitIndex() + 1)
	if ahead < 2*step {
		return true
	}
	free, err := d.stores.FreeBytes()
	return err != nil || ahead < free/8
}

// await reports whether ready has become true within the limit.
func (d *localDisk) await(ctx context.Context, limit time.Duration, ready func() bool) bool {
	for waited := time.Duration(0); !ready(); waited += roomPoll {
		if waited >= limit || d.applier.Stopped() || retry.Sleep(ctx, roomPoll) != nil {
			return false
		}
	}
	return true
}

// admit delays a record on the leader until the log has room. Data that was reserved before another program filled the
// disk must also leave the last of the ballast to removals.
func (d *localDisk) admit(ctx context.Context, record []byte, inFlight *atomic.Int64) error {
	fits := func() bool { return d.owner.Fits(2 * (inFlight.Load() + int64(len(record)))) } // in the log and in place
	ok := d.await(ctx, d.limits.ProposeWait, d.logHasRoom)
	if ok && !fits() && addsData(record) {
		ok = d.await(ctx, d.limits.ProposeWait, fits)
	}
	if !ok {
		return errors.New(errors.KindUnavailable, "the leader's disk has no room for a record; nothing was proposed")
	}
	return nil
}

func addsData(record []byte) bool {
	rec, err := wal.DecodeRecord(record)
	return err == nil && rec.AllocDelta > blockstore.ReserveBeyondMax
}

// flightWeight is what a proposal takes of Limits.InFlightBytes. On a small disk, about one step is in flight.
func (d *localDisk) flightWeight(bytes int64) int64 {
	return min(bytes*max(1, d.limits.InFlightBytes/d.owner.Step()), d.limits.InFlightBytes)
}
