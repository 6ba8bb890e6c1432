package poolleader

import (
	"fmt"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/node/poolleader/healing"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/internal/space"
	"dfs/internal/wire/poolpb"
)

// capacityBytes returns the data that the working disks hold when they are full, and all of it has the given settings.
func capacityBytes(tab *table.Table, disks conditions, s table.Settings) uint64 {
	slots, _ := slotsIn(tab, s, disks, func(c healing.Condition) uint64 { return space.Grantable(c.Size) })
	return slots * slot.PieceBytes
}

func usedBytes(tab *table.Table) uint64 { return (tab.LiveBlocks + tab.DroppedBlocks) * slot.BlockSize }

// checkFit refuses settings for which the pool has too few nodes, or too little room.
func checkFit(tab *table.Table, disks conditions, next table.Settings, widening bool) error {
	needsMoreSpace := next.Copies > tab.Copies || tab.Parity && !next.Parity
	if nodes := countNodes(tab, disks); nodes < next.Copies && (needsMoreSpace || next.Parity && !tab.Parity) {
		advice := "run dfs disk add DIR on more nodes"
		if countListedNodes(tab, nil) >= next.Copies {
			advice = "bring back the disks that are out of use (see: dfs disk ls)"
		}
		if nodes >= table.CopiesMin {
			advice += ", or use " + flagFor(table.Settings{Copies: nodes, Parity: next.Parity})
		}
		return errors.New(errors.KindInvalid, "%s %d nodes with working disks, and the cluster has %d: %s",
			needs(next), next.Copies, nodes, advice)
	}
	if capacity := capacityBytes(tab, disks, next); needsMoreSpace && usedBytes(tab) > capacity {
		return errors.New(errors.KindNoSpace, "with %s the disks have room for %s, and the pool holds %s: "+
			"run dfs disk add DIR first", redundancyOf(next), parse.SizeText(capacity), parse.SizeText(usedBytes(tab)))
	}
	if widening || tab.Parity != next.Parity {
		return checkWorkingRoom(tab, disks, next)
	}
	return nil
}

// checkWorkingRoom refuses a conversion of which no step can begin.
func checkWorkingRoom(tab *table.Table, disks conditions, next table.Settings) error {
	after := tab.Clone()
	after.Settings, after.Widening = next, next.Parity
	if plan := healing.Next(after, disks, healing.Narrowing{}); plan.NoRoomBlocks > 0 && !plan.Converting && len(plan.Changes) == 0 {
		return errors.New(errors.KindNoSpace, "the disks are too full to convert %s to %s, because a segment needs both "+
			"layouts for a moment: remove some files or snapshots, or run dfs disk add DIR first",
			parse.SizeText(plan.NoRoomBlocks*slot.BlockSize), redundancyOf(next))
	}
	return nil
}

// forecast fills in what the settings will do. On unequal nodes, less data may be converted.
func forecast(tab *table.Table, disks conditions, next table.Settings, out *poolpb.ArrangeResponse) {
	out.SizeBytes, out.UsedBytes = capacityBytes(tab, disks, next), usedBytes(tab)
	width := healing.SchemeOf(next).Widest(countNodes(tab, disks))
	for _, s := range tab.Segments {
		if len(tab.Spread(s, width, table.AnyCopy)) < width+next.Spare() {
			out.ConvertBytes += (s.LiveBlocks + s.DroppedBlocks) * slot.BlockSize
		}
	}
}

// layoutNotes tells a node that is lacking, which the operator must add, from one that is merely down.
func layoutNotes(tab *table.Table, disks conditions, next table.Settings) (notes []string) {
	working, listed := countNodes(tab, disks), countListedNodes(tab, nil)
	isTooNarrow := func(nodes int) bool { return next.Parity && healing.SchemeOf(next).Widest(nodes) == 1 }
	if isTooNarrow(listed) {
		notes = append(notes, fmt.Sprintf("%s saves space only if %d or more nodes have disks; until then the pool keeps %d copies",
			redundancyOf(next), next.Copies+1, next.Copies))
	}
	if working < listed {
		note := fmt.Sprintf("only %d of the %d nodes with disks work now, and the pool's size counts only those", working, listed)
		if isTooNarrow(working) && !isTooNarrow(listed) {
			note += fmt.Sprintf("; until %d work, %s saves no space on new data", next.Copies+1, redundancyOf(next))
		}
		notes = append(notes, note)
	}
	if tab.Parity && !next.Parity && len(tab.Segments) > 0 {
		notes = append(notes, "data with parity becomes whole copies in the background, which takes more space")
	}
	return notes
}
