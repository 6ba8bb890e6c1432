// Package pool is the contract of the pool, which stores the contents of large files on any number of disks, as
// copies or with parity. The packages below it have a disk's format, the table of what is where, and the transfers.
// Package node/poolleader decides what to move, heal and free.
//
// # Contract
//
// Pool data is written once, and counts only when a record of the block store points to it. So the pool has no log and
// no fencing of its own. Its table is a section of the block store's state. spec/pool.md has the model.
//
//  1. A record may point to a slot only after every copy of its segment has synced that slot.
//  2. A slot is written once. A writer never sends other bytes to a slot, even after a failure.
//  3. An adopted slot is freed only if the table calls it dropped, and no view points to it.
//  4. Only a committed entry deletes. A disk erases only what the tables of two members have given up.
//  5. Missing is never zeros: a reader verifies each block.
//  6. While the pool cannot take writes, data goes to the block store.
//
// # Parity
//
// A segment's layout has k data shards and m spare ones, each in a failure domain of its own. That is a node, or a disk
// if the pool has a home node. Whole copies are the layout with k = 1. A stripe never leaves its slot (slot.Shard), so
// parity is never updated, and pointers know nothing of it.
//
//  1. A record may point to a slot only after every shard has synced it. A segment that takes writes has m ≥ 1.
//  2. Each shard's head has the slot's owner, its mask and the writer's checksums of all its blocks. A decoded block is
//     verified against these, and so is a shard with a rotten head. Parity is test-decoded before it counts,
//     and a scrub compares it with the data.
//  3. A block counts as zeros in its row only if the head's mask says that it is absent. A pointer's mask may be smaller.
//  4. A shard's bytes depend only on k and its index. Every name of a shard has both. Shards of different k are never
//     decoded together.
//  5. Except by forgetting a disk, a shard goes only if one layout keeps at least k complete shards in different domains,
//     and as many spare ones as before or as the settings ask. The leader also requires that their disks work, and have
//     been checked.
//  6. Rule 5 also holds if each disk counts as a domain. So no removal exposes a segment to a dead disk.
package pool

import (
	"context"
	"time"

	"dfs/internal/space"
	"dfs/pool/slot"
)

// Location says where a copy of a segment is served.
type Location struct {
	Disk    slot.DiskID
	Node    string
	Address string
	Down    bool // the leader knows that the disk does not work now, so it is asked last

	Shard      slot.Shard
	Incomplete bool // the copy may lack slots
}

// Grant is a run of unused slots that one writer may fill. It ends by that writer's record, or with its session.
type Grant struct {
	Number       uint64
	Segment      slot.SegmentID
	First, Count int
	Index        uint64     // of the entry that made the grant; a node that receives a Put needs a table as new as this
	Copies       []Location // all copies of the segment
}

// Reader reads slots. It is safe for concurrent use.
type Reader interface {
	// Get fills the buffers of each read, and verifies every block. It tries all copies, and retries unreachable ones
	// until ctx ends. KindStale means that a slot is free, and KindCorrupt that the copies cannot supply a block. After
	// an error the content of the buffers is undefined. Get does not touch the buffers after it has returned.
	Get(ctx context.Context, reads []slot.Data, opt GetOptions) error
}

// GetOptions are the options of a Get.
type GetOptions struct {
	Pattern Pattern
	// OutageLimit, if positive, makes a Get fail with KindIO instead of retrying, once the leader has seen all disks that
	// it waits for down for longer than this.
	OutageLimit time.Duration
}

// Pattern says how a read relates to the reader's other reads.
type Pattern uint8

const (
	// Random is a read whose latency counts.
	Random Pattern = iota
	// Sequential is one of many reads of a sequential reader. Their rate counts, so from afar they wait behind each other.
	Sequential
)

// Client is the pool as one writer uses it. It is safe for concurrent use.
type Client interface {
	Reader
	// TryGet is a shortcut for a Get of one small read. It usually returns within a millisecond, and always within a
	// second. If it reports false, the content of the buffers is undefined, and the caller uses Get.
	TryGet(read slot.Data) bool
	// Grant asks for up to the given number of slots. The writer numbers its requests from 1. A request may take effect
	// although it failed, so the writer must end that number too. KindNoSpace means that the pool is full,
	// KindUnavailable that it cannot take writes now, and KindNotSupported that it is not enabled.
	Grant(ctx context.Context, number uint64, slots int) (Grant, error)
	// GrantPromised is Grant, but may take the room that is kept for allocated zeros.
	GrantPromised(ctx context.Context, number uint64, slots int) (Grant, error)
	// Put returns when every copy has synced the slots, which belong to g. After an error the writer ends g. The client
	// names the failed copy in its next request for a grant. Put does not touch the buffers after it has returned.
	Put(ctx context.Context, g Grant, slots []slot.Data) error
	// PutCost describes the recent Puts. It is zero before the first.
	PutCost() PutCost
	// ClusterSpace asks the leader. With settle, the leader first frees what no snapshot holds, for a few seconds at most.
	// Without a pool, the Pool is zero.
	ClusterSpace(ctx context.Context, settle bool) (space.Cluster, error)
}

// Inspector is the pool as the collector and fsck use it.
type Inspector interface {
	// Summary lists the slots that one copy holds, in order, without reading their blocks.
	Summary(ctx context.Context, at Location, segment slot.SegmentID) ([]slot.Info, error)
}

// PutCost is what a Put waits for, apart from the writer's own link.
type PutCost struct {
	DiskTime time.Duration // of one write and the sync, in the slower Puts
	Disks    int           // each of which lies behind another link
}
