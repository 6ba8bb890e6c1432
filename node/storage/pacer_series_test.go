package storage

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
)

// pullFraction pulls through the pacers of both ends, and returns the fraction of the link that the pull has got.
func pullFraction(t *testing.T, from, to *traffic, length time.Duration) float64 {
	const slotTime = 2 * time.Millisecond
	var used time.Duration
	for start := time.Now(); time.Since(start) < length; used += slotTime {
		from.supplying.wait(t.Context(), slot.PieceBytes)
		time.Sleep(slotTime)
		to.pulling.wait(t.Context(), slot.PieceBytes)
	}
	return float64(used) / float64(length)
}

// busyFor returns the traffic of a node whose store takes 1,000 writes a second for some time, and then one.
func busyFor(length time.Duration) *traffic {
	start := time.Now()
	return newTraffic(func() uint64 {
		return uint64(min(time.Since(start), length)/time.Millisecond + time.Since(start)/time.Second)
	})
}

// A probe must not take the limit of the pull's other end for the speed of the link.
func TestPacersInSeriesKeepTheirSpeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := busyFor(time.Hour), busyFor(time.Hour)
		pullFraction(t, from, newTraffic(nil), probeEvery/2)
		pullFraction(t, from, to, time.Minute)
		if got := pullFraction(t, from, to, time.Minute); got < 0.1 {
			t.Errorf("the pull has %.4f of the link", got)
		}
	})
}

// A probe that had almost no work must not slow a later pull on a quiet node.
func TestPacerRecoversFromAnEmptyProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := busyFor(0), busyFor(0)
		to.pulling.wait(t.Context(), slot.BlockSize)
		time.Sleep(time.Second)
		if got := pullFraction(t, from, to, 5*time.Second); got < 0.9 {
			t.Errorf("the pull has %.4f of the link", got)
		}
	})
}

func TestPacersInSeriesNeedNoAgreeingClocks(t *testing.T) {
	for _, skew := range []time.Duration{time.Second, -7 * time.Second, 1000*time.Hour + 4*time.Second} {
		synctest.Test(t, func(t *testing.T) {
			from, to := busyFor(time.Hour), busyFor(time.Hour)
			to.clock.local = func() time.Time { return time.Now().Add(skew) }
			for _, node := range []*traffic{from, to} {
				reportTo(t, node, time.Now().Add(3*time.Second).UnixNano())
			}
			pullFraction(t, from, to, time.Minute)
			if got := pullFraction(t, from, to, time.Minute); got < 0.1 {
				t.Errorf("with a skew of %v, the pull has %.4f of the link", skew, got)
			}
		})
	}
}

// leaderAt is a cluster whose leader replies with a time.
type leaderAt struct {
	Cluster
	unixNanos int64
}

func (l leaderAt) Report(context.Context, *poolpb.ReportRequest) (*poolpb.ReportResponse, uint64, error) {
	return &poolpb.ReportResponse{UnixNanos: l.unixNanos, StoreAge: poolpb.StoreAge_STORE_AGE_CURRENT}, 1, nil
}

func reportTo(t *testing.T, node *traffic, leaderNanos int64) {
	r := reporter{service: &Service{traffic: node, opt: Options{Cluster: leaderAt{unixNanos: leaderNanos}}}}
	if _, _, err := r.call(t.Context(), &poolpb.ReportRequest{}); err != nil {
		t.Fatal(err)
	}
}
