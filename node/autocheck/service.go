package autocheck

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/checkpb"
)

type service struct {
	checkpb.UnimplementedAutoCheckServer
	r *Runner
}

// Register adds the leader's service to a gRPC server.
func (r *Runner) Register(to grpc.ServiceRegistrar) {
	checkpb.RegisterAutoCheckServer(to, service{r: r})
}

// Get implements checkpb.AutoCheckServer. An unreadable record is KindCorrupt.
func (s service) Get(context.Context, *checkpb.GetRequest) (*checkpb.Record, error) {
	record, err := In(s.r.Replica)
	if errors.Is(err, errors.KindNotSupported) {
		return nil, err
	} else if err != nil {
		return nil, errors.New(errors.KindCorrupt, "%v", err)
	}
	document, err := recordKind.Encode(record)
	return &checkpb.Record{Document: document}, err
}

// SetSchedule implements checkpb.AutoCheckServer.
func (s service) SetSchedule(ctx context.Context, in *checkpb.Schedule) (*checkpb.Record, error) {
	if err := s.r.setSchedule(ctx, checkrecord.Schedule{EverySeconds: in.GetEverySeconds(), At: in.GetAt()}); err != nil {
		return nil, err
	}
	return s.Get(ctx, nil)
}

// NoteFsck implements checkpb.AutoCheckServer.
func (s service) NoteFsck(ctx context.Context, in *checkpb.FsckResult) (*checkpb.Done, error) {
	if err := s.r.noteFsck(ctx, in); err != nil {
		return nil, err
	}
	if record, _ := In(s.r.Replica); !record.Fsck.Stalled() {
		return &checkpb.Done{}, nil
	}
	return &checkpb.Done{}, s.r.update(ctx, func(record *checkrecord.Record) { endStall(&record.Fsck.Attempts, record.Schedule) })
}

// NoteComparison implements checkpb.AutoCheckServer.
func (s service) NoteComparison(ctx context.Context, in *checkpb.Comparison) (*checkpb.Done, error) {
	findings := checkrecord.Findings{Chunks: in.GetChunks(), State: in.GetState(), Outvoted: in.GetOutvoted()}
	return &checkpb.Done{}, s.r.update(ctx, func(record *checkrecord.Record) {
		findings.Tied = findings.Differs() && (in.GetTied() || record.Compare.Tied) // see compareStretch
		endComparison(&record.Compare, findings)
		endStall(&record.Compare.Attempts, record.Schedule)
	})
}

// endStall lets the owner's check stand for a scheduled one that gets no result.
func endStall(a *checkrecord.Attempts, s checkrecord.Schedule) {
	if a.Stalled() && !s.Off() {
		*a = checkrecord.Attempts{Due: a.NextDue(s, time.Now())}
	}
}
