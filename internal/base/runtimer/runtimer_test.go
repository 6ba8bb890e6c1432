package runtimer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFiresOnceUnlessStopped(t *testing.T) {
	const limit = time.Minute + 7 // no multiple of steps
	for stopAfter, want := range map[time.Duration]int{0: 0, limit / 2: 0, limit - 1: 0, limit: 1, 3 * limit: 1} {
		synctest.Test(t, func(t *testing.T) {
			calls := make(chan struct{}, steps)
			timer := AfterFunc(limit, func() { calls <- struct{}{} })
			time.Sleep(stopAfter)
			synctest.Wait()
			prevented := timer.Stop()
			time.Sleep(2 * limit)
			if len(calls) != want || prevented != (want == 0) {
				t.Errorf("Stop after %v returns %v, with %d calls; want %d", stopAfter, prevented, len(calls), want)
			}
		})
	}
}
