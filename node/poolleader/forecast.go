package poolleader

import (
	"fmt"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/space"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// withSettings returns the table as it would be once a command has changed the settings, and begun a widening.
func withSettings(tab *table.Table, next table.Settings) *table.Table {
	after := tab.Clone()
	_ = after.Apply(table.Entry{}, table.SetSettings(next)) // checkSettings has refused what the table would
	after.Widening = next.Parity
	return after
}

// capacityBytes returns the data that the working disks hold when they are full, and all of it follows the settings.
func capacityBytes(tab *table.Table, disks conditions) uint64 {
	slots, _ := slotsIn(tab, disks, func(c healing.Condition) uint64 { return space.Grantable(c.Size) })
	return slots * slot.PieceBytes
}

func usedBytes(tab *table.Table) uint64 { return (tab.LiveBlocks + tab.DroppedBlocks) * slot.BlockSize }

// checkFit refuses settings for which the pool has too few failure domains, or too little room.
func checkFit(tab *table.Table, disks conditions, next table.Settings, widening bool) error {
	after, switches := withSettings(tab, next), next.Home != tab.Home
	needsMoreSpace := next.Copies > tab.Copies || tab.Parity && !next.Parity
	gainsParity := next.Parity && !tab.Parity
	if countWorkingDomains(after, disks) < next.Copies && (needsMoreSpace || gainsParity || switches) {
		return errTooFewDomains(after, disks)
	}
	if switches && enabled(tab) {
		return checkSwitch(after, disks)
	}
	if capacity := capacityBytes(after, disks); needsMoreSpace && usedBytes(tab) > capacity {
		return errors.New(errors.KindNoSpace, "with %s the disks have room for %s, and the pool holds %s: "+
			"run dfs disk add DIR first", redundancyOf(next), parse.SizeText(capacity), parse.SizeText(usedBytes(tab)))
	}
	if widening || tab.Parity != next.Parity {
		return checkWorkingRoom(after, disks)
	}
	return nil
}

func errTooFewDomains(after *table.Table, disks conditions) error {
	owner, advice := "the cluster", "run dfs disk add DIR on more nodes"
	if after.Home != "" {
		owner, advice = "node "+after.Home, "add a disk there with dfs disk add DIR"
	}
	if countListedDomains(after, nil) >= after.Copies {
		advice = "bring back the disks that are out of use (see: dfs disk ls)"
	}
	domains := countWorkingDomains(after, disks)
	if domains >= table.CopiesMin {
		advice += ", or use " + flagFor(table.Settings{Copies: domains, Parity: after.Parity})
	}
	return errors.New(errors.KindInvalid, "%s %d %s, and %s has %d: %s",
		needs(after.Settings), after.Copies, workingDomains(after.Settings), owner, domains, advice)
}

// checkWorkingRoom refuses a conversion of which no step can begin.
func checkWorkingRoom(after *table.Table, disks conditions) error {
	if plan := healing.Next(after, disks, healing.Narrowing{}); plan.NoRoomBlocks > 0 && !plan.Converting && len(plan.Changes) == 0 {
		return errors.New(errors.KindNoSpace, "the disks are too full to convert %s to %s, because a segment needs both "+
			"layouts for a moment: remove some files or snapshots, or run dfs disk add DIR first",
			parse.SizeText(plan.NoRoomBlocks*slot.BlockSize), redundancyOf(after.Settings))
	}
	return nil
}

// forecast fills in what the table's settings will do. In unequal domains, less data may be converted.
func forecast(tab *table.Table, disks conditions, out *poolpb.ArrangeResponse) {
	out.SizeBytes, out.UsedBytes = capacityBytes(tab, disks), usedBytes(tab)
	width := healing.SchemeOf(tab.Settings).Widest(countWorkingDomains(tab, disks))
	for _, s := range tab.Segments {
		if len(tab.Spread(s, width, table.AnyCopy)) < width+tab.Spare() || tab.IsMisplaced(s) {
			out.ConvertBytes += (s.LiveBlocks + s.DroppedBlocks) * slot.BlockSize
		}
	}
}

// layoutNotes tells a domain that is lacking, which the operator must add, from one that is merely down.
func layoutNotes(tab, after *table.Table, disks conditions) (notes []string) {
	next := after.Settings
	working, listed := countWorkingDomains(after, disks), countListedDomains(after, nil)
	isTooNarrow := func(domains int) bool { return next.Parity && healing.SchemeOf(next).Widest(domains) == 1 }
	if isTooNarrow(listed) {
		condition := fmt.Sprintf("%d or more nodes have disks", next.Copies+1)
		if next.Home != "" {
			condition = fmt.Sprintf("node %s has %d or more disks", next.Home, next.Copies+1)
		}
		notes = append(notes, fmt.Sprintf("%s saves space only if %s; until then the pool keeps %d copies",
			redundancyOf(next), condition, next.Copies))
	}
	if working < listed {
		note := fmt.Sprintf("only %d of the %d %s work now, and the pool's size counts only those",
			working, listed, listedDomains(next))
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
