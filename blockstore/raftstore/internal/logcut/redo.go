package logcut

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// Redo applies to cfg.Device the entries that a cut without other logs would keep, and returns the state after them. It
// only reads cfg.Dir, and uses neither cfg.Lock nor cfg.Record.
func Redo(ctx context.Context, cfg Config) (*blockstore.State, cutplan.Summary, error) {
	p := &Plan{cfg: cfg}
	p.checkpoint.Index, _ = cfg.Device.Meta()
	p.summary = cutplan.Summary{Checkpoint: p.checkpoint.Index}
	defer func() {
		for _, s := range p.sources {
			s.close()
		}
	}()
	apply := func() error { return p.applyKept(ctx) }
	for _, step := range []func() error{p.readLogs, p.findKept, p.refuseCopy, p.findLoss, apply} {
		if err := step(); err != nil {
			return nil, cutplan.Summary{}, err
		}
	}
	return p.replay.state, p.summary, nil
}

func (p *Plan) refuseCopy() error {
	copying, err := replsync.CopyUnfinished(p.cfg.Dir, p.cfg.Device, p.summary.Kept.Index)
	if copying {
		return errors.New(errors.KindCorrupt, "its node was copying from another member, and does not hold everything")
	}
	return err
}

func (p *Plan) applyKept(ctx context.Context) error {
	failed := make(chan struct{}) // a failed applier blocks until its node closes
	a, err := applier.New(p.cfg.Device, p.cfg.Logger, func(error) { close(failed) }, failed)
	if err != nil {
		return err
	}
	kept := p.summary.Kept
	a.Start(kept.Index, kept.Term)
	for index := p.checkpoint.Index + 1; index <= kept.Index; index++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		entry, _, err := p.sources.read(index, p.history.kept[index])
		if err != nil {
			return err
		}
		a.Apply(entry)
		if err := a.Failure(); err != nil {
			return err
		}
	}
	return nil
}
