package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/observe/notify"
	"dfs/internal/wire/watchpb"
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

func (w *Watcher) requireCatalog() (err error) {
	w.Replica.View(func(s *blockstore.State, _ uint64) { err = s.Require(blockstore.FeatureCatalog) })
	return err
}

// targets returns the targets as of a moment after the call began.
func (s service) targets(ctx context.Context) (map[string]stored[notify.Settings], error) {
	if err := s.Replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	return targetDocument.list(s.Replica), s.requireCatalog()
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
	for known, t := range targets {
		if t.value.URL == settings.URL {
			id, version = known, t.version
		}
	}
	if version == 0 && len(targets) >= targetsMax {
		return nil, errors.New(errors.KindInvalid, "there are %d targets already: remove one with dfs notify rm ID", targetsMax)
	}
	if err := targetDocument.put(ctx, s.Replica, id, stored[notify.Settings]{settings, version}); err != nil {
		return nil, err
	}
	out := describe(id, settings, ledger{})
	s.Log.Info("set a notification target", "target", id, "destination", out.GetDestination())
	return out, nil
}

// RemoveTarget implements watchpb.WatchServer.
func (s service) RemoveTarget(ctx context.Context, in *watchpb.TargetRequest) (*watchpb.RemoveTargetResponse, error) {
	return &watchpb.RemoveTargetResponse{}, propose(ctx, s.Replica,
		targetDocument.op(blockstore.CatalogDelete, in.GetId(), blockstore.AnyVersion),
		ledgerDocument.op(blockstore.CatalogDelete, in.GetId(), blockstore.AnyVersion))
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
	t, found := targets[in.GetId()]
	if !found {
		return nil, errors.New(errors.KindNotExist, "no target has that id: see dfs notify ls")
	}
	status, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}
	var outcome ledger
	if outcome.setError(s.send(ctx, t.value, notify.Compose(notify.Test, s.Node, status, time.Now()))); outcome.Error == "" {
		chans.Wake(s.tested)
	}
	return describe(in.GetId(), t.value, outcome), nil
}

// Overview implements watchpb.WatchServer.
func (s service) Overview(context.Context, *watchpb.OverviewRequest) (*watchpb.OverviewResponse, error) {
	out := &watchpb.OverviewResponse{}
	out.StoreBytesPerDay, out.PoolBytesPerDay = usageDocument.list(s.Replica)[""].value.growth()
	for _, t := range s.describeAll(targetDocument.list(s.Replica)) {
		if t.GetError() != "" {
			t.Destination = ""
			out.Failing = append(out.Failing, t)
		}
	}
	return out, nil
}

func (s service) describeAll(targets map[string]stored[notify.Settings]) (list []*watchpb.Target) {
	ledgers := ledgerDocument.list(s.Replica)
	for _, id := range slices.Sorted(maps.Keys(targets)) {
		list = append(list, describe(id, targets[id].value, ledgers[id].value))
	}
	return list
}

func describe(id string, settings notify.Settings, l ledger) *watchpb.Target {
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
