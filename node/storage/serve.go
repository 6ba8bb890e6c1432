package storage

import (
	"context"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/pool"
	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// A write to a full disk is tried each punchPoll, for at most punchWait.
const punchPoll, punchWait = 10 * time.Millisecond, 10 * time.Second

var _ poolrpc.Disks = (*Service)(nil)

// keeperOf returns the keeper of a disk that is open and not refused.
func (s *Service) keeperOf(id slot.DiskID) (*keeper, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.id == id && d.keeper != nil && d.refusal == "" {
			return d.keeper, nil
		}
	}
	return nil, errors.New(errors.KindUnavailable, "disk %v is not in use on node %s", id, s.opt.Node)
}

// keeperOfCopy is keeperOf for a reader.
func (s *Service) keeperOfCopy(id slot.DiskID, part slot.Part) (*keeper, error) {
	k, err := s.keeperOf(id)
	if err == nil && k.mayBeNamesake(part) {
		return nil, errors.New(errors.KindNotExist, "disk %v has no verified copy of segment %v", id, part)
	}
	return k, err
}

// locations returns the places of all disks of the pool. The map never changes.
func (s *Service) locations() map[slot.DiskID]pool.Location {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reporter.locations
}

// Copies implements poolrpc.Disks.
func (s *Service) Copies(ctx context.Context, part slot.Part, index uint64) ([]pool.Location, error) {
	var found *table.Segment
	err := s.reporter.refresh(ctx, func() bool {
		for _, d := range s.drives {
			if d.keeper != nil && found == nil && s.reporter.stamp.Index >= index {
				c, _ := d.keeper.lookup(part)
				found = c.segment
			}
		}
		return found != nil || len(s.drives) == 0
	})
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, errors.New(errors.KindNotExist, "node %s has no working copy of segment %v", s.opt.Node, part)
	}
	locations, copies := s.locations(), make([]pool.Location, len(found.Copies))
	for i, c := range found.Copies {
		copies[i] = locations[c.Disk]
		copies[i].Disk, copies[i].Shard = c.Disk, c.Shard
	}
	return copies, nil
}

// Write implements poolrpc.Disks.
func (s *Service) Write(ctx context.Context, id slot.DiskID, data *poolrpc.Slot) error {
	k, err := s.keeperOf(id)
	if err != nil {
		return err
	}
	s.traffic.countProgram(data.Rows())
	return k.write(ctx, data)
}

// WriteRun implements poolrpc.Disks.
func (s *Service) WriteRun(ctx context.Context, id slot.DiskID, run *poolrpc.Run) error {
	k, err := s.keeperOf(id)
	if err != nil {
		return err
	}
	heads := make([]slot.Head, len(run.Slots))
	for i, data := range run.Slots {
		s.traffic.countProgram(data.Rows())
		heads[i] = data.Head
	}
	return k.writeChecked(ctx, func() error { return k.disk.WriteRun(ctx, heads, run.Memory) }, run.Slots...)
}

func (k *keeper) write(ctx context.Context, s *poolrpc.Slot) error {
	return k.writeChecked(ctx, func() error { return k.disk.Write(ctx, s.Head, s.Buffer) }, s)
}

// writeChecked checks slots of one part against the table, and then calls write. The disk refuses a slot that is
// punched after this check.
func (k *keeper) writeChecked(ctx context.Context, write func() error, slots ...*poolrpc.Slot) error {
	part := slots[0].Part()
	c, listed := k.lookup(part)
	for _, s := range slots {
		switch {
		case !listed:
			return errors.New(errors.KindNotExist, "the table lists no copy of segment %v on disk %v", part, k.id)
		case s.Slot >= c.segment.Next:
			return errors.New(errors.KindInvalid, "slot %v was never granted", s.Ref)
		case c.segment.Free.Has(s.Slot):
			return errors.New(errors.KindStale, "slot %v is free", s.Ref)
		}
	}
	if stored, exists := k.disk.CopyID(part); !exists || stored.Compare(c.ID) < 0 {
		defer k.recheck(part, "") // finds the unlisted copy if the copy was discarded meanwhile
		if err := k.writeAfterPunches(ctx, func() error { return k.disk.Create(ctx, part, c.ID) }); err != nil {
			return err
		}
	}
	return k.writeAfterPunches(ctx, write)
}

// writeAfterPunches waits for erasures if the disk is full, because the leader grants the room of free slots at once.
func (k *keeper) writeAfterPunches(ctx context.Context, write func() error) error {
	for began := time.Now(); ; {
		mayFree := k.mayFree()
		err := write()
		worthWaiting := mayFree && errors.Is(err, errors.KindNoSpace) && time.Since(began) < punchWait
		if !worthWaiting {
			return err
		}
		chans.Wake(k.wakeErasures)
		if retry.Sleep(ctx, punchPoll) != nil {
			return err
		}
	}
}

