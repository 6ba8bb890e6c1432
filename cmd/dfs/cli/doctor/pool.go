package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"dfs/admin"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

// checkPool makes one finding for each pool disk.
func checkPool(c check, s *admin.Status) {
	if s.Pool == nil {
		return
	}
	if s.Pool.Settling {
		c.add(Skipped, "the disks have not reported to the new leader yet", "")
		return
	}
	for _, n := range s.Pool.Nodes {
		for _, d := range n.Disks {
			judgePoolDisk(c, s.Faults, n.ID, d)
		}
	}
}

func judgePoolDisk(c check, faults []admin.Warning, node string, d report.Disk) {
	name := fmt.Sprintf("disk %s of node %s, at %s", d.ID, node, d.Path)
	switch {
	case !d.State.Readable():
		next := "see dfs disk ls"
		if i := slices.IndexFunc(faults, func(f admin.Warning) bool {
			return f.Node == node && (f.Subject == d.ID || d.State == report.Offline)
		}); i >= 0 {
			next = faults[i].Next
		}
		c.add(Problem, name+": "+cmp.Or(d.Problem, string(d.State)), next)
	case d.RepairedSlots > 0:
		c.add(Warning, fmt.Sprintf("%s: damaged slots repaired since the node started: %d", name, d.RepairedSlots),
			"check the disk (dmesg, smartctl); to retire it, run dfs disk drain "+d.ID)
	default:
		c.ok("%s: %s, %s of %s used", name, d.StateText(), parse.SizeText(d.UsedBytes), parse.SizeText(d.SizeBytes))
	}
}
