package stats

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := Limit{Latency: 10 * time.Millisecond, BytesPerSecond: 1e6}
		for steps, want := range map[string]int{"": 0, "sss": 3, "sffsffs": 3, "ssfff": 0, "ssfffs": 1, "ssttt": 2, "ssw": 0, "ssws": 1} {
			var s Streak
			for _, step := range steps {
				switch step {
				case 's': // slow
					s.Observe(limit, time.Second, 1000)
				case 'f': // fast, for its size
					s.Observe(limit, time.Second, 1e6)
				case 't': // fast and tiny
					s.Observe(limit, 0, 100)
				case 'w':
					time.Sleep(streakExpiry + 1)
				}
			}
			if got := s.Slow(); got != (Slow{want, time.Duration(want) * time.Second, int64(want) * 1000}) {
				t.Errorf("%q: got %+v, want %d slow operations", steps, got, want)
			}
		}
	})
}
