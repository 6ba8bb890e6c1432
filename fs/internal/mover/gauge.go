package mover

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/internal/space"
	"dfs/pool"
)

// recheckAfter is how long a session believes that the cluster has no pool.
const recheckAfter = 3 * time.Second

// gauge caches the leader's last report of the pool's space.
type gauge struct {
	client pool.Client
	last   atomic.Pointer[reading]
	asking atomic.Bool // in the background
}

type reading struct {
	space.Pool
	at time.Time
}

// read returns a report that is younger than age.
func (g *gauge) read(ctx context.Context, age time.Duration) (*reading, error) {
	if g.client == nil {
		return new(reading), nil
	}
	if r := g.last.Load(); r != nil && time.Since(r.at) < age {
		return r, nil
	}
	cluster, err := g.client.ClusterSpace(ctx, false)
	if err != nil {
		return nil, err
	}
	return g.note(cluster.Pool), nil
}

func (g *gauge) note(sp space.Pool) *reading {
	r := &reading{Pool: sp, at: time.Now()}
	g.last.Store(r)
	return r
}

func (g *gauge) enabled() bool {
	r := g.last.Load()
	return r != nil && r.Enabled
}

// Active reports whether the cluster may have a pool. It does not wait, but asks the leader in the background.
func (m *Mover) Active() bool {
	g := &m.gauge
	if g.client == nil {
		return false
	}
	if r := g.last.Load(); r != nil && (r.Enabled || time.Since(r.at) < recheckAfter) {
		return r.Enabled
	}
	if g.asking.CompareAndSwap(false, true) {
		m.host.Go(func(ctx context.Context) {
			defer g.asking.Store(false)
			if _, err := g.read(ctx, recheckAfter); err != nil {
				pause(ctx, nil, recheckAfter)
			}
		})
	}
	return true
}

// Writable reports whether the pool took writes at the last report. The mover renews the report while it has work.
func (m *Mover) Writable() bool {
	r := m.gauge.last.Load()
	return r != nil && r.TakesMoves()
}

// TakesZeros reports whether allocated zeros can count against the pool.
func (m *Mover) TakesZeros(ctx context.Context) (bool, error) {
	r, err := m.gauge.read(ctx, recheckAfter)
	if err == nil && r.Enabled && !r.Writable {
		r, err = m.gauge.read(ctx, 0)
	}
	return err == nil && r.Writable, err
}

// ClusterSpace asks the leader for the cluster's space. See pool.Client for settle.
func (m *Mover) ClusterSpace(ctx context.Context, settle bool) (cluster space.Cluster, err error) {
	if m.gauge.client != nil && (settle || m.Active()) {
		if cluster, err = m.gauge.client.ClusterSpace(ctx, settle); err != nil {
			return cluster, err
		}
		m.gauge.note(cluster.Pool)
	}
	if cluster.Store.Capacity == 0 {
		cluster.Store, err = m.host.StoreSpace(ctx)
	}
	return cluster, err
}

// Require returns KindNotSupported unless the cluster has a pool.
func (m *Mover) Require(ctx context.Context) error {
	if m.gauge.enabled() {
		return nil
	}
	if sp, err := m.gauge.read(ctx, 0); err != nil || sp.Enabled {
		return err
	}
	return errNoPool
}

// Discover reports whether the cluster has a pool of which the session did not know.
func (m *Mover) Discover(ctx context.Context) bool {
	return !m.gauge.enabled() && m.Require(ctx) == nil
}

// pause waits for wake, at most for d.
func pause(ctx context.Context, wake <-chan struct{}, d time.Duration) {
	select {
	case <-wake:
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// PutCost is pool.Client.PutCost. The session must be able to reach a pool.
func (m *Mover) PutCost() pool.PutCost { return m.gauge.client.PutCost() }
