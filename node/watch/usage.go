package watch

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/wal"
)

const (
	// sampleCheckEvery is the time between two checks whether the daily sample is due.
	sampleCheckEvery = time.Hour
	samplesMax       = 8
)

// usageHistory is a week of daily samples of the used space, oldest first. The JSON form is stored.
type usageHistory []sample

type sample struct {
	Time       time.Time `json:"time"`
	StoreBytes int64     `json:"store_bytes"`
	PoolBytes  int64     `json:"pool_bytes"`
}

// SampleUsage takes the daily samples until ctx ends. It is work for leading.Run.
func (w *Watcher) SampleUsage(ctx context.Context) {
	// The checks are timed from the node's start, so that short terms do not put them off for ever.
	for retry.Sleep(ctx, sampleCheckEvery-time.Since(w.created)%sampleCheckEvery) == nil {
		if err := w.addSample(ctx, time.Now().UTC()); err != nil && ctx.Err() == nil {
			w.Log.Warn("cannot record the used space", "error", err)
		}
	}
}

func (w *Watcher) addSample(ctx context.Context, now time.Time) error {
	entry := usageKind.Get(w.Replica, "")
	if entry.Err != nil {
		return entry.Err
	}
	// Samples from the future were taken with a wrong clock.
	history := slices.DeleteFunc(entry.Value, func(s sample) bool { return s.Time.After(now.Add(day)) })
	if len(history) > 0 && now.Sub(history[len(history)-1].Time) < day {
		return nil
	}
	status, err := w.Status(ctx)
	if err != nil || status.Leader == nil {
		return err
	}
	s := sample{Time: now, StoreBytes: int64(status.Leader.Space.UsedBlocks * wal.BlockSize)}
	if status.Pool != nil {
		s.PoolBytes = int64(status.Pool.UsedBytes)
	} else if status.Leader.ActiveFeatures.Has(blockstore.FeaturePool) {
		return nil
	}
	history = append(history[max(0, len(history)+1-samplesMax):], s)
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return usageKind.Put(ctx, w.Replica, "", history, entry.Version)
}

// growth returns the bytes per day by which the store and the pool grow. A move into the pool is no growth.
func (h usageHistory) growth() (store, pool uint64) {
	return h.rate(func(s sample) int64 { return s.StoreBytes }), min(
		h.rate(func(s sample) int64 { return s.PoolBytes }),
		h.rate(func(s sample) int64 { return s.PoolBytes + s.StoreBytes }))
}

// rate is the mean growth per day without the day of the largest growth, so that one import is no trend.
func (h usageHistory) rate(used func(sample) int64) uint64 {
	var rates []float64
	for i := 1; i < len(h); i++ {
		days := float64(max(h[i].Time.Sub(h[i-1].Time), day)) / float64(day)
		rates = append(rates, float64(used(h[i])-used(h[i-1]))/days)
	}
	if len(rates) < 2 {
		return 0
	}
	sum := -slices.Max(rates)
	for _, r := range rates {
		sum += r
	}
	return uint64(max(sum, 0) / float64(len(rates)-1))
}
