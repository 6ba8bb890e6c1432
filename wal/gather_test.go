package wal

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const commitTime = 4 * time.Millisecond

// slowSink acknowledges each record after commitTime.
type slowSink struct{}

func (slowSink) Submit(_ []byte, done func(uint64, error)) {
	time.AfterFunc(commitTime, func() { done(1, nil) })
}

func (slowSink) OnRelease(func([]byte)) {}

// flushLoops runs tasks that each write, flush and pause in a loop. It returns the mean and the longest time of a Flush.
func flushLoops(t *testing.T, tasks int, pause time.Duration) (mean, longest time.Duration) {
	const rounds = 200
	w := newTestWriter(t, slowSink{}, Options{})
	var mu sync.Mutex
	var wg sync.WaitGroup
	var total time.Duration
	for task := range tasks {
		wg.Go(func() {
			time.Sleep(time.Duration(task) * pause / time.Duration(tasks))
			for range rounds {
				start := time.Now()
				if err := w.Flush(t.Context(), put(t, w, uint64(task), 100)); err != nil {
					t.Error(err)
				}
				mu.Lock()
				total, longest = total+time.Since(start), max(longest, time.Since(start))
				mu.Unlock()
				time.Sleep(pause)
			}
		})
	}
	wg.Wait()
	return total / time.Duration(tasks*rounds), longest
}

// The times are virtual.
func TestFlushesAreGathered(t *testing.T) {
	for name, c := range map[string]struct {
		tasks                int
		pause, mean, longest time.Duration
	}{
		"a lone task is not delayed":       {1, commitTime / 8, commitTime, commitTime},
		"two tasks share a commit":         {2, commitTime / 8, commitTime * 11 / 10, 3 * commitTime},
		"sixteen tasks share a commit":     {16, commitTime / 8, commitTime * 11 / 10, 3 * commitTime},
		"slow tasks are seldom waited for": {16, 10 * commitTime, commitTime * 17 / 10, 3 * commitTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if mean, longest := flushLoops(t, c.tasks, c.pause); mean > c.mean || longest > c.longest {
					t.Errorf("a flush took %v on average and up to %v, want at most %v and %v", mean, longest, c.mean, c.longest)
				}
			})
		})
	}
}