// Sync implements poolrpc.Disks.
func (s *Service) Sync(ctx context.Context, id slot.DiskID, part slot.Part, slots slot.Set) error {
	k, err := s.keeperOf(id)
	if err != nil {
		return err
	}
	return k.disk.Sync(ctx, part, slots)
}

// Read implements poolrpc.Disks.
func (s *Service) Read(ctx context.Context, id slot.DiskID, data *poolrpc.Slot, background bool) error {
	return s.read(ctx, id, data, background, func(d *disk.Disk, wait disk.Waiting) (slot.Mask, error) {
		head, err := d.Read(ctx, data.Ref, data.Mask, data.Buffer, wait)
		if err != nil {
			return 0, err
		}
		data.Owner, data.Mask, data.Sums = head.Owner, data.Mask&head.Mask, head.Sums
		return data.Mask, nil
	})
}

// ReadRows implements poolrpc.Disks.
func (s *Service) ReadRows(ctx context.Context, id slot.DiskID, data *poolrpc.Slot, want slot.Mask,
	background bool) (supply poolrpc.Supply, err error) {
	err = s.read(ctx, id, data, background, func(d *disk.Disk, wait disk.Waiting) (slot.Mask, error) {
		found, err := d.ReadRows(ctx, data.Part(), data.Slot, want, data.Buffer, wait)
		if found.Damaged {
			s.Damaged(id, data.Part(), data.Slot)
		}
		if found.HasHead {
			data.Head = found.Head
		}
		supply = poolrpc.Supply{Rows: found.Rows, HasHead: found.HasHead}
		return found.Rows, err
	})
	return supply, err
}

// read works without a table too, since a slot's head says what the slot holds. fromDisk returns the rows that it read.
func (s *Service) read(ctx context.Context, id slot.DiskID, data *poolrpc.Slot, background bool,
	fromDisk func(*disk.Disk, disk.Waiting) (slot.Mask, error)) error {
	k, err := s.keeperOfCopy(id, data.Part())
	if err != nil {
		return err
	}
	wait := disk.Cancelable
	if data.MayBlock {
		wait = disk.Blocking
	}
	if data.Batch != "" {
		k.disk.Prefetch(ctx, data.Part(), data.Batch, wait)
	}
	rows, err := fromDisk(k.disk, wait)
	if c, listed := k.lookup(data.Part()); listed && c.segment.Free.Has(data.Slot) {
		return errors.New(errors.KindStale, "slot %v is free", data.Ref)
	}
	if errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindNotExist) {
		s.Damaged(id, data.Part(), data.Slot)
	}
	if err != nil {
		return err
	}
	if background {
		s.traffic.supplying.wait(ctx, rows.Count()*slot.BlockSize)
	} else {
		s.traffic.countProgram(rows)
	}
	return nil
}

// ReadRun implements poolrpc.Disks. It leaves it to Read to report a disk that is not in use, or a free slot.
func (s *Service) ReadRun(ctx context.Context, id slot.DiskID, run *poolrpc.Run) (bool, error) {
	part, first := run.Slots[0].Part(), run.Slots[0].Slot
	k, unused := s.keeperOfCopy(id, part)
	if unused != nil {
		return false, nil
	}
	heads, err := k.disk.ReadRun(ctx, part, first, run.Memory)
	if heads == nil {
		return false, err
	}
	wanted := slot.Range(first, first+len(heads))
	if c, listed := k.lookup(part); listed && c.segment.Free.Intersect(wanted) != "" {
		return false, nil
	}
	for i, data := range run.Slots {
		data.Head = heads[i]
		s.traffic.countProgram(data.Rows())
	}
	return true, nil
}

// Summary implements poolrpc.Disks.
func (s *Service) Summary(ctx context.Context, id slot.DiskID, part slot.Part) ([]slot.Info, error) {
	k, err := s.keeperOfCopy(id, part)
	if err != nil {
		return nil, err
	}
	return k.disk.Summary(ctx, part)
}

// Damaged implements poolrpc.Disks.
func (s *Service) Damaged(id slot.DiskID, part slot.Part, n int) {
	k, err := s.keeperOf(id)
	if err != nil {
		return
	}
	if c, listed := k.lookup(part); listed && n < c.segment.Next && !c.Missing.Has(n) {
		k.recheck(part, slot.SetOf(n))
	}
}
