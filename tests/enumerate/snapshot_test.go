package enumerate

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/wal"
)

// snapshotEvery says which sequences of TestWrites run with snapshots: every so many.
const snapshotEvery = 6

// blockHashes is the content of a view.
type blockHashes map[wal.Addr][sha256.Size]byte

// snapshotOracle is what must be true of one snapshot after a crash. Its times are counts of writes to the disk.
type snapshotOracle struct {
	content  blockHashes
	created  int // when the creation was acknowledged
	deleting int // when the deletion was proposed
	deleted  int // when the deletion was acknowledged
}

// snapshotOracles has every snapshot that a run has taken.
type snapshotOracles map[blockstore.View]snapshotOracle

// hashView hashes the present blocks of a view.
func (m *machine) hashView(v blockstore.View) (blockHashes, error) {
	stacks, err := m.device.Stacks(nil, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	hashes := blockHashes{}
	for _, chunk := range stacks {
		span := chunk.Span()
		results, _, err := m.node.LocalAt(v).ReadLocal(background(), []wal.Span{span}, 0)
		if err != nil {
			return nil, err
		}
		for i := range span.Count {
			if r := results[0]; r.Present[i/8]&(1<<(i%8)) != 0 {
				hashes[wal.Addr{VDisk: span.VDisk, Block: span.Block + i}] = sha256.Sum256(r.Data[i*wal.BlockSize:][:wal.BlockSize])
			}
		}
	}
	return hashes, nil
}

// takeSnapshot takes a snapshot of all operations so far. Its oracle is the live view, unless the file server has
// written in the background meanwhile.
func (m *machine) takeSnapshot(name string, oracles snapshotOracles) error {
	if err := m.SyncAll(m.ctx); err != nil {
		return err
	}
	res, err := m.propose(blockstore.CreateSnapshotCommand(name, time.Now()))
	if err != nil {
		return wrap(err, "taking snapshot %s", name)
	}
	view, o := blockstore.View(res.Index), snapshotOracle{created: m.disk.Recorded(), deleting: math.MaxInt, deleted: math.MaxInt}
	if o.content, err = m.hashView(blockstore.Live); err == nil && m.node.Applied() > res.Index {
		o.content, err = m.hashView(view)
	}
	oracles[view] = o
	return err
}

// deleteSnapshot deletes a snapshot and waits until its blocks are reclaimed.
func (m *machine) deleteSnapshot(view blockstore.View, oracles snapshotOracles) error {
	o := oracles[view]
	o.deleting = m.disk.Recorded()
	if _, err := m.propose(blockstore.DeleteSnapshotCommand(view)); err != nil {
		return wrap(err, "deleting snapshot %d", view)
	}
	o.deleted = m.disk.Recorded()
	oracles[view] = o
	for range 60 {
		time.Sleep(time.Second)
		if m.device.SnapshotUsage().Unreclaimed == 0 && !m.device.CheckpointWanted() {
			return nil
		}
	}
	return fmt.Errorf("snapshot %d is not reclaimed after a minute", view)
}

// snapshotStep takes a snapshot before the last of length operations, and deletes one of the two snapshots at the end.
func (m *machine) snapshotStep(nth, length, victim int, oracles snapshotOracles) error {
	switch {
	case len(oracles) == 0:
	case nth == length-1:
		return m.takeSnapshot("second", oracles)
	case nth == length:
		return m.deleteSnapshot(slices.Sorted(maps.Keys(oracles))[victim], oracles)
	}
	return nil
}

// judgeSnapshots checks which snapshots exist after a crash behind so many writes, and what they contain.
func (m *machine) judgeSnapshots(oracles snapshotOracles, writes int) error {
	var views []blockstore.View
	m.node.View(func(s *blockstore.State, _ uint64) { views = s.Views() })
	for view, o := range oracles {
		switch exists := slices.Contains(views, view); {
		case exists && writes >= o.deleted:
			return fmt.Errorf("deleted snapshot %d is back", view)
		case !exists && writes >= o.created && writes < o.deleting:
			return fmt.Errorf("snapshot %d is lost", view)
		case exists:
			got, err := m.hashView(view)
			if err != nil {
				return wrap(err, "reading snapshot %d", view)
			}
			if !maps.Equal(got, o.content) {
				return fmt.Errorf("snapshot %d has changed: it has %d blocks, and had %d", view, len(got), len(o.content))
			}
		}
	}
	return nil
}

// setUpSnapshot activates snapshots, takes one, and changes the tree so that the snapshot holds blocks of its own.
func (m *machine) setUpSnapshot(oracles snapshotOracles) error {
	activate := blockstore.Command{Kind: blockstore.CmdActivateFeatures, Writer: m.store.ses.Writer,
		Value: uint64(blockstore.FeatureCatalog | blockstore.FeatureSnapshots)}
	if _, err := m.propose(activate); err != nil {
		return err
	}
	if err := m.takeSnapshot("first", oracles); err != nil {
		return err
	}
	if err := write("A/foo", 100, 5000, 's').do(m.client); err != nil {
		return err
	}
	return m.SyncAll(m.ctx)
}
