package lockserver

import (
	"sync/atomic"
	"testing"
	"time"
)

// manyLocks let a stream settle for 15 s.
const manyLocks = 100_000

// pretendManyLocks gives a clerk locks that only the next leader will learn of.
func pretendManyLocks(c *fakeCluster, k *client) {
	c.spareInodes(manyLocks)
	k.mu.Lock()
	defer k.mu.Unlock()
	for id := range LockID(manyLocks) {
		k.table.dormant.add(&clerkLock{id: 1 + id, mode: Shared, number: 1})
	}
}

func TestSlowClaimsAreSentOnce(t *testing.T) {
	for name, slow := range map[string]struct{ eachPiece, silence time.Duration }{
		"they outlast the lease":            {eachPiece: 500 * time.Millisecond},
		"the leader takes another's claims": {silence: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			sim(t, 2, func(t *testing.T, c *fakeCluster) {
				a := c.client(ClerkOptions{})
				pretendManyLocks(c, a)
				var welcomes atomic.Int32
				silenceEnd := time.Now().Add(slow.silence)
				a.link.set(func(k *link) {
					k.onUp = func(m *ClientMsg) bool {
						if m.Claims != nil {
							time.Sleep(slow.eachPiece)
						}
						return true
					}
					k.onDown = func(m *ServerMsg) bool {
						if m.Welcome != nil {
							welcomes.Add(1)
						}
						return m.Welcome != nil || m.Claimed != nil || time.Now().After(silenceEnd)
					}
				})
				c.down(c.nodes[0])
				c.elect(c.nodes[1])
				time.Sleep(20 * time.Second)
				if welcomes.Load() != 1 || a.LeaseLeft() <= 0 {
					t.Errorf("after %d streams, %v of the lease is left", welcomes.Load(), a.LeaseLeft())
				}
			})
		})
	}
}

func TestSettlingEndsWithItsLeader(t *testing.T) {
	sim(t, 3, func(t *testing.T, c *fakeCluster) {
		a := c.client(ClerkOptions{})
		pretendManyLocks(c, a)
		c.down(c.nodes[0])
		c.elect(c.nodes[1])
		time.Sleep(time.Second)
		a.link.set(func(k *link) { k.cut = true }) // so the end of the stream is lost
		c.elect(c.nodes[2])
		time.Sleep(time.Second)
		a.link.set(func(k *link) { k.cut = false })
		if !a.lock(4*time.Second, Request{1, Exclusive}) {
			t.Error("the clerk has not turned to the new leader")
		}
	})
}

func TestSettlingDoesNotCostTheLease(t *testing.T) {
	sim(t, 2, func(t *testing.T, c *fakeCluster) {
		a := c.client(ClerkOptions{})
		pretendManyLocks(c, a)
		c.down(c.nodes[0])
		c.elect(c.nodes[1])
		time.Sleep(time.Second)
		isNewStream := false
		a.link.set(func(k *link) {
			k.onDown = func(m *ServerMsg) bool {
				isNewStream = isNewStream || m.Welcome != nil
				return isNewStream
			}
		})
		time.Sleep(a.LeaseLeft())
		if a.LeaseLeft() <= 0 {
			t.Error("the clerk has stayed on a stalled stream")
		}
	})
}
