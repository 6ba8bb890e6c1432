package main

import (
	"slices"
	"strings"
	"time"

	"dfs/admin"
)

// printScrubStatus says when each node that replies last finished a scrub of its store.
func (o *operator) printScrubStatus(nodes []admin.Node) {
	var ends []string
	for _, n := range nodes {
		if n.Details != nil {
			ends = append(ends, scrubText(n.ID, n.Details.Repairs.LastScrub))
		}
	}
	if len(ends) > 0 {
		o.printf("last full scrub of the store: %s\n", strings.Join(ends, ", "))
	}
}

// printPoolScrubStatus gives, for each node, the oldest of its working disks' last scrubs.
func (o *operator) printPoolScrubStatus(nodes []admin.PoolNode) {
	var ends []string
	for _, n := range nodes {
		var times []time.Time
		for _, d := range n.Disks {
			if d.State.Readable() {
				times = append(times, d.Scrubbed)
			}
		}
		if len(times) > 0 {
			ends = append(ends, scrubText(n.ID, slices.MinFunc(times, time.Time.Compare)))
		}
	}
	if len(ends) > 0 {
		o.printf("last full scrub of the working pool disks: %s\n", strings.Join(ends, ", "))
	}
}

func scrubText(node string, end time.Time) string {
	if end.IsZero() {
		return node + " none yet"
	}
	return node + " " + end.UTC().Format("2006-01-02 15:04 UTC")
}
