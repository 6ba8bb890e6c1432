package sim

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/wal"
)

// checkAtRest runs when nothing writes any more. It removes the snapshots one by one. Before and after each removal,
// every replica must have each remaining snapshot unchanged, and must count their space exactly.
func (o *operator) checkAtRest() {
	defer o.disconnect()
	for o.w.ok() {
		var err error
		for try := 0; try < 20 && o.w.ok(); try++ {
			if err = o.verifyReplicas(); err == nil {
				break
			}
			o.disconnect()
			time.Sleep(time.Second)
		}
		if err == nil && len(o.snapshots) == 0 {
			return
		}
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), operatorWait)
			err = o.remove(ctx, o.snapshots[o.rng.IntN(len(o.snapshots))])
			cancel()
		}
		if err != nil {
			o.w.fail("snapshots at rest: %v", err)
		}
	}
}

// verifyReplicas returns an error for what may still come right, such as a count that is not exact yet.
func (o *operator) verifyReplicas() error {
	ctx, cancel := context.WithTimeout(context.Background(), operatorWait)
	defer cancel()
	if err := o.connect(ctx); err != nil {
		return err
	}
	if err := o.list(ctx); err != nil {
		return err
	}
	for _, s := range o.snapshots {
		if s.first == nil { // a removal failed before the first read
			if err := o.read(ctx, s); err != nil {
				return err
			}
		}
	}
	slices.SortFunc(o.snapshots, func(a, b *snapshot) int { return cmp.Compare(a.Index, b.Index) })
	for _, n := range o.w.members() {
		r := n.replica()
		if r == nil {
			return fmt.Errorf("node %s does not run", n.id)
		}
		if err := o.verifyHeld(ctx, r); err != nil {
			return fmt.Errorf("node %s: %w", n.id, err)
		}
	}
	for _, n := range o.w.members() {
		for _, s := range o.snapshots {
			if err := o.reread(ctx, n, s); err != nil {
				return fmt.Errorf("snapshot %s on node %s: %w", s.Name, n.id, err)
			}
		}
	}
	return nil
}

// verifyHeld compares a replica's counts of held blocks with a count from the snapshots' contents.
func (o *operator) verifyHeld(ctx context.Context, r *raftstore.Node) error {
	newer, err := imageOf(ctx, r)
	if err != nil {
		return err
	}
	var want, inState uint64
	newerView := blockstore.Live
	for _, s := range slices.Backward(o.snapshots) {
		changes, err := allChanges(ctx, s.view(), newerView, r.ChangesLocal)
		if err != nil {
			return err
		}
		n, err := replacedBlocks(s.first, newer, changes)
		if err != nil {
			return fmt.Errorf("after snapshot %s: %w", s.Name, err)
		}
		want, newer, newerView = want+n, s.first, s.view()
	}
	r.View(func(s *blockstore.State, _ uint64) { inState = s.Held() })
	if usage := r.SnapshotUsage(); inState != want || usage.Held != want || usage.Unreclaimed != 0 {
		return fmt.Errorf("%d snapshots hold %d blocks, but the state counts %d and the device %+v",
			len(o.snapshots), want, inState, usage)
	}
	return nil
}

// replacedBlocks counts the blocks of older that were overwritten or trimmed before newer. Every other block must be
// equal in both.
func replacedBlocks(older, newer *image, changes []blockstore.Change) (count uint64, _ error) {
	changed := map[wal.Addr]bool{}
	for _, c := range changes {
		for _, bitmap := range [][]byte{c.Written, c.Trimmed} {
			for a := range blocksOf(c.ChunkID, bitmap) {
				changed[a] = true
			}
		}
	}
	for _, c := range older.chunks {
		for a := range blocksOf(c.ChunkID, c.Present) {
			if changed[a] {
				count++
			} else if !bytes.Equal(older.block(a.VDisk, a.Block), newer.block(a.VDisk, a.Block)) {
				return 0, fmt.Errorf("block %v differs, but is not listed as changed", a)
			}
		}
	}
	return count, nil
}
