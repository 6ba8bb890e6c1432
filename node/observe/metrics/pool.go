package metrics

import "dfs/pool/report"

// exportPool exports only the flag until the disks have reported to a new leader, so that an election raises no alert.
func exportPool(out sink, p *report.Pool) {
	if p == nil || !p.Enabled {
		return
	}
	out.flag("pool_settling", "Whether a new leader still waits for the reports of disks.", p.Settling)
	if p.Settling {
		return
	}
	out.flag("pool_writable", "Whether the pool takes new data.", p.Writable)
	out.gauge("pool_used_bytes", "File data in the pool, without copies.", float64(p.UsedBytes))
	out.gauge("pool_available_bytes", "File data that the pool has room for.", float64(p.AvailableBytes))
	out.gauge("pool_saved_bytes", "Disk space that parity saves against whole copies.", float64(p.SavedBytes))
	safety, work := p.Safety, p.Work
	out.gauge("pool_survivable_failures", "Further failures that the pool's data survives.", float64(safety.Survives))
	out.gauge("pool_survivable_disk_failures", "Further dead disks that the pool's data survives.", float64(p.SurvivesDisks))
	out.gauge("pool_degraded_segments", "Segments with too few copies.", float64(safety.DegradedSegments))
	out.gauge("pool_unreachable_bytes", "File data only on disks that do not work.", float64(safety.UnreachableBytes))
	out.gauge("pool_lost_bytes", "File data on no disk.", float64(safety.LostBytes))
	out.flag("pool_collector_stopped", "Whether freeing waits for dfs pool resume.", safety.Stopped != "" || safety.Recovered)
	out.flag("pool_blocked", "Whether healing or a drain cannot finish.", work.Blocked != "")
	out.gauge("pool_heal_seconds", "Estimated duration of the remaining healing.", float64(work.HealSeconds))
	for op, bytes := range map[string]uint64{
		"move": work.MoveBytes, "heal": work.HealBytes, "rebalance": work.RebalanceBytes, "free": work.FreeBytes,
		"convert": work.ConvertBytes,
	} {
		out.with("op", op).gauge("pool_pending_bytes", "Data that the pool has yet to work on.", float64(bytes))
	}
	if p.Standby != nil {
		exportStandby(out, *p.Standby)
	}
	for _, n := range p.Nodes {
		node := out.with("node", n.ID)
		node.flag("pool_node_up", "Whether the node reports on its disks.", n.Up)
		exported := map[string]bool{} // a clone has the id of its original, and a repeated series fails the scrape
		for _, d := range n.Disks {
			if !exported[d.ID] {
				exportDisk(node.with("disk", d.ID), d)
			}
			exported[d.ID] = true
		}
	}
}

// exportStandby exports no lag without a whole standby, because 0 would say that it lacks nothing.
func exportStandby(out sink, s report.Standby) {
	out.with("state", string(s.State)).gauge("pool_standby_info", "The state of the standby of a lone voter's store.", 1)
	if s.State.IsWhole() {
		out.gauge("pool_standby_lag_seconds", "Age of the oldest change that the standby lacks.", float64(s.LagSeconds))
	}
}

func exportDisk(out sink, d report.Disk) {
	out.with("state", string(d.State)).gauge("pool_disk_info", "The state of the disk.", 1)
	out.flag("pool_disk_up", "Whether the disk serves its copies.", d.State.Readable())
	out.flag("pool_disk_slow", "Whether the disk writes so slowly that new data avoids it.", d.Slow)
	out.gauge("pool_disk_size_bytes", "Space of the disk that the pool may use.", float64(d.SizeBytes))
	out.gauge("pool_disk_used_bytes", "Space that the disk's copies take.", float64(d.UsedBytes))
	out.counter("pool_disk_pulled_bytes_total", "Bytes copied to the disk from other disks.", d.PulledBytes)
	out.counter("pool_disk_repaired_slots_total", "Damaged slots repaired on the disk.", d.RepairedSlots)
}
