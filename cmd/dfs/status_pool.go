package main

import (
	"cmp"
	"fmt"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/pool/report"
)

// printPoolSummary prints the pool's space, and a line for each disk that is not simply in use.
func (o *operator) printPoolSummary(s *admin.Status) {
	if s.LimitedBy != "" {
		o.printf("node %s has the least disk space and limits the store, which holds metadata and small files\n", s.LimitedBy)
	}
	p, disks := s.Pool, 0
	for _, n := range p.Nodes {
		if p.Home == "" || n.ID == p.Home {
			disks += len(n.Disks)
		}
	}
	redundancy := fmt.Sprintf("in %d copies", p.Copies)
	if p.Parity > 0 {
		redundancy = fmt.Sprintf("with parity %d", p.Parity)
	}
	place := fmt.Sprintf("%d disks", disks)
	if p.Home != "" {
		place += " of node " + p.Home
	}
	o.printf("pool: %s of %s used, %s on %s\n",
		parse.SizeText(p.UsedBytes), parse.SizeText(p.UsedBytes+p.AvailableBytes), redundancy, place)
	if p.Work.ConvertBytes > 0 {
		o.printf("%s are left to convert (see: dfs pool status)\n", parse.SizeText(p.Work.ConvertBytes))
	}
	if df := s.Space; df != nil {
		o.printf("together, as in df: %s of %s used, %s available for large files\n",
			parse.SizeText(df.UsedBytes), parse.SizeText(df.SizeBytes), parse.SizeText(df.AvailableBytes))
	}
	for _, n := range p.Nodes {
		for _, d := range n.Disks {
			if (d.State != report.OK || d.Slow) && !p.Settling {
				o.printf("disk %s of node %s, at %s: %s\n", d.ID, n.ID, escape.Name(d.Path),
					cmp.Or(o.plain.Complete(escape.FirstLine(d.Problem)), d.StateText()))
			}
		}
	}
	o.printPoolScrubStatus(p.Nodes)
}
