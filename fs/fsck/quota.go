package fsck

import (
	"maps"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/vocab/quota"
)

// recount adds an inode to the checker's own ledger.
func (c *checker) recount(in *layout.Inode) {
	var events quota.Events
	events.Change(in.Ino, quota.Inode{}, in.Charge())
	c.recounted.Apply(0, events)
}

// checkCharge is called for each name of a file. At the last one, it reports a file that has no name left under the
// quota that is charged for it. Labels prove nothing while a walk is due.
func (c *checker) checkCharge(dir, file *node, name string) {
	if file.tree == dir.tree {
		file.state |= namedInTree
	}
	stranded := file.refs == file.nlink && file.state&namedInTree == 0
	if stranded && len(c.recounted.Walks) == 0 {
		c.problem(BadQuota, file.ino, "none of its names is under the quota that is charged for it")
		c.repairs.add(Repair{Action: MoveCharge, Ino: file.ino, Dir: dir.ino, Name: name})
	}
}

// checkDirCharge reports a subdirectory whose label names another tree than that of its directory.
func (c *checker) checkDirCharge(dir, sub *node, name string) {
	within := sub.tree
	if top := c.recounted.Trees[sub.ino]; !top.Limit.IsZero() {
		within = top.Within
	}
	if within != dir.tree && len(c.recounted.Walks) == 0 {
		c.problem(BadQuota, sub.ino, "it is not labelled with the quota around it")
		c.repairs.add(Repair{Action: MoveCharge, Ino: sub.ino, Dir: dir.ino, Name: name})
	}
}

// quotas compares the cluster's ledger with the recount.
func (c *checker) quotas() error {
	kept, found := c.o.Quotas, &c.recounted.Ledger
	if kept == nil {
		if len(found.Trees) > 0 {
			c.rep.Skipped = append(c.rep.Skipped, "the use of quotas, whose figures for this moment are not at hand")
		}
		return nil
	}
	var ids []uint64
	for _, l := range []*quota.Ledger{kept, found} {
		ids = slices.AppendSeq(slices.AppendSeq(ids, maps.Keys(l.Trees)), maps.Keys(l.Walks))
	}
	slices.Sort(ids)
	removed := found.Removed()
	for _, id := range slices.Compact(ids) {
		has, want := kept.Trees[id], found.Trees[id]
		c.compareUse(id, ChargeBlocks, "blocks", has.Own.Blocks, want.Own.Blocks)
		c.compareUse(id, ChargeFiles, "files", has.Own.Files, want.Own.Files)
		hasTree, hasWalk := kept.Walks[id]
		wantTree, wantWalk := found.Walks[id]
		beingRemoved := wantWalk && slices.Contains(removed, id)
		if beingRemoved { // its entries await the tree around it
			want.Within = wantTree
		}
		misplaced := (beingRemoved || !want.Limit.IsZero()) && has.Within != want.Within
		if has.Limit != want.Limit || misplaced || hasWalk != wantWalk || hasTree != wantTree {
			c.problem(BadQuota, id, "the cluster's table of quotas and the directory disagree")
			c.repairs.add(Repair{Action: DeclareQuota, Ino: id})
		}
	}
	return nil
}

func (c *checker) compareUse(tree uint64, repair Action, unit string, has, want int64) {
	if has != want {
		c.problem(BadQuota, tree, "the quota is charged %d %s, and its inodes have %d", has, unit, want)
		c.repairs.add(Repair{Action: repair, Ino: tree, Links: want - has})
	}
}
