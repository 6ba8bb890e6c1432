package watch

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/wire/watchpb"
	"dfs/node/accounts"
	"dfs/node/catalog"
	"dfs/node/observe/notify"
)

const targetsMax = 16

type service struct {
	watchpb.UnimplementedWatchServer
	*Watcher
}

// Register adds the Watch service to a gRPC server that was made with cluster.ServerOptions.
func (w *Watcher) Register(r grpc.ServiceRegistrar) {
	watchpb.RegisterWatchServer(r, service{Watcher: w})
}

// targets returns the targets as of a moment after the call began.
func (s service) targets(ctx context.Context) ([]catalog.Entry[notify.Settings], error) {
	if err := s.Replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	return targetKind.List(s.Replica), nil
}

// AddTarget implements watchpb.WatchServer.
func (s service) AddTarget(ctx context.Context, in *watchpb.AddTargetRequest) (*watchpb.Target, error) {
	settings := notify.Settings{URL: in.GetUrl(), Heartbeat: in.GetHeartbeat(),
		After: cmp.Or(time.Duration(in.GetAfterNanos()), notify.DefaultAfter)}
	if _, err := notify.Parse(settings); err != nil {
		return nil, err
	}
	select {
	case s.adding <- struct{}{}:
		defer func() { <-s.adding }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	targets, err := s.targets(ctx)
	if err != nil {
		return nil, err
	}
	id, version := fmt.Sprintf("%06x", rand.N(1<<24)), uint64(0)
	for _, t := range targets {
		if t.Value.URL == settings.URL {
			id, version = t.ID, t.Version
			settings.Heartbeat = settings.Heartbeat || t.Value.Heartbeat
			settings.After = cmp.Or(time.Duration(in.GetAfterNanos()), t.Value.After)
		}
	}
	if version == 0 && len(targets) >= targetsMax {
		return nil, errors.New(errors.KindInvalid, "there are %d targets already: remove one with dfs notify rm ID", targetsMax)
	}
	ops := usageKind.DiscardOps(s.Replica, "")
	if version == 0 {
		ops = append(ops, s.skipPastUnlocks(ctx, id)...)
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if err := targetKind.Put(ctx, s.Replica, id, settings, version, ops...); err != nil {
		return nil, err
	}
	out := describe(id, settings, sendLog{})
	s.Log.Info("set a notification target", "target", id, "destination", out.GetDestination())
	return out, nil
}

// RemoveTarget implements watchpb.WatchServer.
func (s service) RemoveTarget(ctx context.Context, in *watchpb.TargetRequest) (*watchpb.RemoveTargetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	err := catalog.Commit(ctx, s.Replica, targetKind.DeleteOp(in.GetId()), sendLogKind.DeleteOp(in.GetId()))
	return &watchpb.RemoveTargetResponse{}, err
}

// ListTargets implements watchpb.WatchServer.
func (s service) ListTargets(ctx context.Context, _ *watchpb.ListTargetsRequest) (*watchpb.ListTargetsResponse, error) {
	targets, err := s.targets(ctx)
	return &watchpb.ListTargetsResponse{Targets: s.describeAll(targets)}, err
}

// TestTarget implements watchpb.WatchServer.
func (s service) TestTarget(ctx context.Context, in *watchpb.TargetRequest) (*watchpb.Target, error) {
	targets, err := s.targets(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(targets, func(t catalog.Entry[notify.Settings]) bool { return t.ID == in.GetId() })
	if i < 0 {
		return nil, errors.New(errors.KindNotExist, "no target has that id: see dfs notify ls")
	}
	t := targets[i]
	if t.Err != nil {
		return s.describeStored(t), nil
	}
	status, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}
	var outcome sendLog
	outcome.setError(s.send(ctx, t.Value, notify.Compose(notify.Test, s.Node, status, time.Now())))
	if outcome.Error == "" {
		chans.Wake(s.tested)
	}
	return describe(in.GetId(), t.Value, outcome), nil
}

// Overview implements watchpb.WatchServer.
func (s service) Overview(ctx context.Context, _ *watchpb.OverviewRequest) (*watchpb.OverviewResponse, error) {
	out := &watchpb.OverviewResponse{UnreadableAccounts: accounts.Unreadable(s.Replica), FailedChecks: s.recentFailedChecks()}
	out.OpenTops = accounts.OpenTops(ctx, s.Replica, s.Files)
	out.StoreBytesPerDay, out.PoolBytesPerDay = usageKind.Get(s.Replica, "").Value.growth()
	out.Working = &watchpb.WorkingTargets{HasAlarm: s.AlarmDir != "" && !s.alarmIsStale.Load()}
	targets := targetKind.List(s.Replica)
	out.Working.NoneWhileLocked = s.PasswordDir != "" && !slices.ContainsFunc(targets, s.outlastsBoot)
	for _, t := range s.describeAll(targets) {
		if t.GetError() != "" {
			t.Destination = ""
			out.Failing = append(out.Failing, t)
		} else {
			out.Working.Kinds = append(out.Working.Kinds, t.GetKind())
		}
	}
	return out, nil
}

func (s service) outlastsBoot(t catalog.Entry[notify.Settings]) bool {
	return t.Err == nil && !t.Value.Heartbeat && !s.isLostAtBoot(t.Value)
}

func (s service) describeAll(targets []catalog.Entry[notify.Settings]) (list []*watchpb.Target) {
	for _, t := range targets {
		list = append(list, s.describeStored(t))
	}
	return list
}

// describeStored describes a target with its send log. If either is unreadable, that is the target's error.
func (s service) describeStored(t catalog.Entry[notify.Settings]) *watchpb.Target {
	l := sendLogKind.Get(s.Replica, t.ID)
	out := describe(t.ID, t.Value, l.Value)
	if err := cmp.Or(t.Err, l.Err); err != nil {
		out.Error = err.Error()
	}
	return out
}

func describe(id string, settings notify.Settings, l sendLog) *watchpb.Target {
	target, err := notify.Parse(settings)
	if err != nil {
		return &watchpb.Target{Id: id, Kind: "unknown", Error: "this version of dfs cannot read the target"}
	}
	out := &watchpb.Target{Id: id, Kind: string(target.Kind), Destination: target.String(),
		AfterNanos: int64(settings.After), Error: l.Error}
	if !l.Sent.IsZero() {
		out.SentUnixNanos = l.Sent.UnixNano()
	}
	return out
}
