package main

import (
	"strings"

	"dfs/admin"
)

// printScrubStatus says when each node that replies last finished a scrub.
func (o *operator) printScrubStatus(nodes []admin.Node) {
	var ends []string
	for _, n := range nodes {
		switch {
		case n.Details == nil:
		case n.Details.Repairs.LastScrub.IsZero():
			ends = append(ends, n.ID+" none yet")
		default:
			ends = append(ends, n.ID+" "+n.Details.Repairs.LastScrub.UTC().Format("2006-01-02 15:04 UTC"))
		}
	}
	if len(ends) > 0 {
		o.printf("last full scrub: %s\n", strings.Join(ends, ", "))
	}
}
