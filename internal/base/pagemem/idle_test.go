package pagemem

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		releases := 0
		idle := IdleTimer{Period: 3 * time.Second, Lock: &mu, Release: func() { releases++ }}
		wait := func() {}
		for i, step := range []struct {
			do   func()
			want int // releases, 2 s later
		}{
			{idle.Touch, 0}, {idle.Touch, 0}, {wait, 1}, {wait, 1}, {wait, 1},
			{idle.Touch, 1}, {wait, 2},
			{idle.Touch, 2}, {idle.Stop, 2},
		} {
			mu.Lock()
			step.do()
			mu.Unlock()
			time.Sleep(2 * time.Second)
			mu.Lock()
			if releases != step.want {
				t.Errorf("step %d: %d releases, want %d", i, releases, step.want)
			}
			mu.Unlock()
		}
	})
}
