package device

import (
	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// Apply redoes rec as of log index, which must be above Applied. Long runs may be on their way to the disk still when it
// returns: reads wait for them, and so does the next checkpoint. After an error the device is dead. rec is not kept.
func (d *Device) Apply(index uint64, rec *wal.Record) error {
	if err := d.enterComplete(); err != nil {
		return err
	}
	defer d.leave()
	if at := d.status.Applied.Load(); index <= at {
		return d.status.Fail("apply", errors.New(errors.KindInvalid, "log entry %d given after %d", index, at))
	}
	if err := checkRecord(rec); err != nil {
		return d.status.Fail("apply", errors.New(errors.KindInvalid, "log entry %d: %w", index, err))
	}
	if err := d.chunks.Apply(index, rec); err != nil {
		return d.status.Fail("apply", errors.New(errors.KindOf(err), "log entry %d: %w", index, err))
	}
	d.status.Applied.Store(index)
	return nil
}

func checkRecord(rec *wal.Record) error {
	for _, spans := range [][]wal.Span{rec.Trims, rec.Zeros} {
		for _, s := range spans {
			if !geom.SpanValid(s) {
				return errors.New(errors.KindInvalid, "span of %d blocks from %d on ends beyond the last block", s.Count, s.Block)
			}
		}
	}
	for i := range rec.Ranges {
		r := &rec.Ranges[i]
		if len(r.Data) == 0 || len(r.Data) > blockSize || r.Off > blockSize-uint32(len(r.Data)) {
			return errors.New(errors.KindInvalid, "range of %d bytes at %d does not lie in a block", len(r.Data), r.Off)
		}
	}
	return nil
}

// Follow keeps what a catch-up has copied so far current: it redoes rec in the chunks that are done, be they absent, and whose last index is below index. The others are still to
// be copied, or were copied with rec in them; a redo would take these back, and after a crash their last index would not tell. It is a change like
// PutChunk's. After an error the device is dead.
func (d *Device) Follow(index uint64, rec *wal.Record, done func(blockstore.ChunkID) bool) error {
	return d.catchUp(func() error {
		if err := checkRecord(rec); err != nil {
			return err
		}
		return d.chunks.Follow(index, rec, done)
	})
}
