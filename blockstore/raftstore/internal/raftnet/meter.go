package raftnet

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/stats"
)

var (
	// linkLimit is for a request with entries, from sending it to its reply. The rate is 10 Mbit/s.
	linkLimit = stats.Limit{Latency: 40 * time.Millisecond, BytesPerSecond: 10e6 / 8}
	// intakeLimit is for the follower's part of such a request. Within it, a slow request is mostly the link's fault.
	intakeLimit = stats.Limit{Latency: linkLimit.Latency / 2, BytesPerSecond: linkLimit.BytesPerSecond * 2}
)

// silenceMax is the longest time without a reply to a heartbeat in which a follower counts as reachable.
const silenceMax = 3 * time.Second

// Meter times the requests between this node and its peers. The zero value is ready for use, and nil measures nothing.
type Meter struct {
	intake stats.Streak

	mu    sync.Mutex
	links map[raft.ServerAddress]*linkMeter
}

// linkMeter is what a leader has measured of one follower.
type linkMeter struct {
	heartbeats, appends stats.Histogram
	sentBytes           atomic.Uint64
	streak              stats.Streak

	reachedFrom, reachedUntil time.Time // the follower has answered heartbeats in between; guarded by Meter.mu
}

// LinkStats is what a node has measured of a peer, in all terms in which the node was the leader.
type LinkStats struct {
	Heartbeats, Appends stats.Snapshot
	SentBytes           uint64
	Slow                stats.Slow
}

// link returns the link to target. The caller holds mu.
func (m *Meter) link(target raft.ServerAddress) *linkMeter {
	if m.links[target] == nil {
		if m.links == nil {
			m.links = map[raft.ServerAddress]*linkMeter{}
		}
		m.links[target] = new(linkMeter)
	}
	return m.links[target]
}

// sent records a request that began at begun. A slow request counts against the link only if the follower answered
// heartbeats meanwhile. Otherwise the follower was down, paused or cut off, which is no slowness.
func (m *Meter) sent(target raft.ServerAddress, args *raft.AppendEntriesRequest, begun time.Time, err error) {
	if m == nil {
		return
	}
	now, bytes := time.Now(), entryBytes(args.Entries)
	took := now.Sub(begun)
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.link(target)
	silent := now.Sub(l.reachedUntil) > silenceMax
	if len(args.Entries) == 0 {
		if err == nil && args.PrevLogEntry == 0 {
			l.heartbeats.Observe(took)
			if l.reachedUntil = now; silent {
				l.reachedFrom = now
			}
		}
		return
	}
	if err == nil {
		l.appends.Observe(took)
		l.sentBytes.Add(uint64(bytes))
	}
	reachable := !silent && !begun.Before(l.reachedFrom)
	if slow := linkLimit.Exceeded(took, bytes); slow && reachable || !slow && err == nil {
		l.streak.Observe(linkLimit, took, bytes)
	}
}

// received records how long this node took to store the entries of a request.
func (m *Meter) received(bytes int, begun time.Time) {
	if m != nil {
		m.intake.Observe(intakeLimit, time.Since(begun), bytes)
	}
}

func entryBytes(entries []*raft.Log) (n int) {
	for _, e := range entries {
		n += len(e.Data)
	}
	return n
}

// SlowIntake returns the current streak of requests that this node was slow to store.
func (m *Meter) SlowIntake() stats.Slow { return m.intake.Slow() }

// Links returns the figures of those members that this node has sent to, and forgets all other peers.
func (m *Meter) Links(members []raft.Server) map[raft.ServerID]LinkStats {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.links, func(target raft.ServerAddress, _ *linkMeter) bool {
		return !slices.ContainsFunc(members, func(s raft.Server) bool { return s.Address == target })
	})
	out := map[raft.ServerID]LinkStats{}
	for _, s := range members {
		if l := m.links[s.Address]; l != nil {
			out[s.ID] = LinkStats{l.heartbeats.Snapshot(), l.appends.Snapshot(), l.sentBytes.Load(), l.streak.Slow()}
		}
	}
	return out
}
