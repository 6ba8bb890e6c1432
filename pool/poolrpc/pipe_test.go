package poolrpc

import (
	"context"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/link"
	"dfs/pool"
	"dfs/pool/slot"
)

// startPut returns once the Put has its place in the writer's order.
func startPut(ctx context.Context, c pool.Client, g pool.Grant, slots []slot.Data) <-chan error {
	result := make(chan error, 1)
	go func() { result <- c.Put(ctx, g, slots) }()
	synctest.Wait()
	return result
}

// failCall makes the nth call of a method fail, counted from 1. Each sync takes 300 ms.
func (n *testNode) failCall(method string, nth int32, err error) {
	var calls atomic.Int32
	n.w.locked(func() {
		n.fault = func(ctx context.Context, called string) error {
			if called == method && calls.Add(1) == nth {
				return err
			}
			if called == "Sync" {
				return retry.Sleep(ctx, 300*time.Millisecond)
			}
			return nil
		}
	})
}

func (w *world) wantSynced(want slot.Set) {
	w.t.Helper()
	w.locked(func() {
		for _, n := range w.nodes {
			if missing := want.Minus(n.synced); missing != "" {
				w.t.Errorf("%s has not synced %d acknowledged slots", n.Node, missing.Count())
			}
		}
	})
}

func TestPutsShareOneConnectionAndEndInOrder(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const puts, each, syncTakes = 8, 4, 200 * time.Millisecond
		w.socketBytes = 2 * slot.PieceBytes
		for _, n := range w.nodes {
			n.delay("Sync", syncTakes, nil)
		}
		c, g := w.writer("client")
		start := time.Now()
		var results []<-chan error
		for i := range puts {
			results = append(results, startPut(t.Context(), c, g, pieces(i*each, (i+1)*each, slot.Full)))
		}
		for i, result := range results {
			must(t, <-result)
			w.wantSynced(slot.Range(0, (i+1)*each))
			if i+1 < puts && len(results[i+1]) > 0 {
				t.Errorf("Put %d has ended before Put %d", i+1, i)
			}
		}
		if share := linkShare(puts*each, start.Add(syncTakes)); share < 0.9 {
			t.Errorf("apart from the last sync, the writer got %.2f of its link", share)
		}
		synctest.Wait()
		for _, n := range w.nodes {
			if len(n.server.conns) != 1 {
				t.Errorf("%s has %d connections", n.Node, len(n.server.conns))
			}
		}
	})
}

func TestEndedGrantFailsOnlyItsOwnPut(t *testing.T) {
	kinds := map[string]errors.Kind{"Copies": errors.KindNotExist, "Write": errors.KindStale, "Sync": errors.KindStale}
	for method, kind := range kinds {
		for guilty := range 3 {
			inWorld(t, func(t *testing.T, w *world) {
				w.nodes[guilty].failCall(method, 2, errors.Of(kind))
				c, g := w.writer("client")
				var results []<-chan error
				for i := range 4 {
					results = append(results, startPut(t.Context(), c, g, pieces(i, i+1, slot.Full)))
				}
				wantKind(t, <-results[1], kind)
				for _, i := range []int{0, 2, 3} {
					must(t, <-results[i])
					w.wantSynced(slot.SetOf(i))
				}
			})
		}
	}
}

func TestFailedSyncFailsTheLaterPutsOfItsDisk(t *testing.T) {
	for guilty := range 3 {
		inWorld(t, func(t *testing.T, w *world) {
			w.nodes[guilty].failCall("Sync", 2, errors.Of(errors.KindIO))
			c, g := w.writer("client")
			var results []<-chan error
			for i := range 3 {
				results = append(results, startPut(t.Context(), c, g, pieces(i, i+1, slot.Full)))
			}
			must(t, <-results[0])
			wantKind(t, <-results[1], errors.KindIO)
			wantKind(t, <-results[2], errors.KindIO)
		})
	}
}

