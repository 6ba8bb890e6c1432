package transport

import (
	"context"
	"time"
)

// race runs attempts in order until one succeeds. An attempt starts when the one before it has failed or has run
// for stagger.
type race[T any] struct {
	attempts int
	stagger  time.Duration
	try      func(ctx context.Context, i int) (T, error) // must return soon after ctx ends
	discard  func(T)                                     // releases a success that came too late; may be nil

	firstDecides bool // a failure of the first attempt ends the race
}

// run returns the first success, or the error of the first attempt.
func (r race[T]) run(ctx context.Context) (value T, err error) {
	type outcome struct {
		i     int
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes, over := make(chan outcome), make(chan struct{})
	defer close(over)
	attempt := func(i int) {
		v, err := r.try(ctx, i)
		select {
		case outcomes <- outcome{i, v, err}:
		case <-over:
			if err == nil && r.discard != nil {
				r.discard(v)
			}
		}
	}
	for started, failed := 0, 0; failed < r.attempts; {
		var next <-chan time.Time
		if started < r.attempts {
			go attempt(started)
			started++
			next = time.After(r.stagger)
		}
		select {
		case <-next:
		case o := <-outcomes:
			if o.err == nil || o.i == 0 && r.firstDecides {
				return o.value, o.err
			}
			if failed++; o.i == 0 {
				err = o.err
			}
		}
	}
	return value, err
}
