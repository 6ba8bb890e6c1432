package poolleader

import (
	"fmt"
	"maps"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/slot"
	"dfs/pool/table"
)

const (
	// metadataFraction of a disk is more than an empty file system shows as used. XFS shows up to 2%.
	metadataFraction = 40
	// forecastErrorFraction of the pool's size may stay unusable, because narrow layouts widen only for a larger gain.
	forecastErrorFraction = 20
)

// moveInNotes says what the pool will hold once the other files on its disks have moved in, and whether they fit.
func (r *reportSet) moveInNotes(tab *table.Table, disks conditions) []string {
	later, sharers := maps.Clone(disks), r.sharers(tab)
	var otherBytes uint64
	var uncounted []string
	for _, d := range tab.Disks {
		if !takesData(tab, d, disks) {
			continue
		}
		report, c := r.disks[d.ID], disks[d.ID]
		if report.SharesStore || sharers[report.FileSystem] > 1 {
			uncounted = append(uncounted, fmt.Sprintf("that leaves out the files beside %s of node %s, because it shares "+
				"its file system with a store or another pool disk", escape.ShellWord(d.Path), d.Node))
		} else if blocks := report.OtherBytes / slot.BlockSize; blocks > c.Size/metadataFraction {
			otherBytes += report.OtherBytes
			c.Size += blocks
			later[d.ID] = c
		}
	}
	if otherBytes == 0 {
		return nil
	}
	size := capacityBytes(tab, later)
	return append([]string{fmt.Sprintf("other files take %s of the pool's disks; once they have moved in, the pool holds %s, %s",
		parse.SizeText(otherBytes), parse.SizeText(size), fitText(usedBytes(tab)+otherBytes, size))}, uncounted...)
}

func fitText(needed, size uint64) string {
	switch {
	case needed > size:
		return fmt.Sprintf("so they do not fit: leave at least %s out, or first add a disk with dfs disk add DIR",
			parse.SizeText(needed-size))
	case needed > size-size/forecastErrorFraction:
		return "so they may not fit: leave some out, or first add a disk with dfs disk add DIR"
	}
	return "so they fit, with " + parse.SizeText(size-needed) + " to spare"
}
