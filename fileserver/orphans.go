package fileserver

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/away"
)

const (
	// retiredPoll is how often the leader checks its own state for newly retired writers.
	retiredPoll = time.Second
	// orphanGrace is how long an unlinked file must be open nowhere before it is freed, and the time between two
	// rounds over the same writers.
	orphanGrace = 30 * time.Second
	// collectorCacheBytes bounds the cache of a round, which reads only inodes, map pages and orphan lists.
	collectorCacheBytes = 4 << 20
)

// retiredSource is what the collector reads of its node's replica.
type retiredSource interface {
	View(f func(s *blockstore.State, applied uint64))
}

// CollectOrphans frees what ended sessions left on their orphan lists, until ctx ends. It is work for leading.Run.
// It holds a session only during a round, because a new leader would wait a whole lease for a dead leader's session.
func CollectOrphans(ctx context.Context, replica retiredSource, kept away.KeptOrphans, cl *cluster.Cluster,
	log *slog.Logger) {
	var (
		collector fs.Collector
		visited   []blockstore.WriterID // ascending: what the last round has seen, and that round's own writer
		nextRound time.Time
		hasFailed bool // the last round
	)
	opt := Options{Name: "orphan collector", Logger: log}
	opt.FS = fs.Options{CacheBytes: collectorCacheBytes, OrphanInterval: orphanGrace, Kept: kept}
	isNew := func(w blockstore.WriterID) bool {
		_, found := slices.BinarySearch(visited, w)
		return !found
	}
	for retry.Sleep(ctx, retiredPoll) == nil {
		var retired []blockstore.WriterID
		replica.View(func(s *blockstore.State, _ uint64) { retired = s.Retired() })
		if len(retired) == 0 {
			collector, visited = fs.Collector{}, nil
			continue
		}
		// A kept list may stay for days, and each round would wake the disks.
		isAllKept := !hasFailed && len(kept.Writers()) == len(retired)
		if (isAllKept || time.Now().Before(nextRound)) && !slices.ContainsFunc(retired, isNew) {
			continue
		}
		own, err := withSession(ctx, cl, opt, func(s *fs.Server, be fs.Backend) error { return collector.Round(ctx, s, be) })
		hasFailed = err != nil
		if hasFailed && ctx.Err() == nil {
			log.Warn("could not free the unlinked files of ended sessions; will retry", "error", err)
		}
		visited = append(retired, own)
		slices.Sort(visited)
		nextRound = time.Now().Add(orphanGrace)
	}
}
