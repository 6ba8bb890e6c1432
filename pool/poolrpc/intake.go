package poolrpc

import (
	"context"
	"time"

	"dfs/pool/slot"
)

// intake has the slots of a Put from their arrival until their write. It gathers them in Runs if it can, and fills one
// Run while the disk writes the one before. A buffer belongs to the intake until its write begins.
type intake struct {
	server  *Server
	q       request
	run     *Run       // that is being filled; nil if the newest slot is single
	single  *Slot      // nil until it is needed
	writing chan error // the result of the Run at the disk, or nil
	// slowest is the time of the longest write. It may be read while no write is under way.
	slowest time.Duration
}

// next returns the place for the first of so many slots that are left.
func (in *intake) next(left int) *Slot {
	if in.run == nil && left >= slot.PerRun {
		in.run = in.server.newRun()
	}
	if in.run != nil {
		return in.run.add(in.q.shard)
	}
	if in.single == nil {
		in.single = in.server.slots.get()
		in.single.Shard = in.q.shard
	}
	return in.single
}

// write follows each next. It may leave the slot to a later call, and return before the disk has finished.
func (in *intake) write(ctx context.Context) error {
	if in.run != nil && len(in.run.Slots) < slot.PerRun {
		return nil
	}
	if err := in.await(); err != nil {
		return err
	}
	if in.run == nil {
		return in.writeSingle(ctx)
	}
	server, run, result := in.server, in.run, make(chan error, 1)
	in.run, in.writing = nil, result
	server.serving.Go(func() {
		err := in.onDisk(ctx, func(ctx context.Context) error { return server.disks.WriteRun(ctx, in.q.disk, run) })
		if err == nil {
			server.runs.Put(run.Memory)
		}
		result <- err
	})
	return nil
}

func (in *intake) writeSingle(ctx context.Context) error {
	err := in.onDisk(ctx, func(ctx context.Context) error { return in.server.disks.Write(ctx, in.q.disk, in.single) })
	if err != nil {
		in.single = nil // the disk may still use the buffer
	}
	return err
}

func (in *intake) onDisk(ctx context.Context, write func(context.Context) error) error {
	began := time.Now()
	defer func() { in.slowest = max(in.slowest, time.Since(began)) }()
	return in.server.onDisk(ctx, diskWork{disk: in.q.disk, writing: true}, in.q.patience, write)
}

// await returns when the disk has finished the last Run.
func (in *intake) await() error {
	result := in.writing
	if result == nil {
		return nil
	}
	in.writing = nil
	return <-result
}

// release gives back the buffers that the intake still owns.
func (in *intake) release() {
	if in.run != nil {
		in.server.runs.Put(in.run.Memory)
	}
	if in.single != nil {
		in.server.slots.put(in.single)
	}
}
