package fileserver

import (
	"context"
	"maps"
	"slices"
	"time"

	"dfs/fileserver/backlog"
	"dfs/fs"
	"dfs/internal/space"
	"dfs/internal/vocab/away"
	"dfs/pool/slot"
)

const (
	// skipFor is how long the leader's mover leaves the files of an absent mount alone before it asks again.
	skipFor = time.Minute
	// A store with at most 1/nearlyFullDivisor of its capacity free is about to refuse writes.
	nearlyFullDivisor = 20
)

// moverSkips is what the leader's mover leaves alone because an absent mount has locked it. Mover.mu guards it.
type moverSkips struct {
	files   map[uint64]bool
	until   time.Time
	damaged map[slot.Owner]bool // the queued rewrites that are never skipped
}

func (s *moverSkips) has(o slot.Owner) bool { return s.files[o.Ino] && !s.damaged[o] }

// areOver reports whether it is time to ask for the skipped files again.
func (s *moverSkips) areOver(now storeState, totals backlog.Totals) bool {
	return len(s.files) > 0 && (!now.at.Before(s.until) || needsSkipped(now, totals))
}

// needsSkipped reports whether writes are about to fail, and the skipped files take more room than is left.
func needsSkipped(now storeState, totals backlog.Totals) bool {
	free := space.Store{Capacity: now.CapacityBlocks, Used: now.UsedBlocks}.Free()
	return free <= now.CapacityBlocks/nearlyFullDivisor && totals.Skipped > free
}

// reviewSkips returns the files that a round skips, and whether its moves are worth the end of an absence.
func (m *Mover) reviewSkips(now storeState) (skip map[uint64]bool, isNeeded bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.skips.areOver(now, m.totals) {
		m.skips.files = nil
	}
	return maps.Clone(m.skips.files), needsSkipped(now, m.totals)
}

// Repair is Rewrite for pieces that lack redundancy. It does not wait for an absent mount.
func (m *Mover) Repair(owners []slot.Owner) {
	m.mu.Lock()
	if m.skips.damaged == nil {
		m.skips.damaged = map[slot.Owner]bool{}
	}
	for _, o := range owners[:min(len(owners), rewritesMax-len(m.skips.damaged))] {
		m.skips.damaged[o] = true
	}
	m.mu.Unlock()
	m.Rewrite(owners)
}

// moveOptionally moves the pieces whose files no absent mount has locked, and notes the other files.
func (m *Mover) moveOptionally(ctx context.Context, files *fs.Server, pieces []slot.Owner, rewrite bool) error {
	m.mu.Lock()
	pieces = slices.DeleteFunc(slices.Clone(pieces), m.skips.has)
	m.mu.Unlock()
	return files.MovePieces(away.Optional(ctx), pieces, rewrite)
}

// skipRound skips all files of a round that got no session, because an absent mount holds the root directory's lock.
func (m *Mover) skipRound(ctx context.Context, policy backlog.Policy, rewrites []slot.Owner) error {
	var files []uint64
	add := func(o slot.Owner) error {
		if len(files) == 0 || files[len(files)-1] != o.Ino {
			files = append(files, o.Ino)
		}
		return nil
	}
	_, err := m.scanner.Scan(ctx, m.device, policy, add)
	for _, o := range rewrites {
		files = append(files, o.Ino)
	}
	m.Skip(files...)
	return err
}

// IsSkipped implements fs.Skips.
func (m *Mover) IsSkipped(ino uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.skips.files[ino]
}

// Skip implements fs.Skips.
func (m *Mover) Skip(skipped ...uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.skips.files) == 0 {
		m.skips.files = map[uint64]bool{}
		m.skips.until = time.Now().Add(skipFor)
	}
	for _, ino := range skipped {
		m.skips.files[ino] = true
	}
}
