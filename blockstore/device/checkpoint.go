package device

import (
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/internal/base/errors"
)

// Meta returns the index of the last finished checkpoint (0: none) and what was kept with it. Do not change meta.
func (d *Device) Meta() (index uint64, meta []byte) { return d.chunks.Meta() }

// CheckpointWanted tells that so much was given up, or that the double-write area has grown so large, that a checkpoint should be made.
// Reclaim may be waiting for one, too.
func (d *Device) CheckpointWanted() bool {
	return d.windows.CheckpointWanted() || d.chunks.CheckpointWanted()
}

// Checkpoint begins to make everything applied so far durable, together with
// meta, which is kept as it is. finish does it and may run beside Applies, in any goroutine; it must be called at
// most once, and a checkpoint that is begun before supersedes it. KindBusy, harmless, while another's finish runs.
// After any other error the device is dead.
//
// finish: (1) fdatasync of every data and checksum file written since, (2) one transaction with the
// changes of the map up to the index, the index and meta, (3) release of the windows that nothing names any more, emptied or
// kept as spares, and of what the double-write area takes beyond its measure. A failed sync is not tried again.
func (d *Device) Checkpoint(meta []byte) (index uint64, finish func() error, err error) {
	index, commit, err := d.BeginCheckpoint()
	if err != nil {
		return 0, nil, err
	}
	return index, func() error { return commit(meta) }, nil
}

// BeginCheckpoint is Checkpoint for a caller that encodes meta beside later Applies.
func (d *Device) BeginCheckpoint() (index uint64, finish func(meta []byte) error, err error) {
	if err := d.enterComplete(); err != nil {
		return 0, nil, err
	}
	defer d.leave()
	if !d.commitMu.TryLock() {
		return 0, nil, errors.New(errors.KindBusy, "device %s: a checkpoint is being finished", d.status.Dir)
	}
	defer d.commitMu.Unlock()
	if err := d.windows.WriteAll(); err != nil { // so that the sync finds it on the disk
		return 0, nil, err
	}
	if err := d.chunks.PunchAll(); err != nil {
		return 0, nil, d.status.Fail("checkpoint", err)
	}
	round := d.chunks.Freeze()
	index = d.status.Applied.Load()
	st := chunkmap.State{Index: index, DeviceID: d.status.DeviceID}
	return index, func(meta []byte) error {
		st.Meta = meta
		return d.finish(round, st)
	}, nil
}

func (d *Device) finish(round uint64, st chunkmap.State) error {
	if err := d.enter(); err != nil {
		return err
	}
	defer d.leave()
	d.commitMu.Lock()
	defer d.commitMu.Unlock()
	if !d.chunks.AwaitsCommit(round) || d.status.Incomplete.Load() {
		return errors.New(errors.KindInvalid, "device %s: the checkpoint at %d was finished already, or given up for a newer one or a catch-up", d.status.Dir, st.Index)
	}
	return d.commit(st)
}

// Flush writes what is applied to the disk, so that the host has no backlog of it. It makes no checkpoint. It must run
// between two calls of Apply.
func (d *Device) Flush() error {
	if err := d.enter(); err != nil {
		return err
	}
	defer d.leave()
	d.commitMu.Lock()
	defer d.commitMu.Unlock()
	if err := d.windows.WriteAll(); err != nil {
		return err
	}
	return d.syncFiles("flush")
}

// syncFiles makes the data and checksum files durable, or the device dead. commitMu is held. Who held it before may have failed to sync a file,
// which then looks clean both to us and to the host: so the device must still be alive.
func (d *Device) syncFiles(what string) error {
	if err := d.status.Alive(); err != nil {
		return err
	}
	if err := d.windows.Sync(); err != nil {
		return d.status.Fail(what, err)
	}
	return nil
}

// commit makes the files and the frozen changes durable with st, and releases windows. commitMu is held.
func (d *Device) commit(st chunkmap.State) error {
	if err := d.syncFiles("checkpoint"); err != nil {
		return err
	}
	if err := d.chunks.Commit(st); err != nil {
		return d.status.Fail("checkpoint", err)
	}
	if err := d.windows.ShrinkDouble(); err != nil {
		return d.status.Fail("checkpoint", err)
	}
	return nil
}
