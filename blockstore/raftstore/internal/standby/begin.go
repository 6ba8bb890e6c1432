package standby

import (
	"context"
	stderrors "errors"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/standbyfeed"
)

// begin opens and starts the standby, if the log continues it.
func (r *run) begin(ctx context.Context) error {
	open, start := OpenRequest{LogBytes: r.opt.LogBytes}, StartRequest{Record: *r.Self.Record()}
	if r.opt.IsDraft {
		open.Draft = &start.Record
	}
	position, err := call[Position](ctx, r.client, "Open", open)
	if err != nil {
		return err
	}
	if r.opt.IsDraft {
		err = r.describeStore(&start)
		position.Index = start.Entry.Index
	} else {
		err = r.judge(position)
	}
	if err == nil && r.opt.BeforeSending != nil {
		err = r.opt.BeforeSending()
	}
	if err != nil {
		return err
	}
	r.status.Synced = position.Index
	r.progress.Moved = time.Now()
	_, err = call[struct{}](ctx, r.client, "Start", start)
	return err
}

// describeStore fills in what a draft starts from.
func (r *run) describeStore(start *StartRequest) (err error) {
	var index uint64
	var encode func() ([]byte, error)
	r.Applier.Paused(func(s *blockstore.State) { index, encode = r.Applier.Applied(), s.EncodeLater() })
	if start.State, err = encode(); err != nil {
		return err
	}
	start.Members = r.Members()
	return r.read(index, &start.Entry)
}

// judge fails unless the standby's last entry is in the log. Terms alone prove nothing: they repeat after a rollback.
func (r *run) judge(p Position) error {
	last, _ := r.Stores.Entries.LastIndex()
	if p.Index > max(last, r.Stores.SnapshotIndex()) {
		return standbyfeed.AheadError{Written: p.Written}
	}
	isBeyondSent := r.opt.SentMax != 0 && p.Index > r.opt.SentMax && p.Server == r.Self.ServerID()
	var own raft.Log
	switch err := r.read(p.Index, &own); {
	case stderrors.Is(err, standbyfeed.ErrBehind) && isBeyondSent:
		return standbyfeed.AheadError{Written: p.Written}
	case err != nil:
		return err
	case own.Term != p.Term || !own.AppendedAt.Equal(p.Written):
		return standbyfeed.AheadError{Written: p.Written}
	case p.Server != r.Self.ServerID(): // its block files are bound to an earlier data directory
		return standbyfeed.ErrBehind
	}
	return nil
}

func (r *run) read(index uint64, out *raft.Log) error {
	err := r.Stores.Entries.GetLog(index, out)
	if stderrors.Is(err, raft.ErrLogNotFound) {
		return standbyfeed.ErrBehind
	}
	return err
}
