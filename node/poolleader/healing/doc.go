// Package healing plans the next steps that give each segment its copies. Healing, draining, rebalancing and a change
// of the number of copies are one mechanism:
//
//  1. Seal the segment: close it, and recall its grants, so that no writer can add a slot that a new copy would miss.
//  2. Add a pending copy. Its node pulls the slots from the other copies (package storage), and reports those that it
//     still lacks. A copy is complete once it has been reported and lacks none.
//  3. Remove a surplus copy, once enough other domains have complete copies on disks that work and have been checked.
//
// A conversion is the same with a whole layout: it adds all pending copies of the new one, and later removes the old one.
//
// Next is a pure function of the table, the disks' conditions and the state of narrowing. The leader calls it about once
// a second, proposes the plan's changes and recalls its grants. The table checks each change again when it applies it.
// A plan is never stored, so a new leader continues where the old one stopped.
//
// # Counting copies
//
// A failure domain is a node, or one disk of the home node.
//
// A disk is gone once the leader stops waiting for it: at once if its node reports it as failed or missing, and
// otherwise after the pool's delay for healing, or sooner if it hangs (reportSet.patience in package poolleader).
//
// A layout of width k needs k different shards, and the pool wants m spare ones. Copies in one domain count once, and so
// do twins: copies of one shard. A copy is good if it is complete and its disk works now. A copy stays if the segment
// can count on it in the long run: its disk is neither gone nor draining, and the copy is complete or its disk is able
// to complete it. So a copy on a silent disk stays but is not good, and a copy on a draining disk is good but does not
// stay.
//
// # One plan
//
// Next chooses the layout that each segment is to keep (layout.go), and puts the segment into the first class that fits.
// N is k + m for that layout.
//
//	empty    no data and no grant               it is removed, unless it is worth keeping for new data
//	settled  N copies, which are good and stay  nothing is to be done, but rebalancing may move one copy
//	short    fewer than N copies stay           it gets one pending copy (heal.go)
//	surplus  more than N copies are listed      the least useful copy is removed if that is safe (trim.go)
//	waiting  any other                          a pull is under way, or a disk is silent
//
// Short segments are served after the others are classified, those with the fewest good copies first. Room for the
// copies that cannot start yet is kept from new data (owed.go). Rebalancing comes last (rebalance.go). It waits while
// data lacks good copies, also because of a silent disk, unless no disk has room to heal that data. It only adds a
// copy: a later plan finds the segment surplus, and completes the move.
//
// # Conversions
//
// A segment with several layouts loses the others as soon as that is safe, and they heal until then. So one step both
// finishes and cancels a conversion. If no layout has enough domains for its spare shards, the segment keeps the
// narrowest, which then narrows further. A conversion begins (convert.go, site.go) for one of three reasons:
//
//   - The settings no longer allow parity.
//   - A wider layout fits, and the table's Widening flag is set. An operator's command sets the flag, and so does a plan
//     that finds a twentieth of the pool stranded. A plan clears it when no segment is left that a wider layout fits.
//   - A short layout has no disk for its next copy, so it narrows.
//
// Conversions that heal nothing wait for healing, and rebalancing waits for conversions.
//
// # Switches
//
// With a home node, only its disks take copies. The disks of other nodes count as draining. A change of the home node
// is a switch (switch.go), which leaves segments misplaced. Such a segment is short, but it counts as a conversion
// while it has its spare shards across disks. It goes straight to the widest layout that has room. If it loses a disk,
// it comes first. If no layout has room then, it heals across disks.
//
// # Narrowing
//
// Narrowing (narrowing.go) is the last resort, because a returning node or a new disk heals the same data for a small
// part of the cost. One rule covers a silent node, a dead disk and a forgotten disk:
//
//	start  Some data has had no spare shard, and no disk to heal to, for NarrowAfter. Or an operator's command has
//	       started it: dfs pool narrow, dfs node remove, or dfs pool set --parity.
//	cost   Each short segment is written once more, in the widest layout that fits. It may be widened again later.
//	stop   No more than a tenth of the usable space is left, or a disk can take the missing shards.
//
// While data waits for a domain, nothing is widened or rebalanced, because that domain's return would undo the work.
//
// A drain narrows at once, and may fill the pool.
//
// After dfs node recover, the table may be older than the disks. Until the operator resumes the pool, a plan adds
// missing copies, but removes, converts and rebalances nothing.
//
// # Example
//
// N is 2. Disks a, b and c are on three nodes. An open segment has copies on a and b, and a writer has a grant in it.
//
//	event                          good  stay  class    the next plan
//	a stops replying               b     a b   waiting  is empty
//	the leader gives a up          b     b     short    closes the segment, and recalls the grant
//	the grant ends                 b     b     short    adds a pending copy on c
//	c's node begins to pull        b     b c   surplus  is empty, because only b's copy would be complete without a's
//	c's node reports a whole copy  b c   b c   surplus  removes a's copy, and marks a to be filled if it returns
//	that is applied                b c   b c   settled  is empty
package healing
