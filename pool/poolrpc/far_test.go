package poolrpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
	"dfs/pool"
	"dfs/pool/slot"
)

// farClient takes itself for 20 ms away from two data shards and their parity.
type farClient struct {
	*Client
	w     *world
	nodes []*testNode
	slots []slot.Data
	head  []slot.Data // 128 KiB

	dials     atomic.Int32
	forgotten atomic.Int32 // so many of the first connections carry no more requests
}

type forgettableConn struct {
	net.Conn
	number int32
	client *farClient
}

func (c forgettableConn) Write(p []byte) (int, error) {
	if c.number <= c.client.forgotten.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func fromAfar(t *testing.T, f func(*testing.T, *farClient)) {
	inWorld(t, func(t *testing.T, w *world) {
		f(t, newFarClient(w, progress.FixedLink{Distance: 20 * time.Millisecond}))
	})
}

func newFarClient(w *world, way progress.Link) *farClient {
	c := &farClient{w: w, nodes: w.newLayout(2, 1), head: pieces(0, 1, slot.Run(0, 32))}
	c.slots = w.store(pieces(0, 16, slot.Full))
	c.Client = w.client("far")
	c.peers.way = way
	dial := c.peers.dial
	c.peers.dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return forgettableConn{conn, c.dials.Add(1), c}, err
	}
	c.Prepare()
	time.Sleep(time.Second)
	return c
}

// readHead returns the number of requests that the first node has served for it.
func (c *farClient) readHead() (requests int) {
	c.w.locked(func() { c.nodes[0].reads = 0 })
	must(c.w.t, readBack(c.w.t.Context(), c, c.head))
	time.Sleep(time.Second) // for the dials in the background
	c.w.locked(func() { requests = c.nodes[0].reads })
	return requests
}

func (c *farClient) wantNoSuspects() {
	if suspects := c.suspects.list(); len(suspects) > 0 {
		c.w.t.Errorf("the disks %v are blamed", suspects)
	}
}

func TestFarClientKeepsConnectionsForAnHour(t *testing.T) {
	fromAfar(t, func(t *testing.T, c *farClient) {
		c.readHead()
		time.Sleep(keptIdleMax - time.Minute)
		if requests, dials := c.readHead(), c.dials.Load(); requests != keptConns || dials != 2*keptConns+1 {
			t.Errorf("%d requests after %d dials", requests, dials)
		}
		time.Sleep(keptIdleMax + idleMax)
		synctest.Wait()
		if left := len(c.nodes[0].server.conns); left > 0 {
			t.Errorf("%d connections stay open", left)
		}
	})
}

func TestRestedConnectionGetsHeartbeatsAgain(t *testing.T) {
	fromAfar(t, func(t *testing.T, c *farClient) {
		time.Sleep(2 * stallMax)
		c.nodes[0].delay("Summary", 2*patienceMax, nil)
		_, err := c.Summary(t.Context(), c.nodes[0].Location, testSegment)
		if err != nil || c.dials.Load() != 3 {
			t.Errorf("%v after %d dials", err, c.dials.Load())
		}
	})
}

func TestLostIdleConnectionsBlameNoDisk(t *testing.T) {
	for name, lose := range map[string]func(*farClient){
		"in silence": func(c *farClient) { c.forgotten.Store(c.dials.Load()) },
		"closed by the node": func(c *farClient) {
			c.nodes[0].server.Close()
			c.nodes[0].start()
		},
	} {
		fromAfar(t, func(t *testing.T, c *farClient) {
			for _, opt := range []pool.GetOptions{{}, sequential} {
				c.readHead()
				time.Sleep(time.Minute)
				lose(c)
				began := time.Now()
				must(t, readBackWith(t.Context(), c, c.slots, opt))
				if took := time.Since(began); took > time.Second {
					t.Errorf("%s: the read took %v", name, took)
				}
				c.wantNoSuspects()
			}
		})
	}
}

func TestFarClientRenewsLocationsInTheBackground(t *testing.T) {
	fromAfar(t, func(t *testing.T, c *farClient) {
		c.w.newLayout(3, 1)
		time.Sleep(locationsTTL)
		for _, want := range []int{3, 4} {
			if got := len(c.guessSources(t.Context(), testSegment)); got != want {
				t.Errorf("%d sources, want %d", got, want)
			}
			synctest.Wait()
		}
	})
}

func TestSlowLinkPausesSpreadReads(t *testing.T) {
	fromAfar(t, func(t *testing.T, c *farClient) {
		c.readHead()
		c.w.locked(func() { c.w.rate = 1e6 })
		for i, want := range []int{keptConns, keptConns, keptConns, 1} {
			if got := c.readHead(); got != want {
				t.Errorf("read %d took %d requests, want %d", i, got, want)
			}
		}
	})
}

func TestSpreadReadOfScatteredBlocksWithoutANode(t *testing.T) {
	fromAfar(t, func(t *testing.T, c *farClient) {
		c.readHead()
		c.nodes[1].setDead(true)
		for _, mask := range []slot.Mask{slot.Full, 0xf0f0_5555_0000_ff01, slot.Run(1, 12)} {
			must(t, readBack(t.Context(), c, pieces(3, 4, mask)))
		}
	})
}

