package cluster

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Search[int, int]
		for _, seconds := range []int{3, 1, 1, 9, 5} {
			s.Ask(seconds, func() int {
				time.Sleep(time.Duration(seconds) * time.Second)
				return seconds
			})
		}
		var inTime, late []int
		deadline := time.Now().Add(4 * time.Second)
		for reply, ok := s.Next(deadline); ok; reply, ok = s.Next(deadline) {
			inTime = append(inTime, reply)
		}
		s.Drain(func(reply int) { late = append(late, reply) })
		if !slices.Equal(inTime, []int{1, 3}) || !slices.Equal(late, []int{5, 9}) {
			t.Errorf("in time %v, late %v", inTime, late)
		}
		if reply, ok := s.Next(time.Time{}); ok {
			t.Errorf("reply %d after the last", reply)
		}
	})
}