// The second of three Puts is cancelled while it waits, while it sends, and while it is being synced.
func TestCancelledPutHarmsNoOther(t *testing.T) {
	for _, after := range []time.Duration{10 * time.Millisecond, 110 * time.Millisecond, 300 * time.Millisecond} {
		inWorld(t, func(t *testing.T, w *world) {
			w.nodes[2].delay("Sync", 300*time.Millisecond, nil)
			c, g := w.writer("client")
			ctx, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			start := time.Now()
			first := startPut(t.Context(), c, g, pieces(0, 4, slot.Full))
			second := startPut(ctx, c, g, pieces(4, 8, slot.Full))
			third := startPut(t.Context(), c, g, pieces(8, 12, slot.Full))
			wantKind(t, <-second, errors.KindTimeout)
			if late := time.Since(start) - after; late > 5*time.Millisecond {
				t.Errorf("the cancelled Put returned %v late", late)
			}
			must(t, <-first)
			must(t, <-third)
			w.wantSynced(slot.Range(0, 4).Union(slot.Range(8, 12)))
			_, err := c.Grant(t.Context(), 2, 1)
			must(t, err)
		})
	}
}

// Each Put has other disks of the same nodes.
func TestPutsToADeadNodeFailTogether(t *testing.T) {
	for dead := range 3 {
		inWorld(t, func(t *testing.T, w *world) {
			c, first := w.writer("client")
			grants := slices.Repeat([]pool.Grant{first}, 5)
			for i := range grants {
				grants[i].Copies = slices.Clone(first.Copies)
				for node := range grants[i].Copies {
					grants[i].Copies[node].Disk += slot.DiskID(10 * (i + 1))
				}
				w.locked(func() { w.copies = append(w.copies, grants[i].Copies...) })
			}
			time.AfterFunc(60*time.Millisecond, func() { w.nodes[dead].setDead(true) })
			start := time.Now()
			var results []<-chan error
			for i, g := range grants {
				results = append(results, startPut(t.Context(), c, g, pieces(8*i, 8*i+8, slot.Full)))
			}
			for i, result := range results {
				if err := <-result; err == nil || blame(0, err).Disk != grants[i].Copies[dead].Disk {
					t.Errorf("Put %d with %s dead: %v", i, w.nodes[dead].Node, err)
				}
			}
			if took := time.Since(start); took > 2500*time.Millisecond {
				t.Errorf("the Puts failed after %v", took)
			}
		})
	}
}

func TestPipeForgetsAnOldDelay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, g := w.writer("client")
		c.(*writer).peers.noteDelay(time.Second)
		var results []<-chan error
		for i := range 64 {
			results = append(results, startPut(t.Context(), c, g, pieces(i, i+1, slot.Full)))
		}
		must(t, <-results[40])
		w.nodes[0].setDead(true)
		start := time.Now()
		if err := <-results[63]; err == nil || time.Since(start) > 2500*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}

// A reply that comes before the slots must not let the connection be used again while they are being sent.
func TestEarlyReplyDoesNotEndAPut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		ps := newPeers(new(link.Link), func(context.Context, string) (net.Conn, error) { return near, nil })
		defer ps.close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() { _, _ = far.Write(frame{typ: frameDone}.encode()) }()
		to := route{"node.test:1"}
		_, err := newPipes(t.Context(), ps).send(t.Context(), to, request{typ: framePut, patience: putPatience},
			func(sendFunc) error {
				synctest.Wait()
				if ps.take(ps.at(to[0])) != nil {
					t.Error("the connection is idle during the Put")
				}
				return nil
			})
		must(t, err)
		synctest.Wait()
	})
}

func TestLeadersCopyIsLast(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		copies := slices.Clone(w.copies)
		copies[0].Address = leaderAddress
		for host, want := range map[string][]string{"client": {"n1", "n2", "n0"}, "n0": {"n0", "n1", "n2"}} {
			var got []string
			for _, at := range (&writer{Client: w.client(host)}).chain(copies) {
				got = append(got, at.Node)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the chain of %s is %v", host, got)
			}
		}
	})
}
