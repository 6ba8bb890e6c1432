// Package top shows the throughput and latency of each mount, and the most contended files.
//
// Mounts report cumulative counters to the leader about once a second. A rate is the difference of two reports,
// divided by the interval on the mount's own clock. The counters of a thin client come from its node.
package top

import (
	"context"
	"slices"
	"time"

	"dfs/admin"
	"dfs/internal/base/stats"
	"dfs/internal/vocab/lockstate"
)

// staleAfter is the age from which a report no longer describes the present.
const staleAfter = 5 * time.Second

// thinWait is how long a silent node may delay a sample.
const thinWait = time.Second

// Source is the part of admin.Client that top uses.
type Source interface {
	Status(ctx context.Context) (*admin.Status, error)
	Sessions(ctx context.Context) ([]admin.Session, error)
	ThinClients(ctx context.Context) []admin.ThinClient
	Locks(ctx context.Context, withPaths bool) (*admin.Locks, error)
}

// health is a reply of all nodes. It is polled apart from a sample, because a silent node delays it by seconds.
type health struct {
	status *admin.Status
	err    error
}

func askHealth(ctx context.Context, source Source) health {
	status, err := source.Status(ctx)
	return health{status, err}
}

// sample is a reply of the leader.
type sample struct {
	sessions []admin.Session
	locks    *admin.Locks // nil if unknown
	err      error        // why sessions is unknown
}

func askLeader(ctx context.Context, source Source) (s sample) {
	if s.sessions, s.err = source.Sessions(ctx); s.err == nil {
		s.locks, _ = source.Locks(ctx, true) // a failure is shown as unknown
		ctx, cancel := context.WithTimeout(ctx, thinWait)
		defer cancel()
		s.addThin(source.ThinClients(ctx))
	}
	return s
}

// addThin lists thin clients in place of the session that serves them, unless that session is in trouble.
func (s *sample) addThin(clients []admin.ThinClient) {
	services := map[string]bool{}
	var rows []admin.Session
	for _, c := range clients {
		services[lockstate.FileServiceName(c.Node)] = true
		row := admin.Session{ID: c.ID, Name: c.Name, State: lockstate.Active, Usage: &c.Usage}
		row.ParseName()
		rows = append(rows, row)
	}
	replaced := func(s admin.Session) bool { return services[s.Name] && s.State == lockstate.Active }
	s.sessions = append(slices.DeleteFunc(s.sessions, replaced), rows...)
}

// load is the work of mounts between two reports.
type load struct {
	read, written, operations float64 // per second
	latency                   stats.Snapshot
}

// mount is a session with its latest load, which is nil if unknown.
type mount struct {
	admin.Session
	load *load
}

// board is all that is known about the cluster.
type board struct {
	health health
	mounts []mount
	locks  *admin.Locks
	err    error // of the last sample; mounts then has only names
}

func (b *board) add(s sample) {
	b.locks, b.err = s.locks, s.err
	if s.err != nil {
		for i := range b.mounts {
			b.mounts[i].load, b.mounts[i].Usage = nil, nil
		}
		return
	}
	earlier := make(map[uint64]mount, len(b.mounts))
	for _, m := range b.mounts {
		earlier[m.ID] = m
	}
	b.mounts = make([]mount, len(s.sessions))
	for i, session := range s.sessions {
		b.mounts[i] = mount{session, loadSince(earlier[session.ID], session)}
	}
}

func counts(s admin.Session) bool { return s.Usage != nil && s.Usage.Counters != nil }

func loadSince(earlier mount, now admin.Session) *load {
	isStale := now.UsageAge > staleAfter || now.State == lockstate.Absent
	if !counts(now) || !counts(earlier.Session) || isStale {
		return nil
	}
	from, to := earlier.Usage.Counters, now.Usage.Counters
	seconds := (now.Usage.Uptime - earlier.Usage.Uptime).Seconds()
	switch {
	case seconds == 0: // the same report
		return earlier.load
	case seconds < 0 || to.ReadBytes < from.ReadBytes || to.WrittenBytes < from.WrittenBytes:
		return nil
	}
	latency := to.Latency.Sub(from.Latency)
	return &load{read: float64(to.ReadBytes-from.ReadBytes) / seconds, written: float64(to.WrittenBytes-from.WrittenBytes) / seconds,
		operations: float64(latency.Count()) / seconds, latency: latency}
}

// total sums the known loads, and counts their mounts.
func (b *board) total() (sum load, known int) {
	for _, m := range b.mounts {
		if l := m.load; l != nil {
			sum = load{sum.read + l.read, sum.written + l.written, sum.operations + l.operations, sum.latency.Add(l.latency)}
			known++
		}
	}
	return sum, known
}

// present counts the mounts that are not absent. Only they can have a load.
func (b *board) present() (n int) {
	for _, m := range b.mounts {
		if m.State != lockstate.Absent {
			n++
		}
	}
	return n
}
