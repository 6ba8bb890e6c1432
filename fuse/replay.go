package fuse

import (
	"context"
	"time"

	"dfs/fs"
	"dfs/fuse/internal/dcache"
	"dfs/fuse/internal/procfs"
	"dfs/fuse/replay"
	"dfs/internal/vocab/feed"
)

// This file tells package replay what the kernel has. replay_requests.go answers the helper.

// replaying is a connection's replay. Its zero value is off, and does nothing.
type replaying struct{ *replay.Replayer }

func (p replaying) isOn() bool { return p.Replayer != nil }

// startReplay must precede the first request.
func (m *Mount) startReplay(ctx context.Context) {
	if opt := m.conn.opt.Replay; opt != nil {
		m.conn.replay.Replayer = replay.New(*opt, replayKernel{m.conn.cache, m.id})
		m.loop.stage = m.conn.stage
		go m.conn.replay.Run(ctx)
	}
}

func (p replaying) began(r *inflight) {
	r.isCounted = p.isOn() && !p.IsHelper(r.pid)
	if r.isCounted {
		p.Nodes.CountRequest(r.ino, r.pid, 1)
	}
}

func (p replaying) ended(r *inflight) {
	if r.isCounted {
		p.Nodes.CountRequest(r.ino, r.pid, -1)
	}
}

func (p replaying) countLookup(at dcache.Name, delta int) {
	if p.isOn() {
		p.Nodes.CountLookup(feed.Place(at), delta)
	}
}

// countOpen counts a handle, unless it is that of a failed open.
func (p replaying) countOpen(node, handle uint64, flags uint32, delta int32) {
	if p.isOn() && handle != 0 {
		p.Nodes.CountOpen(node, flags, delta)
	}
}

func (p replaying) named(r *inflight, at feed.Place, a *fs.Attr) {
	if !p.isOn() {
		return
	}
	movesDir := p.Nodes.Named(at, uint64(a.Ino), a.Mode, r.pid)
	if r.op == opLookup && movesDir {
		p.Yield(r, at.Dir)
	} else if r.op != opLookup && r.op != "readdirplus" {
		p.Nodes.Created(uint64(a.Ino))
	}
}

func (p replaying) removedIf(isRemoved bool, at dcache.Name) {
	if p.isOn() && isRemoved {
		p.Nodes.Removed(feed.Place(at))
	}
}

func (p replaying) renamed(from, to dcache.Name, isExchange bool) {
	if p.isOn() {
		p.Nodes.Renamed(feed.Place(from), feed.Place(to), isExchange, true)
	}
}

func (p replaying) forgotten(node uint64) {
	if p.isOn() {
		p.Nodes.Forgotten(node)
	}
}

// prepareUnmount ends what dfs itself does to keep the mount busy.
func (c *conn) prepareUnmount() {
	if c.replay.isOn() {
		c.beforeWait()
		c.replay.PrepareUnmount()
	}
}

// replayKernel implements replay.Kernel.
type replayKernel struct {
	*dcache.Cache
	device int
}

func (k replayKernel) Uncache(a, b feed.Place) (undo func()) {
	k.BeginUncached(dcache.Name(a), dcache.Name(b))
	return func() { k.EndMove(dcache.Name(a), dcache.Name(b)) }
}

func (replayKernel) IsIdle(thread uint32) bool { return procfs.Task{PID: thread}.IsIdle() }

func (k replayKernel) OccupiedNames() map[string]bool { return procfs.OccupiedNames(k.device) }

func (k replayKernel) WatchedNodes() (map[uint64]bool, error) { return procfs.WatchedInodes(k.device) }

func (k replayKernel) HasWatch(threads []uint32) (found bool, cpu time.Duration) {
	return procfs.HasWatch(k.device, threads)
}
