package raftstore

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// slowCommits is a Power whose commits take a set time.
type slowCommits struct{ delay atomic.Int64 }

func (p *slowCommits) Commit(change func() error) error {
	time.Sleep(time.Duration(p.delay.Load()))
	return change()
}

func (*slowCommits) Off() bool { return false }

// TestSlowElection uses the default timeouts on disks that need longer for a vote than an election may take at first.
// A leader must emerge, and the next election on fast disks must be as quick as ever.
func TestSlowElection(t *testing.T) {
	for _, commit := range []time.Duration{400 * time.Millisecond, time.Second, 2 * time.Second} {
		inVirtualTime(t, fmt.Sprint("a commit takes ", commit), func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit = Limits{ScrubPause: -1}
			disks := new(slowCommits)
			for id := range c.boot {
				c.startWith(string(id), func(o *Options) { o.Power = disks })
			}
			failOver := func(delay time.Duration) time.Duration {
				old := c.leader()
				c.caughtUp(old.Applied())
				disks.delay.Store(int64(delay))
				c.net.isolate(addrOf(old.id), true)
				began := time.Now()
				elected := func(n *testNode) bool { return n != old && n.Leadership().Self }
				for !slices.ContainsFunc(c.running(), elected) {
					if time.Since(began) > 5*time.Minute {
						t.Fatal("no leader in 5 minutes")
					}
					time.Sleep(20 * time.Millisecond)
				}
				took := time.Since(began)
				disks.delay.Store(0)
				c.net.isolate(addrOf(old.id), false)
				time.Sleep(15 * time.Second) // raft's longest pause between two appends to a follower that was away
				return took
			}
			t.Logf("a leader after %v", failOver(commit))
			if took := failOver(0); took > 1500*time.Millisecond {
				t.Errorf("the timeouts stay long: on fast disks the next election took %v", took)
			}
		})
	}
}
