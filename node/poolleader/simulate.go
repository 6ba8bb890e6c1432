package poolleader

import (
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// SimulateStatus returns a leader's status once it has given up one node. The other nodes report the disks as the table
// has them. It is for benchmarks of pools that are too large to run.
func SimulateStatus(tab *table.Table, narrowing healing.Narrowing, deadNode string) report.Pool {
	in := observation{table: tab.Clone(), reports: newReportSet(), narrowing: narrowing, narrowAfter: healing.NarrowAfter}
	in.reports.began = time.Now().Add(-healAfter(tab))
	for _, n := range tab.Nodes {
		if n.ID != deadNode {
			in.reports.record(tab, &nodeReport{ReportRequest: simulateReport(tab, n.ID)})
		}
	}
	in.space = in.reports.space(tab)
	return in.describe()
}

func simulateReport(tab *table.Table, node string) *poolpb.ReportRequest {
	out := &poolpb.ReportRequest{Node: node}
	for _, d := range tab.Disks {
		if used := tab.DiskBlocks[d.ID]; d.Node == node {
			out.Disks = append(out.Disks, &poolpb.DiskReport{Id: uint64(d.ID), Health: poolpb.Health_HEALTH_OK,
				UsedBytes: used * slot.BlockSize, FreeBytes: minus(d.Blocks, used) * slot.BlockSize})
		}
	}
	return out
}
