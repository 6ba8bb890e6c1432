// Package throttle limits the rate at which passwords can be guessed, and locks nobody out.
package throttle

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// Throttle runs the checks of one key, such as an address, one at a time. A wrong password holds up that key.
type Throttle[K comparable] struct {
	delay  time.Duration
	checks *semaphore.Weighted

	mu    sync.Mutex
	turns map[K]*turn
}

// turn is the queue of one key.
type turn struct {
	lock    *semaphore.Weighted
	waiting int // guarded by Throttle.mu
}

// New returns a Throttle that allows one wrong password in each delay for a key, and checksMax for all keys together.
func New[K comparable](delay time.Duration, checksMax int64) *Throttle[K] {
	return &Throttle[K]{delay: delay, checks: semaphore.NewWeighted(checksMax), turns: map[K]*turn{}}
}

// Check returns the result of isRight. Right passwords wait for their turn too. Otherwise the lack of a quick reply
// would reveal a wrong one.
func (t *Throttle[K]) Check(ctx context.Context, key K, isRight func() (bool, error)) (bool, error) {
	turn := t.join(key)
	defer t.leave(key)
	if err := turn.lock.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer turn.lock.Release(1)
	if err := t.checks.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer t.checks.Release(1)
	start := time.Now()
	right, err := isRight()
	if !right && err == nil {
		time.Sleep(t.delay - time.Since(start))
	}
	return right, err
}

// Keys returns the number of keys that have a check in progress. No others take memory.
func (t *Throttle[K]) Keys() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.turns)
}

func (t *Throttle[K]) join(key K) *turn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.turns[key] == nil {
		t.turns[key] = &turn{lock: semaphore.NewWeighted(1)}
	}
	t.turns[key].waiting++
	return t.turns[key]
}

func (t *Throttle[K]) leave(key K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.turns[key].waiting--
	if t.turns[key].waiting == 0 {
		delete(t.turns, key)
	}
}