func TestSequentialReadsShareAConnectionUnlessItIsLossy(t *testing.T) {
	for _, outOfOrder := range []uint32{0, 100} {
		fromAfar(t, func(t *testing.T, c *farClient) {
			c.peers.losses.note(transport.TCPState{PacketsReceived: 1000, PacketsOutOfOrder: outOfOrder}, slowReply)
			must(t, readBackWith(t.Context(), c, c.slots, sequential))
			if shared := c.dials.Load() == 3; shared != (outOfOrder == 0) {
				t.Errorf("%d dials with %d packets out of order", c.dials.Load(), outOfOrder)
			}
		})
	}
}

func TestCancelledReadSparesItsPipeline(t *testing.T) {
	const reads = 4
	for cancelled := range reads {
		fromAfar(t, func(t *testing.T, c *farClient) {
			var running sync.WaitGroup
			for i := range reads {
				ctx, cancel := context.WithCancel(t.Context())
				t.Cleanup(cancel)
				if i == cancelled {
					time.AfterFunc(10*time.Millisecond, cancel)
				}
				running.Go(func() {
					if err := readBackWith(ctx, c, c.slots[4*i:][:4], sequential); (err != nil) != (i == cancelled) {
						t.Errorf("read %d, with read %d cancelled: %v", i, cancelled, err)
					}
				})
				time.Sleep(time.Millisecond)
			}
			running.Wait()
			must(t, readBackWith(t.Context(), c, c.slots, sequential))
			c.wantNoSuspects()
		})
	}
}

func TestPipelineSurvivesFaults(t *testing.T) {
	for name, fault := range map[string]func(*testNode){
		"a dead node":    func(n *testNode) { n.setDead(true) },
		"a hung disk":    func(n *testNode) { n.delay("Read", time.Hour, nil) },
		"a failing disk": func(n *testNode) { n.delay("Read", 0, errors.Of(errors.KindIO)) },
		"rot":            func(n *testNode) { n.w.locked(func() { n.slots[9].Row(0)[0]++ }) },
	} {
		fromAfar(t, func(t *testing.T, c *farClient) {
			began := time.Now()
			time.AfterFunc(10*time.Millisecond, func() { fault(c.nodes[0]) })
			if err := readBackWith(t.Context(), c, c.slots, sequential); err != nil || time.Since(began) > 2*time.Second {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
		})
	}
}

func TestFarWriterStaysWithOneNodeUnlessItLosesPackets(t *testing.T) {
	for resent, want := range map[uint32]int{0: 1, 10: 3} {
		fromAfar(t, func(t *testing.T, c *farClient) {
			c.peers.losses.note(transport.TCPState{Acked: 1 << 20, PacketsSent: 1000, PacketsResent: resent}, arrival{})
			writer := c.Writer(2, [16]byte{})
			g, err := writer.Grant(t.Context(), 1, slot.PerSegment)
			must(t, err)
			var puts errgroup.Group
			for range c.nodes {
				puts.Go(func() error { return writer.Put(t.Context(), g, c.slots[:1]) })
			}
			must(t, puts.Wait())
			used := 0
			for _, n := range c.nodes {
				if c.peers.at(n.Address).received.Load() > 0 {
					used++
				}
			}
			if used != want {
				t.Errorf("%d nodes have replied, want %d", used, want)
			}
		})
	}
}

func TestReadsBehindALongProbeBlameNoDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c := newFarClient(w, progress.FixedLink{Distance: 100 * time.Millisecond, Delay: time.Second})
		time.Sleep(time.Minute)
		c.forgotten.Store(c.dials.Load())
		must(t, readBackWith(t.Context(), c, c.slots, sequential))
		c.wantNoSuspects()
	})
}

// streamPastFirstNode leaves pipelines to the second data shard and the parity, as a segment with its parity on the first
// node would.
func (c *farClient) streamPastFirstNode() {
	c.suspects.add(c.nodes[0].Disk, time.Nanosecond)
	must(c.w.t, readBackWith(c.w.t.Context(), c, c.slots[:batchSlots], sequential))
}

func TestStreamKeepsItsDisks(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile     func(*farClient)
		isLone        bool
		asksFirstNode bool
	}{
		"at once":      {meanwhile: func(*farClient) {}},
		"a lone read":  {meanwhile: func(*farClient) {}, isLone: true, asksFirstNode: true},
		"after a rest": {meanwhile: func(*farClient) { time.Sleep(pipelineRecentFor) }, asksFirstNode: true},
		"dead parity":  {meanwhile: func(c *farClient) { c.nodes[2].setDead(true) }, asksFirstNode: true},
		"rotten parity": {asksFirstNode: true, meanwhile: func(c *farClient) {
			c.w.locked(func() { c.nodes[2].rot(9, 0) })
		}},
		"a rotten data shard": {asksFirstNode: true, meanwhile: func(c *farClient) {
			c.w.locked(func() { c.nodes[1].rot(9, 0) })
		}},
	} {
		fromAfar(t, func(t *testing.T, c *farClient) {
			c.streamPastFirstNode()
			test.meanwhile(c)
			var opt pool.GetOptions
			if !test.isLone {
				opt = sequential
			}
			must(t, readBackWith(t.Context(), c, c.slots, opt))
			if asked := c.peers.at(c.nodes[0].Address).received.Load() > 0; asked != test.asksFirstNode {
				t.Errorf("%s: whether the first node has replied is %v", name, asked)
			}
		})
	}
}
