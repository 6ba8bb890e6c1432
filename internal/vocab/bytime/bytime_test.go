package bytime

import (
	"testing"
	"time"
)

func TestEachSnapshotGetsItsOwnSecond(t *testing.T) {
	start, names := time.Date(2026, 3, 2, 0, 59, 59, 0, time.FixedZone("", 3600)), Namer{}
	for _, c := range []struct {
		after time.Duration
		want  string
	}{
		{600 * time.Millisecond, "2026-03-01T235959Z"},
		{900 * time.Millisecond, "2026-03-02T000000Z"},
		{time.Second, "2026-03-02T000001Z"},
		{time.Minute, "2026-03-02T000059Z"},
		{-time.Hour, "2026-03-01T225959Z"}, // a leader whose clock is behind
		{0, "2026-03-02T000002Z"},
	} {
		if got := names.Next(start.Add(c.after)); got != c.want {
			t.Errorf("after %v: got %s, want %s", c.after, got, c.want)
		}
	}
}
