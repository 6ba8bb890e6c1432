package main

import (
	"encoding/json"
	"fmt"
	"time"

	"dfs/node/poolleader"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	pooltable "dfs/pool/table"
)

const (
	deadNode      = "n0"
	statusTimeMax = 500 * time.Millisecond
	// planTimeMax keeps a gigabit link busy. A round adds 512 MiB for each new disk, and rests for ten times its length.
	planTimeMax = 400 * time.Millisecond
)

// benchDeadBox times the leader's work for a pool of 128 TiB as 4+2, in which every segment lacks a shard.
func benchDeadBox(c config) ([]result, error) {
	state, err := largeState(parityOnSixNodes)
	if err != nil {
		return nil, err
	}
	tab := state.Pool()
	results := []result{
		timeStatus(c, "while its data waits for a disk", tab, healing.Narrowing{}),
		timeStatus(c, "while its data narrows", tab, healing.Narrowing{Domains: parityOnSixNodes.nodes - 1}),
	}
	newDisk := pooltable.SetDisk{ID: 1, Node: "new", Blocks: 4 * parityOnSixNodes.diskBlocks, State: pooltable.DiskFilling}
	if err := tab.Apply(pooltable.Entry{Index: 1<<32 + 1}, pooltable.SetNode{ID: newDisk.Node}, newDisk); err != nil {
		return nil, err
	}
	results = append(results, timeStatus(c, "during the rebuild", tab, healing.Narrowing{}))
	return append(results, timeRebuildPlan(c, tab)), nil
}

func timeStatus(c config, when string, tab *pooltable.Table, narrowing healing.Narrowing) result {
	var degraded int
	took := medianTime(c.rounds, func() {
		status := poolleader.SimulateStatus(tab, narrowing, deadNode)
		_, _ = json.Marshal(status) // as the leader does; the type cannot fail
		degraded = status.Safety.DegradedSegments
	})
	return result{"status of 128 TiB as 4+2 with a dead box, " + when, took.Round(time.Millisecond).String(),
		fmt.Sprint(degraded, " segments"), fmt.Sprint("under ", statusTimeMax), took < statusTimeMax}
}

func timeRebuildPlan(c config, tab *pooltable.Table) result {
	conditions := map[slot.DiskID]healing.Condition{}
	for _, d := range tab.Disks {
		isDead := d.Node == deadNode
		conditions[d.ID] = healing.Condition{Working: !isDead, Readable: !isDead, Gone: isDead, Size: d.Blocks,
			Free: d.Blocks - tab.DiskBlocks[d.ID]}
	}
	var plan healing.Plan
	took := medianTime(c.rounds, func() { plan = healing.Next(tab, conditions, healing.Narrowing{}) })
	return result{"planning one round of that rebuild", took.Round(time.Millisecond).String(),
		fmt.Sprint(len(plan.Changes), " changes"), fmt.Sprint("under ", planTimeMax), took < planTimeMax}
}

func medianTime(rounds int, work func()) time.Duration {
	times := make([]time.Duration, rounds)
	for i := range times {
		began := time.Now()
		work()
		times[i] = time.Since(began)
	}
	return median(times)
}
