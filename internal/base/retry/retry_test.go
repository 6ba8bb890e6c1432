package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesDoubleUpToMax(t *testing.T) {
	b := Backoff{Min: 2, Max: 11}
	for range 2 {
		for i, want := range []time.Duration{2, 4, 8, 11, 11} {
			if got := b.Next(); got != want {
				t.Errorf("pause %d is %v, want %v", i, got, want)
			}
		}
		b.Reset()
	}
}

func TestJitterTakesAtMostHalf(t *testing.T) {
	b, seen := Backoff{Min: time.Second, Max: time.Second, Jitter: true}, map[time.Duration]bool{}
	for range 100 {
		pause := b.Next()
		if pause < time.Second/2 || pause > time.Second {
			t.Fatalf("a pause of %v", pause)
		}
		seen[pause] = true
	}
	if len(seen) == 1 {
		t.Error("all pauses are equal")
	}
}

func TestWaitEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		b, start := Backoff{Min: time.Second, Max: time.Minute}, time.Now()
		if err := b.Wait(ctx); err != nil || time.Since(start) != time.Second {
			t.Errorf("first wait: %v after %v", err, time.Since(start))
		}
		if err := b.Wait(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 2*time.Second {
			t.Errorf("second wait: %v after %v", err, time.Since(start))
		}
	})
}
