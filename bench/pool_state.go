package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/node/poolleader/healing"
	"dfs/internal/pool/slot"
	pooltable "dfs/internal/pool/table"
)

const (
	stateSegments, stateDisks, stateNodes = 1 << 17, 1000, 100

	stateMiBMax   = 256
	statePauseMax = 100 * time.Millisecond
)

// benchPoolState simulates the state of a pool of 128 TiB, in which a random tenth of the slots is free.
func benchPoolState(c config) ([]result, error) {
	before := heapMiB()
	state, err := largeState()
	if err != nil {
		return nil, err
	}
	var pauses []time.Duration
	var saved []byte // the device keeps the last checkpoint's state in memory
	for range c.rounds {
		began := time.Now()
		encode := state.EncodeLater()
		pauses = append(pauses, time.Since(began))
		if saved, err = encode(); err != nil {
			return nil, err
		}
	}
	memory, pause := heapMiB()-before, slices.Max(pauses)
	conditions := map[slot.DiskID]healing.Condition{}
	for _, d := range state.Pool().Disks {
		dead := d.Node == "n0"
		conditions[d.ID] = healing.Condition{Working: !dead, Readable: !dead, Gone: dead, Size: d.Blocks, Free: d.Blocks / 2}
	}
	began := time.Now()
	plan := healing.Next(state.Pool(), conditions)
	planning := time.Since(began)
	defer runtime.KeepAlive(saved)
	return []result{
		{"memory of a state with 128 TiB on 1,000 disks", fmt.Sprintf("%d MiB", memory),
			fmt.Sprintf("%d MiB encoded", len(saved)/mebi), fmt.Sprintf("under %d MiB", stateMiBMax), memory < stateMiBMax},
		{"longest pause of the apply for that state's checkpoint", pause.Round(time.Microsecond).String(), "",
			fmt.Sprint("under ", statePauseMax), pause < statePauseMax},
		{"planning to heal one of its 100 nodes", planning.Round(time.Millisecond).String(),
			fmt.Sprint(plan.Unfinished, " segments"), "under 1s", planning < time.Second},
	}, nil
}

func heapMiB() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse) / mebi
}

// largeState sets the segments directly, because adopting half a billion slots takes minutes. Decoding checks them.
func largeState() (*blockstore.State, error) {
	const index = 1 << 32
	state, random := blockstore.NewState(), rand.New(rand.NewPCG(1, 1))
	res, _ := state.Apply(index,
		blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeaturePool)})
	changes, disks := []pooltable.Change{pooltable.SetSettings{Copies: 3}}, make([]slot.DiskID, stateDisks)
	for i := range disks {
		node := fmt.Sprint("n", i%stateNodes)
		disks[i] = slot.DiskID(random.Uint64())
		changes = append(changes, pooltable.SetNode{ID: node}, pooltable.SetDisk{ID: disks[i], Node: node, Blocks: 1 << 28})
	}
	pool := state.Pool()
	if err := cmp.Or(res.Err, pool.Apply(pooltable.Entry{Index: index}, changes...)); err != nil {
		return nil, err
	}
	for range stateSegments {
		var free [slot.SetBytesMax]byte
		for n := random.IntN(10); n < slot.PerSegment; n += 1 + random.IntN(19) {
			free[n/8] |= 1 << (n % 8)
		}
		s := &pooltable.Segment{ID: pool.NextSegment(), Slots: slot.PerSegment,
			Next:    slot.PerSegment,
			Changed: index, Free: slot.SetFrom(free[:])}
		s.LiveBlocks = uint64(s.Next-s.Free.Count()) * slot.PieceBlocks
		for _, id := range disks[random.IntN(stateDisks-2):][:3] {
			s.Copies = append(s.Copies, pooltable.Copy{Disk: id, ID: slot.Stamp{Index: index}})
		}
		pool.Segments, pool.Created = append(pool.Segments, s), pool.Created+1
	}
	return blockstore.DecodeState(state.Encode())
}
