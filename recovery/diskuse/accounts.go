package diskuse

import (
	"context"
	"math"
	"slices"

	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
)

const groupInodes = 16

// account is the blocks of one inode that no directory has taken yet.
type account struct{ size, held int64 }

// accountGroup is the accounts of consecutive inodes.
type accountGroup struct {
	accounts [groupInodes]account
	isLoaded [groupInodes]bool
}

// accounts counts the blocks of inodes on demand, so a small folder costs little in a large store.
type accounts struct {
	store logical.Store
	terms []interval
	now   blockstore.View

	groups       map[uint64]*accountGroup
	hasAll       bool
	tableChunks  map[blockstore.ChunkID]bool             // the chunks of the inode table that are counted
	tableChanges map[blockstore.View][]blockstore.Change // of those chunks, from a snapshot to the next view
}

// newAccounts takes the result of history.
func newAccounts(store logical.Store, views []blockstore.View) *accounts {
	now := views[len(views)-1]
	terms := []interval{{to: now}}
	if hasSnapshots := len(views) > 2; hasSnapshots {
		terms = append(sequence(views, 1), interval{to: now, sign: -1})
	}
	return &accounts{store: store, terms: terms, now: now, groups: map[uint64]*accountGroup{},
		tableChunks: map[blockstore.ChunkID]bool{}, tableChanges: map[blockstore.View][]blockstore.Change{}}
}

func (as *accounts) groupOf(ino uint64) *accountGroup {
	group := as.groups[ino/groupInodes]
	if group == nil {
		group = new(accountGroup)
		as.groups[ino/groupInodes] = group
	}
	return group
}

// of returns an account, which is complete once its inode is loaded.
func (as *accounts) of(ino uint64) *account { return &as.groupOf(ino).accounts[ino%groupInodes] }

// loadAll counts the whole store in one walk of its map. Nothing may be loaded yet.
func (as *accounts) loadAll(ctx context.Context) error {
	as.hasAll = true
	return as.count(ctx, nil)
}

// load counts those of the inodes that are not loaded yet. It reorders inos.
func (as *accounts) load(ctx context.Context, inos []uint64) error {
	if as.hasAll {
		return nil
	}
	slices.Sort(inos)
	for batch := range slices.Chunk(inos, blockstore.DiffRangesMax/2) {
		if ranges := as.claim(batch); len(ranges) > 0 {
			if err := as.count(ctx, ranges); err != nil {
				return err
			}
		}
	}
	return nil
}

// claim marks ascending inodes as loaded. It returns what is left to count for them: their vdisks, and their chunks of
// the inode table.
func (as *accounts) claim(inos []uint64) []blockstore.ChunkRange {
	var own, table []blockstore.ChunkRange
	for _, ino := range inos {
		isLoaded := &as.groupOf(ino).isLoaded[ino%groupInodes]
		if *isLoaded || layout.KindOfVDisk(ino) != layout.VDiskInode {
			continue
		}
		*isLoaded = true
		own = append(own, blockstore.ChunkRange{VDisk: ino, Last: math.MaxUint64})
		if id := blockstore.ChunkOf(layout.InodeAddr(ino)); !as.tableChunks[id] {
			as.tableChunks[id] = true
			table = append(table, blockstore.ChunkRange{VDisk: id.VDisk, First: id.Chunk, Last: id.Chunk})
		}
	}
	return append(own, table...)
}

// count sees all uses of a slot in one call, because a slot belongs to one inode for good.
func (as *accounts) count(ctx context.Context, ranges []blockstore.ChunkRange) error {
	mapPages, err := listChanges(ctx, as.store, as.terms, ranges, func(c blockstore.IntervalChange) {
		t := as.terms[c.Interval]
		if t.from != 0 && layout.KindOfVDisk(c.VDisk) == layout.VDiskTable {
			as.tableChanges[t.from] = append(as.tableChanges[t.from], c.Change)
		}
		countStore(t, c.Change, as.add)
	})
	if err != nil {
		return err
	}
	return countPool(ctx, as.store, as.terms, mapPages, as.add)
}

func (as *accounts) add(t interval, w written) {
	a := as.of(w.ino)
	a.held += t.sign * (w.Store + w.Pool)
	if t.from == 0 && t.to == as.now {
		a.size += w.Store + w.Pool + w.zeros
	}
}

// writtenAfter returns, in order, inodes that were written between a snapshot and the next view. It has all such inodes
// that are loaded.
func (as *accounts) writtenAfter(snapshot blockstore.View) (inos []uint64) {
	for _, c := range as.tableChanges[snapshot] {
		inos = append(inos, logical.InodesIn(c.Span(), c.Written)...)
	}
	slices.Sort(inos)
	return inos
}
