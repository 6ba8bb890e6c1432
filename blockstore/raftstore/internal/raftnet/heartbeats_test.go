package raftnet

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

const testLease = 800 * time.Millisecond

// playHeartbeats calls beat as raft does, for a minute. The nth heartbeat takes roundTrip(n), and fails after 10 s.
func playHeartbeats(roundTrip func(n int64) time.Duration) (calls, sent int64, longestGap time.Duration) {
	var count atomic.Int64
	h := &heartbeats{late: testLease / 5}
	h.send = func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
		select {
		case <-time.After(roundTrip(count.Add(1))):
			return nil
		case <-time.After(10 * time.Second):
			return os.ErrDeadlineExceeded
		}
	}
	began, contact := time.Now(), time.Now()
	for ; time.Since(began) < time.Minute; calls++ {
		time.Sleep(150 * time.Millisecond)
		if h.beat("b", "b:1", &raft.AppendEntriesRequest{Term: 1}).err == nil {
			longestGap = max(longestGap, time.Since(contact))
			contact = time.Now()
		}
	}
	h.close()
	return calls, count.Load(), longestGap
}

func TestLostHeartbeatsKeepTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, usual := range []time.Duration{time.Millisecond, 300 * time.Millisecond, 600 * time.Millisecond} {
			_, _, gap := playHeartbeats(func(n int64) time.Duration {
				if isLost := n%20 >= 18; isLost {
					return usual + 1500*time.Millisecond
				}
				return usual
			})
			if gap == 0 || gap >= testLease {
				t.Errorf("with a round trip of %v, the longest time without contact is %v", usual, gap)
			}
		}
	})
}

func TestQuickOrDeadFollowerGetsNoFurtherHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, roundTrip := range []time.Duration{time.Millisecond, time.Hour} {
			if calls, sent, _ := playHeartbeats(func(int64) time.Duration { return roundTrip }); sent != calls {
				t.Errorf("with a round trip of %v, %d calls have sent %d heartbeats", roundTrip, calls, sent)
			}
		}
	})
}
