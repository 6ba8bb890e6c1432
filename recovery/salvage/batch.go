package salvage

import (
	"cmp"
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/flow"
)

// The limits of a batch. A crash loses two. Each directory in it has two open descriptors.
const (
	batchSteps = 4096
	batchDirs  = 200
	batchBytes = 1 << 30
	// largeBytes is the size from which files are read one at a time, so that a hard disk need not seek between them.
	largeBytes = 1 << 20
)

// step is one name of the copy.
type step struct {
	bytes     uint64
	endsDir   bool
	write     func(context.Context) error // beside other steps; may be nil
	afterSync func(context.Context) error // in the order of the walk
}

// walk produces the steps of a run.
type walk func(ctx context.Context, emit func(step) error) error

// batch is the steps that wait for a sync.
type batch struct {
	steps []step
	dirs  int
	bytes uint64
}

func (b *batch) add(s step) (isFull bool) {
	b.steps = append(b.steps, s)
	b.bytes += s.bytes
	if s.endsDir {
		b.dirs++
	}
	return len(b.steps) == batchSteps || b.dirs == batchDirs || b.bytes >= batchBytes
}

// fill runs the steps. It writes one batch while it commits the one before. After an error of the walk or of a write, it
// still names the files that are written.
func (d *dest) fill(ctx context.Context, produce walk) error {
	var large sync.Mutex
	write := func(ctx context.Context, s step) (step, error) {
		if s.write == nil {
			return s, nil
		}
		if s.bytes >= largeBytes {
			large.Lock()
			defer large.Unlock()
		}
		return s, s.write(ctx)
	}
	var pending batch
	var committing errgroup.Group
	commitPending := func() error {
		if err := committing.Wait(); err != nil {
			return err
		}
		steps := pending.steps
		pending = batch{}
		committing.Go(func() error { return d.commit(context.WithoutCancel(ctx), steps) })
		return nil
	}
	err := flow.Pipeline(ctx, produce, write, func(_ context.Context, s step) error {
		if isFull := pending.add(s); isFull {
			return commitPending()
		}
		return nil
	})
	return cmp.Or(err, commitPending(), committing.Wait())
}

func (d *dest) commit(ctx context.Context, steps []step) error {
	if err := d.sync(); err != nil {
		return err
	}
	for _, s := range steps {
		if err := s.afterSync(ctx); err != nil {
			return err
		}
	}
	return nil
}
