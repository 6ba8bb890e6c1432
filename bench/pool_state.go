package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	pooltable "dfs/pool/table"
)

const (
	stateSegments = 1 << 17

	stateMiBMax   = 256
	statePauseMax = 100 * time.Millisecond
)

// poolShape is a simulated pool. Its disks belong to the nodes in turn.
type poolShape struct {
	settings            pooltable.Settings
	nodes, disks, width int
	diskBlocks          uint64
}

var (
	copiesOnManyNodes = poolShape{settings: pooltable.Settings{Copies: 3}, nodes: 100, disks: 1000, width: 1,
		diskBlocks: 1 << 28}
	parityOnSixNodes = poolShape{settings: pooltable.Settings{Copies: 3, Parity: true}, nodes: 6, disks: 24, width: 4,
		diskBlocks: 3 << 30}
)

// benchPoolState simulates the state of a pool of 128 TiB, in which a random tenth of the slots is free.
func benchPoolState(c config) ([]result, error) {
	before := heapMiB()
	state, err := largeState(copiesOnManyNodes)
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
	plan := healing.Next(state.Pool(), conditions, healing.Narrowing{})
	planning := time.Since(began)
	defer runtime.KeepAlive(saved)
	withParity, err := benchDeadBox(c)
	return append([]result{
		{"memory of a state with 128 TiB on 1,000 disks", fmt.Sprintf("%d MiB", memory),
			fmt.Sprintf("%d MiB encoded", len(saved)/mebi), fmt.Sprintf("under %d MiB", stateMiBMax), memory < stateMiBMax},
		{"longest pause of the apply for that state's checkpoint", pause.Round(time.Microsecond).String(), "",
			fmt.Sprint("under ", statePauseMax), pause < statePauseMax},
		{"planning to heal one of its 100 nodes", planning.Round(time.Millisecond).String(),
			fmt.Sprint(plan.Unfinished, " segments"), "under 1s", planning < time.Second},
	}, withParity...), err
}

func heapMiB() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse) / mebi
}

// largeState sets the segments directly, because adopting half a billion slots takes minutes. Decoding checks them.
func largeState(shape poolShape) (*blockstore.State, error) {
	const index = 1 << 32
	state, random := blockstore.NewState(), rand.New(rand.NewPCG(1, 1))
	res, _ := state.Apply(index,
		blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeaturePool | blockstore.FeatureParity)})
	changes, disks := []pooltable.Change{pooltable.SetSettings(shape.settings)}, make([]slot.DiskID, shape.disks)
	for i := range disks {
		node := fmt.Sprint("n", i%shape.nodes)
		disks[i] = slot.DiskID(random.Uint64())
		changes = append(changes, pooltable.SetNode{ID: node},
			pooltable.SetDisk{ID: disks[i], Node: node, Blocks: shape.diskBlocks})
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
		first := random.IntN(shape.disks)
		for i := range shape.width + shape.settings.Spare() {
			s.Copies = append(s.Copies, pooltable.Copy{Disk: disks[(first+i)%shape.disks],
				Shard: slot.ShardOf(shape.width, i), ID: slot.Stamp{Index: index}})
		}
		pool.Segments, pool.Created = append(pool.Segments, s), pool.Created+1
	}
	return blockstore.DecodeState(state.Encode())
}
