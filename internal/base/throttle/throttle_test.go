package throttle

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const delay = time.Second

func right() (bool, error) { return true, nil }
func wrong() (bool, error) { return false, nil }

func TestAWrongPasswordHoldsUpItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle, start := New[string](delay, 2), time.Now()
		go func() {
			_, _ = throttle.Check(t.Context(), "guesser", func() (bool, error) {
				time.Sleep(delay / 4) // counts towards the delay
				return wrong()
			})
		}()
		synctest.Wait()
		for _, c := range []struct {
			key  string
			wait time.Duration
		}{{"other", 0}, {"guesser", delay}} {
			if ok, err := throttle.Check(t.Context(), c.key, right); !ok || err != nil || time.Since(start) != c.wait {
				t.Errorf("%s: %t, %v after %v", c.key, ok, err, time.Since(start))
			}
		}
	})
}

func TestAllKeysTogetherAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle, start := New[int](delay, 4), time.Now()
		var guesses sync.WaitGroup
		for key := range 12 {
			guesses.Go(func() { _, _ = throttle.Check(t.Context(), key, wrong) })
		}
		guesses.Wait()
		if took := time.Since(start); took != 3*delay || throttle.Keys() > 0 {
			t.Errorf("took %v, and left %d keys", took, throttle.Keys())
		}
	})
}

func TestGivingUpShortensNoDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle, start := New[string](delay, 1), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), delay/10)
		defer cancel()
		go func() { _, _ = throttle.Check(ctx, "guesser", wrong) }()
		synctest.Wait()
		var waiting sync.WaitGroup
		for _, key := range []string{"guesser", "other"} {
			waiting.Go(func() {
				if ok, err := throttle.Check(ctx, key, right); ok || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%s: %t, %v", key, ok, err)
				}
			})
		}
		waiting.Wait()
		if keys := throttle.Keys(); keys != 1 {
			t.Errorf("%d keys take memory", keys)
		}
		if _, err := throttle.Check(t.Context(), "guesser", right); err != nil || time.Since(start) != delay {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

func TestAFailedCheckHasNoDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failure, start := errors.New("failure"), time.Now()
		ok, err := New[int](delay, 1).Check(t.Context(), 0, func() (bool, error) { return false, failure })
		if ok || !errors.Is(err, failure) || time.Since(start) > 0 {
			t.Errorf("%t, %v after %v", ok, err, time.Since(start))
		}
	})
}
