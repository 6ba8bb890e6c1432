package snapview

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// recheckAfter is how long a view relies on a list of snapshots that has its snapshot.
const recheckAfter = 100 * time.Millisecond

// listing caches the list of snapshots. A query costs the cluster a log entry, so concurrent callers share one.
type listing struct {
	source Source
	wait   time.Duration // bounds a query; negative: no bound
	turn   chan struct{} // held during a query
	newest atomic.Pointer[list]
}

type list struct {
	asked     time.Time // when the query began
	snapshots []blockstore.Snapshot
}

// since returns a list from a query that began after t.
func (l *listing) since(ctx context.Context, t time.Time) ([]blockstore.Snapshot, error) {
	bounded := ctx
	if l.wait > 0 {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(ctx, l.wait)
		defer cancel()
	}
	snapshots, err := l.query(bounded, t)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		err = errors.New(errors.KindIO, "listing snapshots: no reply from the cluster within %v: %w", l.wait, err)
	}
	return snapshots, err
}

func (l *listing) query(ctx context.Context, t time.Time) ([]blockstore.Snapshot, error) {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil, errors.New(errors.KindOf(ctx.Err()), "waiting for the list of snapshots: %w", ctx.Err())
	}
	if known := l.newest.Load(); known != nil && known.asked.After(t) {
		return known.snapshots, nil
	}
	asked := time.Now()
	snapshots, err := l.source.Snapshots(ctx)
	if err == nil {
		l.newest.Store(&list{asked, snapshots})
	}
	return snapshots, err
}

// check fails with KindStale if the snapshot v was removed at least recheckAfter ago, or never existed.
func (l *listing) check(ctx context.Context, v blockstore.View) error {
	isView := func(s blockstore.Snapshot) bool { return s.View == v }
	since := time.Now()
	if known := l.newest.Load(); known != nil && slices.ContainsFunc(known.snapshots, isView) {
		if since = since.Add(-recheckAfter); known.asked.After(since) {
			return nil
		}
	}
	snapshots, err := l.since(ctx, since)
	if err == nil && !slices.ContainsFunc(snapshots, isView) {
		err = errors.New(errors.KindStale, "the snapshot was removed")
	}
	return err
}
